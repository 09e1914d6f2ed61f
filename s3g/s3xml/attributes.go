package s3xml

import "encoding/xml"

// GetObjectAttributesResponse is the response to GetObjectAttributes. The ETag has no quotes
// here. Attributes that were not requested, or that the object does not have, are nil or "".
type GetObjectAttributesResponse struct {
	XMLName      xml.Name     `xml:"http://s3.amazonaws.com/doc/2006-03-01/ GetObjectAttributesResponse"`
	ETag         string       `xml:"ETag,omitempty"`
	Checksum     *Checksums   `xml:"Checksum"`
	ObjectParts  *ObjectParts `xml:"ObjectParts"`
	StorageClass string       `xml:"StorageClass,omitempty"`
	ObjectSize   *int64       `xml:"ObjectSize"`
}

// ObjectParts lists the parts of an object. It contains only PartsCount if the parts have no
// checksums.
type ObjectParts struct {
	IsTruncated          *bool        `xml:"IsTruncated"`
	MaxParts             *int         `xml:"MaxParts"`
	NextPartNumberMarker *int         `xml:"NextPartNumberMarker"`
	PartNumberMarker     *int         `xml:"PartNumberMarker"`
	Parts                []ObjectPart `xml:"Part"`
	PartsCount           int          `xml:"PartsCount"`
}

// ObjectPart is an entry of ObjectParts.
type ObjectPart struct {
	Checksums
	PartNumber int   `xml:"PartNumber"`
	Size       int64 `xml:"Size"`
}

// ListObjectAnnotationsOutput is the response to ListObjectAnnotations, for an object that has none.
type ListObjectAnnotationsOutput struct {
	XMLName          xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListObjectAnnotationsOutput"`
	Annotations      struct{} `xml:"Annotations"`
	Bucket           string   `xml:"Bucket"`
	Key              string   `xml:"Key"`
	AnnotationPrefix string   `xml:"AnnotationPrefix,omitempty"`
	AnnotationCount  int      `xml:"AnnotationCount"`
}
