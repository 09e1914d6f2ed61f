package objects

import (
	"encoding/xml"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// ListObjectVersions handles GET ?versions: the versions and delete markers, by key, the newest
// first. In a bucket that has never been versioned, all versions are null versions.
func (s *Service) ListObjectVersions(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	l, err := s.parseListing(r, on)
	if err != nil {
		return err
	}
	keyMarker := r.Query.Get("key-marker")
	l.After = entryOf(keyMarker, l.Prefix, l.Delimiter)
	marker, err := versionMarker(r)
	if err != nil {
		return err
	}
	afterVersion := marker
	if skipsFolder := l.After != keyMarker; skipsFolder {
		afterVersion = ""
	}
	page, err := s.fetchVersions(r, on, l, afterVersion)
	if err != nil {
		return err
	}
	doc := &s3xml.ListVersionsResult{
		Name: r.Bucket, Prefix: l.encode(l.Prefix), KeyMarker: l.encode(keyMarker), VersionIDMarker: marker,
		MaxKeys: l.Limit, Delimiter: l.encode(l.Delimiter), EncodingType: l.encoding, IsTruncated: page.Truncated,
		CommonPrefixes: commonPrefixes(page.CommonPrefixes, l.encode),
	}
	if page.Truncated {
		lastKey := ""
		if n := len(page.Versions); n > 0 {
			lastKey = page.Versions[n-1].Key
		}
		doc.NextKeyMarker = l.encode(l.nextMarker(page.NextKey, lastKey, page.CommonPrefixes))
		doc.NextVersionIDMarker = page.NextVersion
	}
	for i := range page.Versions {
		e := l.entry(&page.Versions[i])
		// l.readMetadata is set if the request has MinIO's parameter metadata=true.
		if l.readMetadata != nil && !page.Versions[i].DeleteMarker {
			if e.ListedMetadata, err = l.readMetadata(&page.Versions[i]); err != nil {
				return err
			}
		}
		doc.Entries = append(doc.Entries, e)
	}
	return request.WriteXML(w, doc)
}

// versionMarker reads version-id-marker, which needs a key-marker. An empty one has no effect:
// SDKs send it after a page that ended with a common prefix.
func versionMarker(r *request.Request) (string, error) {
	const name = "version-id-marker"
	v := r.Query.Get(name)
	switch {
	case v == "":
		return "", nil
	case r.Query.Get("key-marker") == "":
		return "", s3err.Argument(name, v, "A version-id marker cannot be specified without a key marker.")
	case !request.PlausibleVersion(v):
		return "", s3err.Argument(name, v, "Invalid version id specified")
	}
	return v, nil
}

// fetchVersions returns a page of the bucket's versions. With max-keys=0 it only checks that the bucket exists.
func (s *Service) fetchVersions(r *request.Request, on *request.Resource, params listing,
	afterVersion string) (client.VersionListing, error) {
	// Browsers and CDNs may cache a listing, so add "Vary: Origin" to the response if the bucket has CORS rules.
	s.Buckets.AddVaryHeaderIfCORS(r, on)

	if params.Limit == 0 {
		_, err := s.Store.GetBucket(r.Context(), r.BucketRef(), params.ExpectedOwner)
		return client.VersionListing{}, err
	}
	return s.Store.ListVersions(r.Context(), r.BucketRef(), client.VersionListOptions{
		Prefix: params.Prefix, Delimiter: params.Delimiter, AfterKey: params.After, AfterVersion: afterVersion,
		Limit: params.Limit, ExpectedOwner: params.ExpectedOwner, Metadata: params.Metadata,
	})
}

// entry converts a version or a delete marker to the XML element.
func (l listing) entry(o *client.Object) s3xml.VersionEntry {
	e := s3xml.VersionEntry{
		XMLName: xml.Name{Local: "Version"}, Key: l.encode(o.Key), VersionID: request.VersionName(o.VersionID),
		IsLatest: o.Latest, LastModified: o.Modified.Truncate(l.dateUnit), Owner: l.owner(&o.ObjectInfo),
	}
	if o.DeleteMarker {
		e.XMLName.Local = "DeleteMarker"
		return e
	}
	if o.ETag != "" {
		e.ETag = request.Quote(o.ETag)
	}
	for _, c := range o.Checksums {
		e.ChecksumAlgorithm = append(e.ChecksumAlgorithm, c.Algorithm)
		e.ChecksumType = c.Type
	}
	e.Size = &o.Size
	e.StorageClass = request.ClassOrDefault(o.Meta.StorageClass)
	return e
}
