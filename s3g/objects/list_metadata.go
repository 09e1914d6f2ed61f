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

// listedMetadata returns the metadata and tags of o for an entry of a listing with metadata=true,
// as MinIO does. The permission to list does not include them: entries contain only what the caller
// could also read from the object.
func (s *Service) listedMetadata(r *request.Request, on *request.Resource, b client.Bucket,
	o *client.Object) (m s3xml.ListedMetadata, err error) {
	// A listing of .snapshot/ can span several snapshots. Policies must see the real key, without .snapshot/NAME/.
	if folder := r.Folder.Narrow(o.Key); folder.Prefix != r.Folder.Prefix {
		inFolder := *r
		inFolder.Folder = folder
		r = &inFolder
	}
	readable, err := s.Access.MayRead(r, on, "s3:GetObject", b, o)
	if err != nil {
		return m, err
	}
	if readable {
		m.UserMetadata = &s3xml.UserMetadata{Headers: metadataHeaders(o.Meta)}
	}
	if len(o.Meta.Tags) == 0 {
		return m, nil
	}
	tagsReadable, err := s.Access.MayRead(r, on, "s3:GetObjectTagging", b, o)
	if err != nil {
		return m, err
	}
	if tagsReadable {
		tags := url.Values{}
		for name, value := range o.Meta.Tags {
			tags.Set(name, value)
		}
		m.UserTags = tags.Encode()
	}
	return m, nil
}

// metadataHeaders returns the headers that HeadObject would return for m, as XML elements. Names
// that XML does not allow are left out.
func metadataHeaders(m client.Meta) (out []s3xml.MetadataHeader) {
	invalidInXML := func(c rune) bool { return !request.LetterOrDigit(c) && !strings.ContainsRune("-_.", c) }
	add := func(name, value string) {
		if !strings.ContainsFunc(name, invalidInXML) {
			out = append(out, s3xml.MetadataHeader{XMLName: xml.Name{Local: name}, Value: value})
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
