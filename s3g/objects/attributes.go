package objects

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// GetObjectAttributes handles GET ?attributes: the attributes that x-amz-object-attributes names.
func (s *Service) GetObjectAttributes(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	wanted, err := wantedAttributes(r.Header)
	if err != nil {
		return err
	}
	parts := partsPage(r.Header)
	o, err := s.Access.Lookup(r, on)
	if err != nil {
		return err
	}
	// With SSE-C, even the attributes require the customer's key.
	if _, err := s.Encryption.ReaderKey(r, request.CustomerPrefix, &o); err != nil {
		return err
	}
	doc := new(s3xml.GetObjectAttributesResponse)
	if wanted["ETag"] {
		doc.ETag = o.ETag
	}
	if wanted["Checksum"] && len(o.Checksums) > 0 {
		doc.Checksum = attributeChecksums(&o)
	}
	if wanted["ObjectParts"] && o.Parts.Len() > 0 {
		if doc.ObjectParts, err = parts.of(r.Context(), &o); err != nil {
			return err
		}
	}
	if wanted["StorageClass"] {
		doc.StorageClass = request.ClassOrDefault(o.Meta.StorageClass)
	}
	if wanted["ObjectSize"] {
		doc.ObjectSize = &o.Size
	}
	h := w.Header()
	h["Last-Modified"] = []string{o.Modified.UTC().Format(http.TimeFormat)}
	request.SetVersionHeader(h, &o)
	return request.WriteXML(w, doc)
}

// wantedAttributes parses x-amz-object-attributes, a list that may be in several headers.
func wantedAttributes(h http.Header) (map[string]bool, error) {
	const name = "X-Amz-Object-Attributes"
	wanted := map[string]bool{}
	for _, list := range h[name] {
		for a := range strings.SplitSeq(list, ",") {
			switch a = strings.TrimSpace(a); a {
			case "ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize":
				wanted[a] = true
			case "":
				continue
			default:
				return nil, s3err.Argument(strings.ToLower(name), request.Text(a), "Invalid attribute name specified.")
			}
		}
	}
	if len(wanted) == 0 {
		return nil, s3err.InvalidRequest.With(
			"The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty")
	}
	return wanted, nil
}

// partPage selects the parts to list: at most limit, with numbers greater than after.
type partPage struct{ after, limit int }

// partsPage reads the selection from the headers. As on AWS, it ignores values that are not
// numbers.
func partsPage(h http.Header) partPage {
	return partPage{
		limit: min(countHeader(h, "X-Amz-Max-Parts", request.MaxListKeys), request.MaxListKeys),
		after: countHeader(h, "X-Amz-Part-Number-Marker", 0),
	}
}

// countHeader returns the non-negative number in a header, or fallback if the header is missing or invalid.
func countHeader(h http.Header, name string, fallback int) int {
	n, err := strconv.ParseInt(h.Get(name), 10, 32)
	if err != nil || n < 0 {
		return fallback
	}
	return int(n)
}

// of returns the page p of the parts of o, which must have parts. As on AWS, the result always has the number of parts,
// but lists them only if the object's checksum is composed of their checksums.
func (p partPage) of(ctx context.Context, o *client.Object) (*s3xml.ObjectParts, error) {
	doc := &s3xml.ObjectParts{PartsCount: o.Parts.Len()}
	first, err := o.Parts.After(ctx, 0, 1) // only the first part
	if err != nil {
		return nil, err
	}
	partsHaveChecksums := len(first.Parts[0].Checksums) > 0
	hasFullChecksum := len(o.Checksums) > 0 && o.Checksums[0].Type == request.FullObject
	if !partsHaveChecksums || hasFullChecksum {
		return doc, nil
	}
	found, err := o.Parts.After(ctx, p.after, p.limit+1) // one more shows whether the list is truncated
	if err != nil {
		return nil, err
	}
	last := p.after
	more := false
	for _, part := range found.Parts {
		if len(doc.Parts) == p.limit {
			more = true
			break
		}
		entry := s3xml.ObjectPart{PartNumber: part.Number, Size: part.Size}
		setXMLChecksums(&entry.Checksums, part.Checksums)
		entry.ChecksumType = "" // AWS offers it for objects only
		doc.Parts = append(doc.Parts, entry)
		last = part.Number
	}
	doc.IsTruncated = &more
	doc.MaxParts = &p.limit
	doc.PartNumberMarker = &p.after
	doc.NextPartNumberMarker = &last
	return doc, nil
}
