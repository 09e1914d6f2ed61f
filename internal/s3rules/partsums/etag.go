package partsums

import (
	"crypto/md5"
	"encoding"
	"encoding/hex"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ExtendETag returns the ETag of an object after parts are appended to it. a summarizes the earlier parts, and is
// updated for the next append. As in AWS, the ETag is "<MD5 of the parts' binary MD5s>-<number of parts>".
func ExtendETag(a *ompb.Appends, parts ...*ompb.Part) (string, error) {
	h := md5.New()
	if len(a.EtagHash) > 0 { // the state of the MD5 after the earlier parts, which therefore need not be read
		if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(a.EtagHash); err != nil {
			return "", ozerr.Wrap(ozerr.Internal, err, "continue the ETag")
		}
	}
	for _, p := range parts {
		h.Write(rawETag(p.Etag))
		a.Parts++
		a.Last = p.Number
	}
	var err error
	a.EtagHash, err = h.(encoding.BinaryMarshaler).MarshalBinary()
	return fmt.Sprintf("%x-%d", h.Sum(nil), a.Parts), err
}

// rawETag returns the binary MD5 of an etag, or the text if it is not an MD5.
func rawETag(etag string) []byte {
	raw, err := hex.DecodeString(etag)
	if err != nil {
		return []byte(etag)
	}
	return raw
}
