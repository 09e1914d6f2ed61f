// The commands of "anonymous" need two operations for which minio-go has no call: our own question what is public, and
// the public access block.

package mc

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/console/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// publicAccess asks the store what is public at t. Other kinds of stores do not answer, so their policy is evaluated.
// For an object, the rights are those to that object alone.
func (s *session) publicAccess(ctx context.Context, t target, isObject bool) (public api.PublicAccess, err error) {
	prefix := strings.TrimRight(t.key, "*")
	answer, err := s.sendToBucket(ctx, t, http.MethodGet, url.Values{"ozone-public": {""}, "prefix": {prefix}}, nil)
	switch {
	case err == nil && json.Valid(answer): // another store may list the bucket instead
		err = json.Unmarshal(answer, &public)
	case err == nil || isRefusal(err):
		public, err = s.publicByPolicy(ctx, t, prefix)
	default:
		err = fmt.Errorf("the store cannot say what is public: %w", err)
	}
	if isObject {
		rights := public.ToKey
		rights.List = rights.Read // "download" and "public" include a listing, which one object does not need
		public.PublicAccess = authz.PublicAccess{Prefix: prefix, Rights: rights, Delete: rights.Write,
			More: public.ByObjectACL}
		public.Folders = nil
	}
	return public, err
}

// publicByPolicy computes what is public below a prefix from the bucket policy and the public access block.
func (s *session) publicByPolicy(ctx context.Context, t target, prefix string) (public api.PublicAccess, err error) {
	// MinIO does not implement the block, and ignores all ACLs. If the block cannot be read, they may be in effect.
	block, err := s.readBlock(ctx, t)
	public.ObjectACLs = !block.IgnorePublicAcls && minio.ToErrorResponse(err).Code != minio.NotImplemented

	content, err := t.GetBucketPolicy(ctx, t.bucket)
	if err != nil || content == "" {
		return public, err
	}
	bucket := authz.Bucket{Name: t.bucket}
	const anyBucket = "" // do not check which bucket the policy's resources name
	if bucket.Policy, err = authz.Parse([]byte(content), anyBucket); err != nil {
		return public, fmt.Errorf("%w; \"mc anonymous get-json\" prints the policy", err)
	}

	var defaultBudget *authz.Budget // limits the work spent on evaluating the policy
	public.PublicAccess = bucket.PublicAccess(prefix, defaultBudget)
	public.Folders = bucket.PublicFolders(prefix, defaultBudget)
	public.ToKey = bucket.PublicRightsToKey(prefix, defaultBudget)
	return public, nil
}

// readBlock returns the public access block of a bucket. Without one, all switches are off.
func (s *session) readBlock(ctx context.Context, t target) (block s3xml.PublicAccessBlockConfiguration, _ error) {
	answer, err := s.sendToBucket(ctx, t, http.MethodGet, url.Values{"publicAccessBlock": {""}}, nil)
	if minio.ToErrorResponse(err).Code == "NoSuchPublicAccessBlockConfiguration" {
		return block, nil
	} else if err != nil {
		return block, err
	}
	err = xml.Unmarshal(answer, &block)
	return block, err
}

// ignorePublicACLs turns on IgnorePublicAcls, and leaves the other switches of the public access block as they are.
func (s *session) ignorePublicACLs(ctx context.Context, t target) error {
	return editSetting(ctx, func(ctx context.Context) error {
		block, err := s.readBlock(ctx, t)
		if err != nil {
			return err
		}
		block.IgnorePublicAcls = true
		_, err = s.sendToBucket(ctx, t, http.MethodPut, url.Values{"publicAccessBlock": {""}}, s3xml.Marshal(&block))
		return err
	})
}

// sendToBucket sends a request to a URL that minio-go has signed, and returns the body of the response. If the store
// refuses the request, the error is a minio.ErrorResponse.
func (s *session) sendToBucket(ctx context.Context, t target, method string, query url.Values,
	body []byte) ([]byte, error) {
	const validFor = 15 * time.Minute // as long as a signature in the headers, because the clocks may differ
	address, err := t.Presign(ctx, method, t.bucket, "", validFor, query)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, method, address.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		sum := md5.Sum(body)
		request.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	client, err := s.httpClient()
	if err != nil {
		return nil, err
	}
	client.Transport = conditionalWrites{client.Transport}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	answer, err := io.ReadAll(response.Body)
	if err := errors.Join(err, response.Body.Close()); err != nil || response.StatusCode == http.StatusOK {
		return answer, err
	}
	refusal := minio.ErrorResponse{StatusCode: response.StatusCode, Message: response.Status}
	_ = xml.Unmarshal(answer, &refusal) // a proxy may answer in another format, and then the status must do
	return nil, refusal
}

// isRefusal reports whether the store has answered that it will not, or cannot ever, carry out a request.
func isRefusal(err error) bool {
	status := minio.ToErrorResponse(err).StatusCode
	return status != 0 && (status < http.StatusInternalServerError || status == http.StatusNotImplemented)
}
