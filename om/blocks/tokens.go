package blocks

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"google.golang.org/protobuf/proto"
)

const (
	// tokenKeySettle is the age at which a new token key is used, if there is an older one. By then most
	// datanodes have it.
	tokenKeySettle = time.Minute
	// orderTokenLife is long, because copying a container may take hours.
	orderTokenLife = 24 * time.Hour
)

// Tokens signs block tokens during one term of the leader. Renew must be called first.
type Tokens struct {
	keys   *TokenKeys
	signer atomic.Pointer[signer]
}

// signer holds the token key in use.
type signer struct {
	minter *blocktoken.Minter
	until  time.Time // when the token keys are checked again
}

// Tokens returns the Tokens of a new term.
func (k *TokenKeys) Tokens() *Tokens { return &Tokens{keys: k} }

// Renew makes a new token key if the newest one is too old, and chooses the one for new tokens.
func (t *Tokens) Renew(ctx context.Context) error {
	if t.keys == nil { // open mode has no tokens
		return nil
	}
	now := t.keys.clock().Date
	rotation := t.keys.cfg.TokenKeyRotation
	if old := t.signer.Load(); old != nil {
		// A signer is chosen for one rotation at most, so only a clock that went back leaves it more time than that.
		clockWentBack := old.until.Sub(now) > rotation
		if now.Before(old.until) && !clockWentBack {
			return nil
		}
	}
	rows, keys, err := t.keys.renew(ctx, now)
	if err != nil {
		return err
	}
	newest := len(rows) - 1
	created := time.Unix(0, rows[newest].CreatedNs)
	use := newest
	until := created.Add(rotation)
	// The older key goes on signing for tokenKeySettle, until the datanodes have the new one. That requires that the
	// older key is valid as long as a token signed now, which may not be so after a long stop. Datanodes judge that by
	// the date, so now is the date, even if om has not confirmed it.
	olderKeyLasts := newest > 0 && rows[newest-1].ExpiresNs > now.Add(t.keys.cfg.Expiry-blocktoken.Skew).UnixNano()
	if settled := created.Add(tokenKeySettle); olderKeyLasts && now.Before(settled) {
		use = newest - 1
		until = settled
	}
	t.signer.Store(&signer{blocktoken.NewMinter(keys[use]), until})
	return nil
}

// SignLeases adds a token to each lease.
func (t *Tokens) SignLeases(list *ompb.BlockLeases, user string) {
	if t.keys == nil {
		return
	}
	expiry := t.keys.cfg.Expiry
	minter := t.signer.Load().minter
	expires := t.keys.clock().Date.Add(expiry)
	list.TokenValidNs = int64(expiry)
	for _, l := range list.Leases {
		l.Token = minter.Write(l.Id, list.BlockSize, user, expires)
	}
}

// SignBlocks adds a token for reading to each block.
func (t *Tokens) SignBlocks(blocks []*commonpb.Block, user string) {
	if t.keys == nil {
		return
	}
	minter := t.signer.Load().minter
	expires := t.keys.clock().Date.Add(t.keys.cfg.Expiry)
	for _, b := range blocks {
		b.Token = minter.Read(b.Id, user, expires)
	}
}

// SignOrders adds a token to the orders that make a datanode read from another one. The queue keeps the orders to send
// them again, so each signed order is a clone that replaces the original in the slice.
func (t *Tokens) SignOrders(orders []*dnpb.Order) {
	if t.keys == nil {
		return
	}
	for i, o := range orders {
		r := o.GetReconcileContainer()
		if r == nil {
			continue
		}
		signed := proto.CloneOf(o)
		minter := t.signer.Load().minter
		expiry := t.keys.clock().Date.Add(orderTokenLife)
		signed.GetReconcileContainer().Token = minter.Read(&commonpb.BlockID{Container: r.Container}, "om", expiry)
		orders[i] = signed
	}
}

// WithoutTokens returns req without block tokens, which do not belong in the log. A copied object's
// blocks carry the tokens that they were read with.
func WithoutTokens(req *ompb.Request) *ompb.Request {
	has := func(b *commonpb.Block) bool { return len(b.GetToken()) > 0 }
	if !slices.ContainsFunc(committedBlocks(req), has) {
		return req
	}
	req = proto.CloneOf(req)
	for _, b := range committedBlocks(req) {
		b.Token = nil
	}
	return req
}
