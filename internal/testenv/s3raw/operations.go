package s3raw

import (
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
)

// Put stores an object or creates a bucket, and returns the status. Like the other operations in this file, it has no
// context: a cancelled request would leave the test uncertain about its effect.
func (c *Client) Put(path string, body []byte) (int, error) {
	r := c.Do(context.Background(), http.MethodPut, path, body)
	return r.Status, r.Err
}

// Get returns the status and the body of a GET.
func (c *Client) Get(path string) (int, []byte, error) {
	r := c.Do(context.Background(), http.MethodGet, path, nil)
	return r.Status, r.Body, r.Err
}

// Delete returns the status of a DELETE.
func (c *Client) Delete(path string) (int, error) {
	r := c.Do(context.Background(), http.MethodDelete, path, nil)
	return r.Status, r.Err
}

// StatusOf returns the status of an anonymous GET, or 0 if there is no response.
func StatusOf(address string) int {
	c := New(address)
	defer c.HTTP.CloseIdleConnections()
	return c.Do(context.Background(), http.MethodGet, "", nil).Status
}

// CreateUpload begins a multipart upload, and returns its id.
func (c *Client) CreateUpload(path string) (string, error) {
	r := c.Do(context.Background(), http.MethodPost, path+"?uploads", nil)
	if err := r.Expect(http.StatusOK); err != nil {
		return "", err
	}
	return r.UploadID()
}

// PutPart uploads a part.
func (c *Client) PutPart(path, id string, number int, body []byte) (etag string, err error) {
	query := fmt.Sprintf("?partNumber=%d&uploadId=%s", number, url.QueryEscape(id))
	r := c.Do(context.Background(), http.MethodPut, path+query, body)
	return r.Header.Get("ETag"), r.Expect(http.StatusOK)
}

// Complete completes an upload, and returns the status. After a status of 200 it also checks the body, because S3 may
// send the status first.
func (c *Client) Complete(path, id string, etags []string) (int, error) {
	r := c.Do(context.Background(), http.MethodPost, path+"?uploadId="+url.QueryEscape(id), CompleteBody(etags))
	if !r.OK() {
		return r.Status, r.Err
	}
	var result struct {
		XMLName xml.Name `xml:"CompleteMultipartUploadResult"`
	}
	return r.Status, xml.Unmarshal(r.Body, &result)
}
