package s3client

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// MaxSetting is how many bytes of a setting or an ACL are read.
const MaxSetting = 1 << 20

// Setting returns the document of a bucket with this name, such as "policy", or nil if the bucket has none.
func (s *Client) Setting(ctx context.Context, bucket, name string) ([]byte, error) {
	resp, err := s.Do(ctx, Request{Method: http.MethodGet, Bucket: bucket, Query: url.Values{name: {""}}})
	if LacksSetting(err) && minio.ToErrorResponse(err).Code != minio.NoSuchBucket {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	doc, err := io.ReadAll(io.LimitReader(resp.Body, MaxSetting))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	return doc, nil
}

// PutSetting replaces the document of a bucket with this name.
func (s *Client) PutSetting(ctx context.Context, bucket, name string, doc []byte) error {
	return s.putText(ctx, Version{Bucket: bucket}.Request(http.MethodPut, name), doc)
}

// VersioningStatus returns the status in a configuration of versioning, "" for any other document.
func VersioningStatus(doc []byte) string {
	var c minio.BucketVersioningConfiguration
	if xml.Unmarshal(doc, &c) != nil {
		return ""
	}
	return c.Status
}

// RawBucketList returns the body of the response to ListBuckets with this query, from which minio-go would drop the
// owner. A refusal (4xx) is not an error, because a key may lack the right to list buckets. Its body has no owner.
func (s *Client) RawBucketList(ctx context.Context, query string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+"/"+query, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	resp, err := s.HTTP.Do(signer.SignV4(*r, s.AccessKey, s.SecretKey, s.SessionToken, cmp.Or(s.Region, "us-east-1")))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= http.StatusInternalServerError {
		return nil, ResponseError(resp) // closes the body
	}
	defer func() { _ = resp.Body.Close() }()
	return io.ReadAll(resp.Body)
}
