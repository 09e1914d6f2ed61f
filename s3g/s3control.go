package s3g

import (
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// bucketTagsAPI is the endpoint of S3 Control.
func (g *gateway) bucketTagsAPI() request.Endpoint {
	return request.Endpoint{
		Level: request.Control,
		Recognises: func(r *request.Request) (bool, error) {
			arn, ok := g.controlResource(r.Request)
			if !ok {
				return false, nil
			}
			var err error
			r.Bucket, err = bucketOfARN(arn)
			return true, err
		},
		Document: func(_ http.Header, e *s3err.Error, resource, requestID string) []byte {
			hostID := requestID
			return s3xml.ControlError(e, resource, requestID, hostID)
		},
	}
}

// controlResource returns the ARN, still escaped, that a request of S3 Control addresses. SDKs
// put the account id in front of the host name. Any other name there is a bucket, and the path is
// a key.
func (g *gateway) controlResource(r *http.Request) (arn string, ok bool) {
	if !strings.HasPrefix(r.URL.Path, request.ControlTags+"arn:") {
		return "", false
	}
	subdomain := request.VirtualBucket(r.Context(), r.Host, g.cfg.Domains)
	if subdomain != "" && !strings.EqualFold(subdomain, r.Header.Get("X-Amz-Account-Id")) {
		return "", false
	}
	return strings.CutPrefix(r.URL.EscapedPath(), request.ControlTags)
}

// bucketOfARN returns the bucket of arn:PARTITION:s3:::BUCKET. Other resources have no tags here.
func bucketOfARN(escaped string) (string, error) {
	arn, err := request.Unescape(escaped)
	if err != nil {
		return "", err
	}
	_, afterScheme, _ := strings.Cut(arn, ":")
	_, afterPartition, _ := strings.Cut(afterScheme, ":")
	bucket, ofS3 := strings.CutPrefix(afterPartition, "s3:::")
	if !ofS3 || !request.PlausibleBucket(bucket) {
		return "", s3err.InvalidRequest.Withf("The resource %q is not a bucket.", request.Text(arn))
	}
	return bucket, nil
}
