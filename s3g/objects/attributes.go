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
	page := partsPage(r.Header)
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
		if doc.ObjectParts, err = describeParts(r.Context(), &o, page); err != nil {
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

// describeParts returns the ObjectParts attribute of a multipart object. As on AWS, it always has the number of parts.
// It also lists the requested page of parts, but only if the object's checksum is composed of their checksums.
func describeParts(ctx context.Context, object *client.Object, page partPage) (*s3xml.ObjectParts, error) {
	doc := &s3xml.ObjectParts{PartsCount: object.Parts.Len()}
	first, err := object.Parts.After(ctx, 0, 1) // the first part shows whether the parts have checksums
	if err != nil {
		return nil, err
	}
	partsHaveChecksums := len(first.Parts[0].Checksums) > 0
	hasFullChecksum := len(object.Checksums) > 0 && object.Checksums[0].Type == request.FullObject
	if !partsHaveChecksums || hasFullChecksum {
		return doc, nil
	}

	found, err := object.Parts.After(ctx, page.after, page.limit+1) // one more shows whether the list is truncated
	if err != nil {
		return nil, err
	}
	parts := found.Parts
	truncated := len(parts) > page.limit
	if truncated {
		parts = parts[:page.limit]
	}

	lastNumber := page.after
	for _, part := range parts {
		entry := s3xml.ObjectPart{PartNumber: part.Number, Size: part.Size}
		setXMLChecksums(&entry.Checksums, part.Checksums)
		entry.ChecksumType = "" // AWS shows the type only for objects, not for parts
		doc.Parts = append(doc.Parts, entry)
		lastNumber = part.Number
	}
	doc.IsTruncated = &truncated
	doc.MaxParts = &page.limit
	doc.PartNumberMarker = &page.after
	doc.NextPartNumberMarker = &lastNumber
	return doc, nil
}
