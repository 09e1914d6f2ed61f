package s3raw

import (
	"cmp"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// PayloadHash is the header with the SHA-256 of a request's body.
const PayloadHash = "X-Amz-Content-Sha256"

// A Signer adds a signature to a request.
type Signer func(*http.Request) error

// SignAs returns a signer for signature version 4. The signature covers the body only if the request has the header
// PayloadHash.
func SignAs(accessKey, secretKey string) Signer {
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	keys := aws.Credentials{AccessKeyID: accessKey, SecretAccessKey: secretKey}
	return func(req *http.Request) error {
		hash := cmp.Or(req.Header.Get(PayloadHash), "UNSIGNED-PAYLOAD")
		req.Header.Set(PayloadHash, hash)
		return signer.SignHTTP(req.Context(), keys, req, hash, "s3", "us-east-1", time.Now())
	}
}
