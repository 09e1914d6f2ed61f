package s3g

import (
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// s3ControlAPI returns the endpoint of AWS's S3 Control API, of which the gateway implements only the operations on
// bucket tags.
func (g *gateway) s3ControlAPI() request.Endpoint {
	return request.Endpoint{
		Level:      request.Control,
		Recognises: g.parseControlURL,
		Document: func(_ http.Header, failure *s3err.Error, resource, requestID string) []byte {
			hostID := requestID
			return s3xml.ControlError(failure, resource, requestID, hostID)
		},
	}
}

// parseControlURL reports whether r is a request to S3 Control. If so, it sets r.Bucket from the ARN in the URL, or
// returns an error if that ARN names no bucket.
func (g *gateway) parseControlURL(r *request.Request) (isControl bool, err error) {
	arn, ok := g.controlResource(r.Request)
	if !ok {
		return false, nil
	}
	r.Bucket, err = bucketOfARN(arn)
	return true, err
}

// controlResource returns the ARN, still escaped, from an S3 Control URL of the form /v20180820/tags/ARN. It returns
// false if r is not a request to S3 Control.
func (g *gateway) controlResource(r *http.Request) (arn string, ok bool) {
	if !strings.HasPrefix(r.URL.Path, request.ControlTags+"arn:") {
		return "", false
	}

	// SDKs send S3 Control requests to the host ACCOUNT_ID.DOMAIN. If the subdomain is not the account id, the host is
	// BUCKET.DOMAIN, and r is an ordinary request for an object whose key happens to look like such a URL.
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
