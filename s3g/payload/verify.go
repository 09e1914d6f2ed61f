package payload

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// verify decides whether a completely read body is accepted. If so, it fills in b.result. Otherwise it replaces the
// io.EOF in b.err with the reason. Further calls do nothing.
func (b *Body) verify() {
	if b.verified {
		return
	}
	b.verified = true

	b.digests.finish()
	if err := b.checkDigests(); err != nil {
		b.err = err
		return
	}
	// Options.Confirm has the last word. The gateway uses it to refuse a client whose key was revoked mid-upload.
	if err := b.runConfirmHook(); err != nil {
		b.err = err
		return
	}

	b.result.Size = b.size
	if b.md5Index >= 0 {
		b.result.MD5 = hex.EncodeToString(b.sum(b.md5Index))
	}
	if b.claims.algorithm != nil {
		b.addChecksumToResult(b.claims.algorithm.name, b.sum(b.checksumIndex))
	}
	if b.extraAlgorithm != nil {
		b.addChecksumToResult(b.extraAlgorithm.name, b.sum(b.extraIndex))
	}
}

// checkDigests compares the body with each digest that the client has sent, and returns the first mismatch.
func (b *Body) checkDigests() error {
	if err := b.checkSHA256(); err != nil {
		return err
	}
	if err := b.checkMD5(); err != nil {
		return err
	}
	return b.checkChecksum()
}

func (b *Body) addChecksumToResult(algorithm string, sum []byte) {
	checksum := Checksum{Algorithm: algorithm, Value: base64.StdEncoding.EncodeToString(sum)}
	b.result.Checksums = append(b.result.Checksums, checksum)
}

func (b *Body) sum(i int) []byte { return b.digests.sums[i].hash.Sum(b.buf[:0]) }

func (b *Body) runConfirmHook() error {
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
		// The encodings differ as they do in AWS's response: hex for the expected digest, base64 for the calculated.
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
