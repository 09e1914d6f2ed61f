package payload

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// verify compares a completely read body with the digests that the client has sent. If they match, it fills in
// b.result. Otherwise it replaces io.EOF in b.err with the mismatch. Further calls do nothing.
func (b *Body) verify() {
	if b.verified {
		return
	}
	b.verified = true
	b.digests.finish()
	checks := [...]func(*Body) error{(*Body).checkSHA256, (*Body).checkMD5, (*Body).checkChecksum, (*Body).checkCaller}
	for _, check := range checks {
		if err := check(b); err != nil {
			b.err = err
			return
		}
	}
	b.result.Size = b.size
	b.result.MD5 = hex.EncodeToString(b.sum(b.md5Index))
	// The result has the client's checksum first, and then the one that was computed in addition, if any.
	for _, a := range [...]*algorithm{b.claims.algorithm, b.extraAlgorithm} {
		if a != nil {
			index := b.digests.findOrAdd(a)
			sum := base64.StdEncoding.EncodeToString(b.sum(index))
			b.result.Checksums = append(b.result.Checksums, Checksum{Algorithm: a.name, Value: sum})
		}
	}
}

func (b *Body) sum(i int) []byte { return b.digests.sums[i].hash.Sum(b.buf[:0]) }

func (b *Body) checkCaller() error {
	if b.confirm == nil {
		return nil
	}
	return b.confirm()
}

// checkSHA256 compares the body with the hash in x-amz-content-sha256.
func (b *Body) checkSHA256() error {
	if b.sha256Index < 0 { // the client has sent none
		return nil
	}
	if got := b.sum(b.sha256Index); !bytes.Equal(got, b.claims.sha256) {
		return s3err.XAmzContentSHA256Mismatch.
			WithField("ClientComputedContentSHA256", hex.EncodeToString(b.claims.sha256)).
			WithField("S3ComputedContentSHA256", hex.EncodeToString(got))
	}
	return nil
}

// checkMD5 compares the body with Content-MD5, if the client has sent that.
func (b *Body) checkMD5() error {
	if b.claims.md5 == nil {
		return nil
	}
	if got := b.sum(b.md5Index); !bytes.Equal(got, b.claims.md5) {
		return s3err.BadDigest.
			WithField("ExpectedDigest", hex.EncodeToString(b.claims.md5)).
			WithField("CalculatedDigest", base64.StdEncoding.EncodeToString(got))
	}
	return nil
}

// checkChecksum checks the checksum in the header or the trailer.
func (b *Body) checkChecksum() error {
	want := b.claims.checksum
	if t := b.claims.trailerAlgorithm; t != nil {
		if want = t.decode(b.chunks.trailer()); want == nil {
			return s3err.InvalidRequest.Withf("Value for %s trailing header is invalid.", strings.ToLower(t.header))
		}
	}
	if want != nil && !bytes.Equal(b.sum(b.checksumIndex), want) {
		return s3err.BadDigest.Withf("The %s you specified did not match the calculated checksum.",
			b.claims.algorithm.name)
	}
	return nil
}
