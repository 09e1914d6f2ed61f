package objects

import (
	"encoding/xml"
	"maps"
	"net/textproto"
	"net/url"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// geesefsListType asks for version 2 of a listing, with the user metadata of each object. geesefs keeps symbolic links,
// modes and times there, and looks for them nowhere else. The extension is that of Yandex Object Storage.
const geesefsListType = "ext-v1"

func isGeesefsListing(r *request.Request) bool { return r.Query.Get("list-type") == geesefsListType }

// ListsMetadata reports whether a listing includes the metadata of its objects: for geesefs, or with MinIO's
// metadata=true, which also adds the tags.
func ListsMetadata(r *request.Request) bool {
	return r.Query.Get("metadata") == "true" || isGeesefsListing(r)
}

// listedMetadata returns an object's metadata and tags for a listing. The permission to list does not cover them, so it
// includes only what the caller may read from the object.
func (s *Service) listedMetadata(r *request.Request, on *request.Resource, bucket client.Bucket,
	object *client.Object) (listed s3xml.ListedMetadata, err error) {
	// One listing can span several snapshots. Authorize an entry such as ".snapshot/monday/a.txt" as if the request had
	// listed only ".snapshot/monday/", so that policies see the key "a.txt".
	if snapshotFolder := r.Folder.Narrow(object.Key); snapshotFolder.Prefix != r.Folder.Prefix {
		inSnapshot := *r
		inSnapshot.Folder = snapshotFolder
		r = &inSnapshot
	}

	readable, err := s.Access.MayRead(r, on, "s3:GetObject", bucket, object)
	if err != nil {
		return listed, err
	}
	if isGeesefsListing(r) {
		if readable {
			listed.Metadata = metadataEntries(object.Meta)
		}
		return listed, nil
	}
	if readable {
		listed.UserMetadata = &s3xml.UserMetadata{Headers: metadataHeaders(object.Meta)}
	}

	if len(object.Meta.Tags) == 0 {
		return listed, nil
	}
	tagsReadable, err := s.Access.MayRead(r, on, "s3:GetObjectTagging", bucket, object)
	if err != nil {
		return listed, err
	}
	if tagsReadable {
		tags := url.Values{}
		for name, value := range object.Meta.Tags {
			tags.Set(name, value)
		}
		listed.UserTags = tags.Encode()
	}
	return listed, nil
}

// metadataEntries returns the user metadata in m, in the order of their names.
func metadataEntries(m client.Meta) (entries []s3xml.MetadataEntry) {
	for _, name := range slices.Sorted(maps.Keys(m.Metadata)) {
		entries = append(entries, s3xml.MetadataEntry{Name: name, Value: request.Readable(m.Metadata[name])})
	}
	return entries
}

// metadataHeaders returns the headers that HeadObject would return for m, as XML elements. Names
// that XML does not allow are left out.
func metadataHeaders(m client.Meta) (out []s3xml.MetadataHeader) {
	invalidInXML := func(c rune) bool { return !request.LetterOrDigit(c) && !strings.ContainsRune("-_.", c) }
	add := func(name, value string) {
		if !strings.ContainsFunc(name, invalidInXML) {
			out = append(out, s3xml.MetadataHeader{XMLName: xml.Name{Local: name}, Value: request.Readable(value)})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		add(strings.ToLower(name), m.Headers[name])
	}
	for _, name := range slices.Sorted(maps.Keys(m.Metadata)) {
		add(request.MetaPrefix+textproto.CanonicalMIMEHeaderKey(name), m.Metadata[name])
	}
	return out
}
