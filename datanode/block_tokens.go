package datanode

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// keyTimeout is how long a call waits for a token key that om has just created, or that
// this datanode has not received since its start.
const keyTimeout = time.Second

// guard refuses reads and writes without a valid block token. In open mode it is nil and
// allows everything.
type guard struct {
	keys        blocktoken.Keys
	now         func() time.Time
	requestKeys func() // makes every om send its keys soon

	mu      sync.Mutex
	changed chan struct{} // closed when there is a new key
}

// newGuard returns nil in open mode.
func newGuard(cfg Config, ask func()) *guard {
	if cfg.AdminKey == nil {
		return nil
	}
	return &guard{now: cfg.Now, requestKeys: ask, changed: make(chan struct{})}
}

// addKeys stores the keys that om has sent for verifying block tokens.
func (g *guard) addKeys(keys []*dnpb.TokenKey) {
	if g == nil { // security is off, so there are no tokens to verify
		return
	}
	anyIsNew := g.keys.Add(keys, g.now())
	if !anyIsNew {
		return
	}

	// Wake the requests that are waiting because their token was signed with a key that we did not have yet.
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.changed)
	g.changed = make(chan struct{})
}

// allow returns nil if the token permits the use. If its key is unknown, allow requests the keys
// from om and waits up to keyTimeout. If the key does not arrive, the error is
// ozerr.Unavailable, because another replica may know it.
func (g *guard) allow(ctx context.Context, token []byte, use blocktoken.Use) error {
	if g == nil { // security is off, so there are no tokens to verify
		return nil
	}
	var timer <-chan time.Time // starts when the key is first missed
	for {
		// The channel is taken before the verification, so that no key arrives unnoticed in between.
		g.mu.Lock()
		changed := g.changed
		g.mu.Unlock()
		err := g.keys.Verify(token, use, g.now())
		if !errors.Is(err, blocktoken.ErrUnknownKey) {
			return err
		}
		if timer == nil {
			timer = time.After(keyTimeout)
			g.requestKeys()
		}
		select {
		case <-changed:
		case <-timer:
			return ozerr.New(ozerr.Unavailable, "this datanode has not received the key of the block token yet")
		case <-ctx.Done():
			return ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting for a key of block tokens")
		}
	}
}

// allowWrite returns nil if the token permits a write of n bytes.
func (g *guard) allowWrite(ctx context.Context, req *dnpb.WriteRequest, n int) error {
	if g == nil { // block tokens are not in use
		return nil
	}
	length := req.GetOffset() + uint64(n)
	if length < req.GetOffset() { // the sum has overflowed
		return ozerr.New(ozerr.InvalidRequest, "offset %d is out of range", req.GetOffset())
	}

	// A token limits the length of the block. A request that commits the block also states its final length, so both
	// that length and the end of this write must be within the limit.
	return g.allow(ctx, req.GetToken(), blocktoken.Use{Block: req.GetBlock(), Write: true,
		Length: max(length, req.GetBlockLength())})
}
