package s3import

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// minioOwner is the owner in the list of buckets of every MinIO server.
const minioOwner = "02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4"

// detectMinIO finds out whether the source is a MinIO or has its admin API, and sets im.sourceHasAdminAPI. Only such a
// source has users and quotas to import.
func (im *importer) detectMinIO(ctx context.Context) error {
	_, err := im.from.admin.Send(ctx, http.MethodGet, "info", nil, nil)
	_, isAPIError := errors.AsType[*api.Error](err)
	im.sourceHasAdminAPI = err == nil || isAPIError // even a refusal shows that the API exists
	if im.sourceHasAdminAPI {
		return nil
	}
	if !errors.Is(err, api.ErrNoAPI) {
		return im.SourceError(err)
	}

	// The API seems absent, but the source may be a MinIO behind a proxy that blocks it. Such a source still
	// counts, because it has users and quotas. Every MinIO shows the same owner in its list of buckets.
	list, err := im.from.RawBucketList(ctx, "")
	im.sourceHasAdminAPI = bytes.Contains(list, []byte(minioOwner))
	if err != nil {
		return im.SourceError(err)
	}
	return nil
}

// id returns what tells a store from others: the id in its admin API, or else its address.
func (s *store) id(ctx context.Context) string {
	var info struct{ DeploymentID string }
	doc, _ := s.admin.Send(ctx, http.MethodGet, "info", nil, nil) // only administrators may ask
	_ = json.Unmarshal(doc, &info)
	return cmp.Or(info.DeploymentID, s.URL)
}

// confirmSource refuses to start an import whose source looks like a mistake that would do damage. The operator can
// override the refusal with the line "different source" in the file of --accept.
func (im *importer) confirmSource(ctx context.Context) error {
	override := Difference{Kind: Different, Subject: "source"} // prints as that line
	if accepted(im.Accept, override) {
		return nil
	}

	// Importing a store into itself would add all its versions again under other ids.
	if im.from.id(ctx) == im.to.id(ctx) {
		return ozerr.New(ozerr.InvalidArgument, "nothing was changed, because --from and --endpoint name the same "+
			"store. If one is a restored backup of the other, put the line %q in the file of --accept", override)
	}

	// With --delete, a wrong or empty source would wipe out what earlier imports have copied.
	if !im.Delete || im.DryRun {
		return nil
	}
	unrelated, err := im.sourceLooksUnrelated(ctx)
	if err != nil {
		return err
	}
	if !unrelated {
		return nil
	}
	return ozerr.New(ozerr.InvalidArgument, "nothing was changed, because %s lists no bucket that is older than its "+
		"copy in Mini Ozone. Check the address, and that the server has its disks. If --delete is right all the same, "+
		"put the line %q in the file of --accept", im.from.URL, override)
}

// sourceLooksUnrelated reports whether the destination has buckets, but none of them can have been copied from the
// source. The address is then probably wrong, or the source has started without its disks. If the options name buckets,
// only those are considered.
func (im *importer) sourceLooksUnrelated(ctx context.Context) (bool, error) {
	atDestination, err := im.to.Core.ListBuckets(ctx)
	if err != nil {
		return false, im.DestinationError(err)
	}
	atDestination = slices.DeleteFunc(atDestination, func(bucket minio.BucketInfo) bool {
		return len(im.Buckets) > 0 && !slices.Contains(im.Buckets, bucket.Name)
	})

	// If the access key may not list the source's buckets, go on with an empty list. Nothing then shows that the stores
	// are related, so the source counts as unrelated, and the operator is asked to confirm it.
	atSource, err := im.from.Core.ListBuckets(ctx)
	if err != nil && s3client.Status(err) != http.StatusForbidden {
		return false, im.SourceError(err)
	}

	for _, bucket := range atDestination {
		for _, original := range atSource {
			// A copy has the name of its original, and cannot be older.
			if original.Name == bucket.Name && !original.CreationDate.After(bucket.CreationDate) {
				return false, nil
			}
		}
	}
	return len(atDestination) > 0, nil
}
