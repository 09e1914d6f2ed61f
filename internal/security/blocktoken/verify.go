package blocktoken

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// ErrUnknownKey is wrapped by the error for a token whose key is not known, or not known yet.
var ErrUnknownKey = errors.New("its key is not known here")

// Keys holds the keys for verifying tokens. The zero value has no keys. It is safe for concurrent use.
type Keys struct {
	known atomic.Pointer[map[uint64]*key]
}

// Add adds keys and removes those that have expired. It reports whether a key is new.
func (k *Keys) Add(list []*dnpb.TokenKey, now time.Time) bool {
	// Readers take no lock, so the map is replaced by a changed copy. If another Add was faster, this one starts again.
	for {
		old := k.known.Load()
		next := map[uint64]*key{}
		if old != nil {
			maps.Copy(next, *old)
		}
		added := false
		for _, t := range list {
			n := newKey(t)
			usable := len(n.secret) == KeySize && !n.gone(now)
			if usable && next[n.id] == nil {
				next[n.id] = n
				added = true
			}
		}
		before := len(next)
		maps.DeleteFunc(next, func(_ uint64, n *key) bool { return n.gone(now) })
		if !added && len(next) == before {
			return false
		}
		if k.known.CompareAndSwap(old, &next) {
			return added
		}
	}
}

// Use is the operation that a token must allow.
type Use struct {
	Block *commonpb.BlockID
	// Write means that the block is written, and has at least Length bytes afterwards. Otherwise
	// it is read.
	Write  bool
	Length uint64
	// Container means that the blocks of the container are listed.
	Container bool
}

// Verify returns nil if the token permits the use. The error has the code
// ozerr.BlockTokenRefused. It wraps ErrUnknownKey if the key may still arrive.
func (k *Keys) Verify(token []byte, use Use, now time.Time) error {
	t, err := k.open(token)
	if err != nil {
		return err
	}
	allowsOperation := t.GetRead()
	if use.Write {
		allowsOperation = t.GetWrite()
	}
	switch {
	case now.After(time.Unix(0, t.GetExpiresNs()).Add(Skew)):
		return refused("it expired at %v", time.Unix(0, t.GetExpiresNs()).UTC().Format(time.RFC3339))
	case t.GetBlock().GetContainer() != use.Block.GetContainer(), !covers(t, use):
		return refused("it is for block %d/%d", t.GetBlock().GetContainer(), t.GetBlock().GetLocal())
	case !allowsOperation:
		return refused("it is not for this")
	case use.Write && use.Length > t.GetMaxLength():
		return refused("it is for a block of at most %d bytes, not %d", t.GetMaxLength(), use.Length)
	}
	return nil
}

// covers reports whether the token applies to the block that use accesses. It does not compare container ids.
//
// A token is either for one block or for a whole container. The latter permits listing and reading, but not writing.
func covers(t *dnpb.BlockToken, use Use) bool {
	tokenBlock := t.GetBlock().GetLocal()
	isContainerToken := tokenBlock == 0
	switch {
	case use.Container: // lists the container's blocks
		return isContainerToken
	case use.Write:
		return tokenBlock == use.Block.GetLocal() && !isContainerToken
	}
	return tokenBlock == use.Block.GetLocal() || isContainerToken
}

// open checks that a token is authentic, and returns its content. A token consists of a version byte, the encoded
// content, and an HMAC of both.
func (k *Keys) open(token []byte) (*dnpb.BlockToken, error) {
	const versionSize = 1
	validLength := len(token) > versionSize+sha256.Size && len(token) <= maxToken
	switch {
	case len(token) == 0:
		return nil, refused("there is none")
	case !validLength || token[0] != version:
		return nil, refused("it is none that this version knows")
	}
	signed := token[:len(token)-sha256.Size]
	mac := token[len(token)-sha256.Size:]

	// The content names the signing key, so it has to be decoded first. Use no other field until the HMAC is verified.
	var content dnpb.BlockToken
	if proto.Unmarshal(signed[versionSize:], &content) != nil {
		return nil, refused("it is damaged")
	}
	var signingKey *key
	if keysByID := k.known.Load(); keysByID != nil {
		signingKey = (*keysByID)[content.GetKey()]
	}
	if signingKey == nil {
		return nil, &ozerr.Error{Code: ozerr.BlockTokenRefused, Message: "block token: " + ErrUnknownKey.Error(),
			Err: ErrUnknownKey}
	}

	expectedMAC := signingKey.sum(make([]byte, 0, sha256.Size), signed)
	if !hmac.Equal(mac, expectedMAC) {
		return nil, refused("it was not made by the metadata server, or changed")
	}
	return &content, nil
}

func refused(format string, args ...any) error {
	e := ozerr.New(ozerr.BlockTokenRefused, format, args...)
	e.Message = "block token: " + e.Message
	return e
}
