package s3import

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/signer"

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
		return im.storeError(im.from, err)
	}
	// A proxy may block the admin API. But every MinIO shows the same owner in its list of buckets.
	list, err := im.rawBucketList(ctx)
	im.sourceHasAdminAPI = bytes.Contains(list, []byte(minioOwner))
	if err != nil {
		return im.storeError(im.from, err)
	}
	return nil
}

// rawBucketList returns the body of the source's response to ListBuckets, even that of a refusal (4xx). It sends the
// request itself, because minio-go drops the owner from the list.
func (im *importer) rawBucketList(ctx context.Context) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, im.from.URL+"/", nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	endpoint := im.From
	region := cmp.Or(endpoint.Region, "us-east-1")
	signed := signer.SignV4(*r, endpoint.AccessKey, endpoint.SecretKey, endpoint.SessionToken, region)
	resp, err := im.from.HTTP.Do(signed)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= http.StatusInternalServerError {
		return nil, s3client.ResponseError(resp) // closes the body
	}
	defer func() { _ = resp.Body.Close() }()
	return io.ReadAll(resp.Body)
}

// id returns what tells a store from others: the id in its admin API, or else its address.
func (s *store) id(ctx context.Context) string {
	var info struct{ DeploymentID string }
	doc, _ := s.admin.Send(ctx, http.MethodGet, "info", nil, nil) // only administrators may ask
	_ = json.Unmarshal(doc, &info)
	return cmp.Or(info.DeploymentID, s.URL)
}

// confirmSource guards against a wrong source, unless the operator has accepted it. An import from the destination
// itself would add its versions again under other ids. With Options.Delete, a wrong or empty source would delete the
// copies.
func (im *importer) confirmSource(ctx context.Context) error {
	d := Difference{Kind: Different, Subject: "source"}
	switch {
	case accepted(im.Accept, d):
		return nil
	case im.from.id(ctx) == im.to.id(ctx):
		return ozerr.New(ozerr.InvalidArgument, "nothing was changed, because --from and --endpoint name the same "+
			"store. If one is a restored backup of the other, put the line %q in the file of --accept", d)
	case !im.Delete || im.DryRun:
		return nil
	}
	ours, err := im.to.Core.ListBuckets(ctx)
	if err != nil {
		return im.storeError(im.to, err)
	}
	ours = slices.DeleteFunc(ours, func(b minio.BucketInfo) bool {
		return len(im.Buckets) > 0 && !slices.Contains(im.Buckets, b.Name)
	})
	theirs, err := im.from.Core.ListBuckets(ctx)
	if err != nil && s3client.Status(err) != http.StatusForbidden {
		return im.storeError(im.from, err)
	}
	// The right source has the original of at least one bucket here: a bucket with that name that is not newer.
	// Otherwise the address is probably wrong, or the source has started without its disks.
	canBeCopy := func(here minio.BucketInfo) bool {
		return slices.ContainsFunc(theirs, func(b minio.BucketInfo) bool {
			return b.Name == here.Name && !b.CreationDate.After(here.CreationDate)
		})
	}
	if len(ours) == 0 || slices.ContainsFunc(ours, canBeCopy) {
		return nil
	}
	return ozerr.New(ozerr.InvalidArgument, "nothing was changed, because %s lists no bucket that is older than its "+
		"copy in Mini Ozone. Check the address, and that the server has its disks. If --delete is right all the same, "+
		"put the line %q in the file of --accept", im.from.URL, d)
}
