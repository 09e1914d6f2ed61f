package sigv4

import (
	"crypto/hmac"
	"encoding/hex"
)

// EmptySHA256 is the SHA-256 of an empty body, which the string to sign of every chunk contains.
const EmptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

// ChunkSigner verifies the signatures in an aws-chunked body. Each one covers the previous one,
// and the first that of the request (the seed). It implements payload.Verifier for one body, and
// is not safe for concurrent use.
type ChunkSigner struct {
	auth     Auth
	key      []byte
	previous string
}

// ChunkSigner returns the verifier for the body of a request that Verify has accepted.
func (a Auth) ChunkSigner(secret string) *ChunkSigner {
	return &ChunkSigner{auth: a, key: a.Keys.signingKey(a.Scope, secret), previous: a.Signature}
}

// Chunk checks the signature of a chunk whose data has the given SHA-256 sum.
func (c *ChunkSigner) Chunk(sum []byte, signature string) error {
	return c.check("AWS4-HMAC-SHA256-PAYLOAD", EmptySHA256+"\n"+hex.EncodeToString(sum), signature)
}

// Trailer checks the signature of the trailer, whose canonical lines have the given SHA-256 sum.
func (c *ChunkSigner) Trailer(sum []byte, signature string) error {
	return c.check("AWS4-HMAC-SHA256-TRAILER", hex.EncodeToString(sum), signature)
}

// check verifies the signature of the next chunk, or of the trailer, of a streaming upload. The signatures form a
// chain: each covers the hashes of its own content, and the previous signature.
func (c *ChunkSigner) check(algorithm, hashes, signature string) error {
	stringToSign := algorithm + "\n" + c.auth.Date.Format(longFormat) + "\n" + c.auth.Scope.String() + "\n" +
		c.previous + "\n" + hashes
	want := hmacSHA256(c.key, stringToSign)
	given, err := hex.DecodeString(signature)
	if err != nil || !hmac.Equal(want, given) {
		chunkAuth := c.auth // the error should show the chunk's signature instead of the request's
		chunkAuth.Signature = signature
		return chunkAuth.mismatch(stringToSign, "")
	}
	c.previous = hex.EncodeToString(want)
	return nil
}
