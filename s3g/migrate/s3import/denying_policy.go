// A bucket policy arrives before the objects, which it has to protect. But its Deny may also match the import, like
// the one that AWS recommends against requests without TLS. Root could remove that policy at any time, so the gateway
// lets root bypass it instead, and it stays in force for everyone else. Any other key leaves such a policy out.

package s3import

import (
	"bytes"
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	s3request "github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// policyBypass is the transport to the destination. For some buckets, it asks the gateway to bypass the bucket policy.
// It signs those requests again, because minio-go has no way to add a header to all of them.
type policyBypass struct {
	*http.Client
	to      Endpoint
	buckets sync.Map // by name
}

func (p *policyBypass) covers(bucket string) bool {
	_, covered := p.buckets.Load(bucket)
	return covered
}

// RoundTrip implements http.RoundTripper.
func (p *policyBypass) RoundTrip(r *http.Request) (*http.Response, error) {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if !p.covers(bucket) {
		return p.Transport.RoundTrip(r)
	}
	r = r.Clone(r.Context())
	query := r.URL.Query()
	for name := range query {
		if isOfSignature := strings.HasPrefix(name, "X-Amz-"); isOfSignature {
			query.Del(name)
		}
	}
	r.URL.RawQuery = query.Encode()
	r.Header.Set(s3request.BypassPolicyHeader, "true")
	if r.Header.Get("X-Amz-Content-Sha256") == "" {
		r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	}
	return p.Transport.RoundTrip(signer.SignV4(*r, p.to.AccessKey, p.to.SecretKey, p.to.SessionToken, p.to.Region))
}

// bypassCopiedPolicy makes the import bypass the destination's bucket policy, if that has a Deny and may come from the
// source, and if the gateway allows it. Otherwise a Deny of only some actions is the operator's, and binds the import.
func (b *bucketImport) bypassCopiedPolicy(ctx context.Context) {
	if b.from == nil {
		return
	}
	var want []byte
	// The comparison of the setting reports an error.
	_ = b.Retry(ctx, func() (err error) {
		want, err = b.from.setting(ctx, b.name, "policy")
		return err
	})
	isForbidden := func() bool {
		_, err := b.to.Core.BucketExists(ctx, b.name)
		return s3client.Status(err) == http.StatusForbidden
	}
	if !hasDeny(want) {
		have, _ := b.to.setting(ctx, b.name, "policy") // root may always read it
		d := b.settingDifference("policy")
		d.Kind, _ = classifySetting("policy", have, want)
		d.Accepted = accepted(b.Accept, d)
		isToBeReplaced := !b.goneFromSource && b.mayFix(d)
		if !hasDeny(have) || (!isToBeReplaced && !isForbidden()) {
			return
		}
	}
	b.bypass.buckets.Store(b.name, true)
	if isForbidden() { // the key is not root's
		b.bypass.buckets.Delete(b.name)
	}
}

// reportIfLockedOut reports whether the import would lock itself out by copying a policy, and then tells the operator.
// d has no kind if the destination has the policy already.
func (b *bucketImport) reportIfLockedOut(d Difference, policy []byte) bool {
	if !b.deniesImport(policy) {
		return false
	}
	if d.Kind != "" && !b.bypass.covers(b.name) {
		d.Reason = "it would deny the import's own requests. Import with the root credentials, or set it yourself " +
			"after the last run"
		b.reportUnfixable(d)
		return true
	}
	if b.checking {
		b.reportSettingNote("policy", "it has a Deny that may match requests to "+b.to.URL+". Only the import is "+
			"exempt from it, so check that it lets your clients in")
	}
	return false
}

func hasDeny(policy []byte) bool { return bytes.Contains(policy, []byte(`"Deny"`)) }

// deniesImport reports whether a policy of the source may deny the import's own requests, unless they bypass it.
func (b *bucketImport) deniesImport(doc []byte) bool {
	if b.from == nil || b.sourceIsMinIO { // MinIO's bucket policies deny users nothing
		return false
	}
	policy, err := authz.Parse(doc, b.name)
	if err != nil { // the destination refuses it, and says why
		return false
	}
	bucket := authz.Bucket{Name: b.name, Policy: policy}
	keys := knownKeys{
		"aws:securetransport": strconv.FormatBool(strings.HasPrefix(b.to.URL, "https:")),
		"s3:authtype":         "REST-QUERY-STRING", "s3:x-amz-content-sha256": "UNSIGNED-PAYLOAD",
		"s3:signatureversion": "AWS4-HMAC-SHA256",
	}
	for action, key := range map[string]string{
		"s3:ListBucket": "", "s3:ListBucketVersions": "",
		"s3:GetObject": authz.AnyKey, "s3:GetObjectVersion": authz.AnyKey,
		"s3:PutObject": authz.AnyKey, "s3:ReplicateObject": authz.AnyKey,
	} {
		q := authz.Question{Action: action, Bucket: bucket, Key: key, EveryKey: true, ConditionKeys: keys}
		if q.Denied() {
			return true
		}
	}
	return false
}

// knownKeys has the condition keys of a request that are known in advance, by their names in lower case.
type knownKeys map[string]string

// Values implements authz.ConditionKeys.
func (k knownKeys) Values(name string) []string { return strings.Fields(k[name]) }
