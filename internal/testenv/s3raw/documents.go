package s3raw

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
)

// Code returns the code in an S3 error document, or "" if the body is not one.
func (r Response) Code() string {
	var doc struct {
		XMLName xml.Name `xml:"Error"`
		Code    string
	}
	if xml.Unmarshal(r.Body, &doc) != nil {
		return ""
	}
	return doc.Code
}

// UploadID returns the id in the response to CreateMultipartUpload.
func (r Response) UploadID() (string, error) {
	var doc struct {
		XMLName  xml.Name `xml:"InitiateMultipartUploadResult"`
		UploadID string   `xml:"UploadId"`
	}
	err := xml.Unmarshal(r.Body, &doc)
	if err == nil && doc.UploadID == "" {
		err = errors.New("no UploadId")
	}
	return doc.UploadID, err
}

// CompleteBody returns the list of parts 1, 2, … for CompleteMultipartUpload.
func CompleteBody(etags []string) []byte {
	var b bytes.Buffer
	b.WriteString("<CompleteMultipartUpload>")
	for i, e := range etags {
		fmt.Fprintf(&b, "<Part><PartNumber>%d</PartNumber><ETag>", i+1)
		_ = xml.EscapeText(&b, []byte(e)) // a Buffer takes everything
		b.WriteString("</ETag></Part>")
	}
	b.WriteString("</CompleteMultipartUpload>")
	return b.Bytes()
}

// Page is one page of a listing.
type Page struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	IsTruncated           bool
	NextContinuationToken string
	Contents              []struct {
		Key, ETag string
		Size      int64
	}
}

// Page returns the page in the response to ListObjectsV2.
func (r Response) Page() (page Page, err error) {
	err = xml.Unmarshal(r.Body, &page)
	return page, err
}
