// Package blocktoken creates and verifies block tokens. In secure mode, om gives them to clients
// that may read or write a block, and datanodes refuse requests without a valid token.
//
// A token is
//
//	byte   version, 1
//	       dnpb.BlockToken, protobuf
//	[32]   HMAC-SHA256 of all that is before, with the key that the message names
//
// om creates the keys and sends them to datanodes in the responses to their heartbeats.
// dnpb.BlockToken defines what a token permits: to read or write one block, or to read a whole
// container, the maximum length of the block, the expiry, and the user for whom it was created.
package blocktoken

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	// KeySize is the size of a key in bytes.
	KeySize = 32
	// Skew is how far the clocks of om and a datanode may differ.
	Skew = time.Minute

	version  = 1
	maxToken = 1 << 10
)

// key is a key with a pool of HMACs.
type key struct {
	id      uint64
	secret  []byte
	expires time.Time
	macs    sync.Pool // hash.Hash
}

func newKey(k *dnpb.TokenKey) *key {
	n := &key{id: k.GetId(), secret: k.GetSecret(), expires: time.Unix(0, k.GetExpiresNs())}
	n.macs.New = func() any { return hmac.New(sha256.New, n.secret) }
	return n
}

// gone reports whether all tokens of the key have expired.
func (k *key) gone(now time.Time) bool { return now.After(k.expires.Add(Skew)) }

// sum appends the HMAC of b to out.
func (k *key) sum(out, b []byte) []byte {
	mac := k.macs.Get().(hash.Hash)
	defer k.macs.Put(mac)
	mac.Reset()
	mac.Write(b)
	return mac.Sum(out)
}

// Minter creates tokens with one key. It is safe for concurrent use.
type Minter struct{ key *key }

// NewMinter returns a Minter with the key k.
func NewMinter(k *dnpb.TokenKey) *Minter { return &Minter{newKey(k)} }

// Read returns a token to read a block until expires. With local id 0, it is valid for every
// block of the container.
func (m *Minter) Read(id *commonpb.BlockID, user string, expires time.Time) []byte {
	return m.mint(&dnpb.BlockToken{Block: id, Read: true, User: user}, expires)
}

// Write returns a token to write a block of at most length bytes until expires.
func (m *Minter) Write(id *commonpb.BlockID, length uint64, user string, expires time.Time) []byte {
	return m.mint(&dnpb.BlockToken{Block: id, Write: true, MaxLength: length, User: user}, expires)
}

// mint fills in t's key id and expiry, and returns t as a signed token. The expiry is capped at that of the signing
// key.
func (m *Minter) mint(t *dnpb.BlockToken, expires time.Time) []byte {
	if m.key.expires.Before(expires) {
		expires = m.key.expires
	}
	t.Key = m.key.id
	t.ExpiresNs = expires.UnixNano()
	// A token consists of the version byte, the message, and the HMAC of both.
	out := make([]byte, 1, 1+proto.Size(t)+sha256.Size)
	out[0] = version
	out, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(out, t)
	if err != nil {
		return nil // the user name is not UTF-8; datanodes refuse the empty token
	}
	signedPart := out
	return m.key.sum(out, signedPart) // appends the HMAC
}
