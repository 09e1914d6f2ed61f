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

// Renew rotates the key that signs block tokens, if that is due.
func (t *Tokens) Renew(ctx context.Context) error {
	if t.keys == nil { // without security, there are no tokens
		return nil
	}
	// Datanodes check the expiry of keys against their own clocks. So use om's best estimate of the time (Date), even
	// while om is not certain of it.
	now := t.keys.clock().Date
	if t.isSignerCurrent(now) {
		return nil
	}

	// renew adds a key if the newest one is too old. It returns the same keys twice: as stored, and decrypted.
	stored, decrypted, err := t.keys.renew(ctx, now)
	if err != nil {
		return err
	}
	index, until := t.chooseSigningKey(stored, now)
	t.signer.Store(&signer{minter: blocktoken.NewMinter(decrypted[index]), until: until})
	return nil
}

// isSignerCurrent reports whether a signing key has been chosen, and is not yet due to be replaced.
func (t *Tokens) isSignerCurrent(now time.Time) bool {
	current := t.signer.Load()
	if current == nil {
		return false
	}
	// A key is chosen for at most one rotation period. If it has more time left than that, the clock has been set back.
	clockWentBack := current.until.Sub(now) > t.keys.cfg.TokenKeyRotation
	return now.Before(current.until) && !clockWentBack
}

// chooseSigningKey returns the index of the key that should sign new tokens, and until when. keys is sorted oldest
// first.
//
// Normally the newest key signs. But a new key takes a while to reach the datanodes, so the previous key stays in use
// for the first tokenKeySettle.
func (t *Tokens) chooseSigningKey(keys []*ompb.SealedTokenKey, now time.Time) (index int, until time.Time) {
	newest := len(keys) - 1
	created := time.Unix(0, keys[newest].CreatedNs)
	distributed := created.Add(tokenKeySettle)

	if previous := newest - 1; previous >= 0 && now.Before(distributed) {
		// After a long downtime, the previous key may expire before a token that it signs now. It must not sign then.
		if t.outlastsNewToken(keys[previous], now) {
			return previous, distributed
		}
	}
	return newest, created.Add(t.keys.cfg.TokenKeyRotation)
}

// outlastsNewToken reports whether datanodes will accept a key for the whole lifetime of a token that is signed now.
func (t *Tokens) outlastsNewToken(key *ompb.SealedTokenKey, now time.Time) bool {
	tokenExpiry := now.Add(t.keys.cfg.Expiry)
	// To allow for differing clocks, datanodes accept a key until Skew after its expiry. So it may expire that early.
	return key.ExpiresNs > tokenExpiry.Add(-blocktoken.Skew).UnixNano()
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
		return // this store does not use block tokens
	}
	for i, order := range orders {
		reconcile := order.GetReconcileContainer()
		if reconcile == nil {
			continue
		}
		signed := proto.CloneOf(order)
		minter := t.signer.Load().minter
		expiry := t.keys.clock().Date.Add(orderTokenLife)
		wholeContainer := &commonpb.BlockID{Container: reconcile.Container}
		readToken := minter.Read(wholeContainer, "om", expiry)
		signed.GetReconcileContainer().Token = readToken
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
