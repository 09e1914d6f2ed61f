// Package iam implements the users, groups, roles, policies and identity providers of AWS IAM, its query
// API, and the temporary credentials of STS.
//
// om stores one document for each entity. A Directory keeps all of them in memory and asks om for
// changes every few seconds, so a decision about a request needs no lookup. A change is made by
// Directory.Update: it applies to the newest state or not at all.
package iam

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Store is the part of *client.Client that a Directory uses.
type Store interface {
	IAM(ctx context.Context, after uint64) (client.IAMChanges, error)
	ChangeIAM(ctx context.Context, ifVersion uint64, documents []client.IAMDocument) (uint64, error)
	GetUser(ctx context.Context, q client.UserQuery) (client.User, error)
	ListUsers(ctx context.Context, prefix, after string, limit int) ([]client.User, bool, error)
	StoredSecret(ctx context.Context, accessKey string) (string, error)
	ChangeSecret(ctx context.Context, name, secret string) error
	SetFirstSecret(ctx context.Context, name, secret string) error
	RevokeSecret(ctx context.Context, name string) error
}

const (
	refreshAfter   = 2 * time.Second  // even if nothing shows that the state is behind
	maxAge         = 30 * time.Second // while om does not respond, the state is used this long
	refreshTimeout = 5 * time.Second
	updateAttempts = 1000 // while changes at other gateways are faster

	catchUpTimeout   = 2 * time.Second       // longer than an election of om
	strangerInterval = 50 * time.Millisecond // between the refreshes that unauthenticated requests cause
)

// Directory holds the current state of IAM. It is safe for concurrent use.
type Directory struct {
	StrangerInterval time.Duration // only tests change it

	store                 Store
	now                   func() time.Time
	dropCachedCredentials func() // see Config.Changed

	state         atomic.Pointer[State]
	failure       atomic.Pointer[error]     // of the last refresh for which requests had to wait
	lastBegun     atomic.Pointer[time.Time] // of refreshes; each one stores a new pointer
	lastSucceeded bool                      // guarded by refreshing
	refreshing    ticks.Mutex
	updating      fairqueue.Queue // so that only changes at other gateways can conflict
}

// NewDirectory returns a directory that reads the state when it is first used.
func NewDirectory(store Store, now func() time.Time) *Directory {
	d := &Directory{StrangerInterval: strangerInterval, store: store, now: now, dropCachedCredentials: func() {}}
	d.state.Store(newState())
	d.lastBegun.Store(new(time.Time))
	return d
}

// anyVersion is the argument of Directory.State for a caller that needs no particular change.
const anyVersion = 0

// State returns a recent state of IAM whose version is at least minVersion.
//
// The cached state is refreshed from om once it is older than refreshAfter. So that requests survive a short outage of
// om, the cached state remains usable as a fallback until it is older than maxAge.
func (d *Directory) State(ctx context.Context, minVersion uint64) (*State, error) {
	query := stateQuery{
		minVersion:     minVersion,
		cached:         d.state.Load(),
		earlierFailure: d.failure.Load(),
		arrived:        d.now(),
	}
	switch {
	case query.accepts(query.cached, refreshAfter):
		return query.cached, nil
	case query.accepts(query.cached, maxAge):
		return d.refreshOrFallBack(ctx, query), nil
	default:
		return d.refreshOrFail(ctx, query)
	}
}

// stateQuery describes a call of Directory.State: what the caller needs, and what the directory held when it arrived.
type stateQuery struct {
	minVersion     uint64
	cached         *State
	earlierFailure *error
	arrived        time.Time
}

// accepts reports whether state has the required version, and was younger than ageLimit when the query arrived.
func (q stateQuery) accepts(state *State, ageLimit time.Duration) bool {
	return q.arrived.Sub(state.readAt) < ageLimit && state.version >= q.minVersion
}

// refreshOrFallBack tries to refresh the state for a request that can make do with the cached state. It returns the
// cached state if another request is already refreshing it, or if om does not answer in time.
func (d *Directory) refreshOrFallBack(ctx context.Context, query stateQuery) *State {
	if !d.refreshing.TryLock() {
		return query.cached
	}
	defer d.refreshing.Unlock()

	if state := d.refreshedMeanwhile(query); state != nil {
		return state
	}
	state, _ := d.refreshWithTimeout(ctx) // returns the cached state along with any error
	return state
}

// refreshOrFail refreshes the state for a request that needs a newer one than the cache has. If another request
// is already refreshing, both share the outcome. A state that is returned with an error is the stale one.
func (d *Directory) refreshOrFail(ctx context.Context, query stateQuery) (*State, error) {
	d.refreshing.Lock()
	defer d.refreshing.Unlock()

	if state := d.refreshedMeanwhile(query); state != nil {
		return state, nil
	}
	return d.refreshUnlessFailed(ctx, query.earlierFailure)
}

// refreshUnlessFailed is refresh after a wait for the lock. earlierFailure is d.failure before the wait.
func (d *Directory) refreshUnlessFailed(ctx context.Context, earlierFailure *error) (*State, error) {
	// If a refresh has failed during the wait for the lock, do not try again: the waiting requests would time out
	// one after another. d.failure is never cleared, and gets a new pointer with each failure.
	failure := d.failure.Load()
	if isNewFailure := failure != earlierFailure; isNewFailure {
		return d.state.Load(), *failure
	}

	// Other requests depend on this refresh, so it must not end with ctx. It needs no deadline either: om's client
	// waits for an om that is merely slow, and gives up on one that does not respond.
	state, err := d.refresh(context.WithoutCancel(ctx))
	if err != nil {
		d.failure.Store(&err)
	}
	return state, err
}

// refreshedMeanwhile returns the state that another request has read from om since the query arrived. It returns nil if
// there is no such state, or if that state is not recent enough for the query.
func (d *Directory) refreshedMeanwhile(query stateQuery) *State {
	latest := d.state.Load()
	if latest != query.cached && query.accepts(latest, refreshAfter) {
		return latest
	}
	return nil
}

// Peek reads the newest state for a background task. Requests do not wait for it, and it ends with ctx.
func (d *Directory) Peek(ctx context.Context) (*State, error) {
	return d.readAfter(ctx, d.state.Load())
}

// refreshWithTimeout is refresh with a time limit.
func (d *Directory) refreshWithTimeout(ctx context.Context) (*State, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), refreshTimeout)
	defer cancel()
	return d.refresh(ctx)
}

// refresh reads the changes since the last state. The caller holds refreshing.
func (d *Directory) refresh(ctx context.Context) (*State, error) {
	old := d.state.Load()
	d.lastBegun.Store(new(time.Now()))
	next, err := d.readAfter(ctx, old)
	d.lastSucceeded = err == nil
	if err != nil {
		return old, err
	}
	if next.version != old.version { // a change of a secret raises the version too
		d.dropCachedCredentials()
	}
	d.state.Store(next)
	return next, nil
}

// readAfter asks om what has changed since the state old, and returns the updated state. If om cannot be read,
// it returns old along with the error.
func (d *Directory) readAfter(ctx context.Context, old *State) (*State, error) {
	askedAt := d.now()
	changes, err := d.store.IAM(ctx, old.version)
	// After a recovery, om's version numbers do not continue the old ones, so a list of changes is meaningless. Ask
	// for everything since version 0, unless the response already holds all documents (Complete).
	recovered := err == nil && changes.Recovery != old.recovery
	if recovered && !changes.Complete {
		changes, err = d.store.IAM(ctx, 0)
	}
	if err != nil {
		return old, err
	}
	next := old.with(changes)
	next.readAt = askedAt
	return next, nil
}

// Version returns the version of the cached state.
func (d *Directory) Version() uint64 { return d.state.Load().version }

// Newest returns the state with all changes until now. Concurrent calls share a request to om, and its failure.
func (d *Directory) Newest(ctx context.Context) (*State, error) {
	begunBefore := d.lastBegun.Load()
	earlierFailure := d.failure.Load()
	d.refreshing.Lock()
	defer d.refreshing.Unlock()

	if d.lastBegun.Load() != begunBefore && d.lastSucceeded {
		return d.state.Load(), nil
	}
	return d.refreshUnlessFailed(ctx, earlierFailure)
}

// TryCatchUp reads all changes until now, for a request that goes on with the cached state if om does not answer soon.
// Strangers wait for each other, so that their number does not matter to om.
func (d *Directory) TryCatchUp(ctx context.Context, forStranger bool) {
	begunBefore := d.lastBegun.Load()
	if forStranger {
		time.Sleep(d.StrangerInterval - time.Since(*begunBefore))
	}
	// A client that hangs up must not end a refresh, or each such client would cause another one.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), catchUpTimeout)
	defer cancel()
	if d.refreshing.LockContext(ctx) != nil {
		return
	}
	defer d.refreshing.Unlock()
	if d.lastBegun.Load() == begunBefore {
		_, _ = d.refresh(ctx)
	}
}

// Update calls change with the newest state, and stores what change has put and deleted. If another gateway has changed
// IAM meanwhile, it calls change again. If change fails, nothing is stored. Callers wait in a fair queue, so that a
// busy one cannot starve the others. With a context of WithRequest, the error can be ErrUnconfirmed.
func (d *Directory) Update(ctx context.Context, change func(tx *Tx) error) error {
	sender := senderIn(ctx)
	done, err := d.updating.Wait(ctx, sender.Caller.Holder())
	if err != nil {
		return ozerr.Wrap(ozerr.Unavailable, err, "wait for other changes of IAM")
	}
	defer done()
	for range updateAttempts {
		s, err := d.Newest(ctx)
		if err != nil {
			return err
		}
		// The request may have lost its rights while it waited.
		if err := sender.confirm(ctx, s); err != nil {
			return err
		}
		tx := &Tx{State: s, Now: d.now().UTC().Truncate(time.Second)}
		if err := change(tx); err != nil || len(tx.documents) == 0 {
			return err
		}
		// An access key with an expiry or a policy must not give its user a key without these limits.
		if err := sender.Caller.checkOwnAccessKeys(tx); err != nil {
			return err
		}
		if err := tx.checkSizes(); err != nil {
			return err
		}
		_, err = d.store.ChangeIAM(ctx, s.version, tx.documents)
		if errors.Is(err, ozerr.PreconditionFailed) {
			continue
		}
		d.dropCachedCredentials() // even after an error, such as a timeout, om may have stored the change
		if err != nil {
			return err
		}
		for _, document := range tx.documents {
			for _, key := range document.Keys {
				sender.noteSecret(key.ID, key.Secret)
			}
		}
		_, err = d.Newest(ctx) // reading the change back makes it apply at once at this gateway
		return err
	}
	return ozerr.New(ozerr.Unavailable, "IAM changes too often: try again later")
}

// Tx is a change in progress. Its State is the one before the change.
type Tx struct {
	*State
	Now       time.Time
	documents []client.IAMDocument
	changed   []*Identity // those among the documents
}

// PutIdentity stores a user, group or role. It first updates the identity's records about its access keys, so updated
// must be a new identity or an editable copy.
func (tx *Tx) PutIdentity(updated *Identity) {
	updated.forgetDeletedKeys()

	// If this change enables an access key again, record when, so that sessions from before do not come back to life.
	if old := tx.Identity(updated.Kind, updated.Name); old != nil && updated.Kind == User {
		updated.Reactivated = updated.reactivationTimes(old, tx.Now)
	}

	// Access keys that root has created must stop working when the root password changes. These two calls keep the
	// records for that up to date. They do nothing for an identity that has never held such keys.
	tx.root.updateTieToRoot(updated)
	updated.pruneRevokedRootKeys()

	tx.put(string(updated.Kind)+"/"+updated.Name, updated, updated.AccessKeys)
	tx.changed = append(tx.changed, updated)
}

// forgetDeletedKeys removes the details and the times of last use of access keys that the user no longer has.
func (i *Identity) forgetDeletedKeys() {
	maps.DeleteFunc(i.AccessKeyDetails, func(id string, details AccessKeyDetails) bool {
		// Empty details go too. They say nothing, and could push the stored user over its size limit.
		isEmpty := details == AccessKeyDetails{}
		return isEmpty || i.key(id) == nil
	})
	maps.DeleteFunc(i.LastUsed, func(id string, _ time.Time) bool {
		// The user's own name is an access key too, although i.key does not find it.
		return id != i.Name && i.key(id) == nil
	})
}

// PutPolicy stores a managed policy.
func (tx *Tx) PutPolicy(p *Policy) { tx.put(policyKind+p.Name, p, nil) }

// PutProvider stores an identity provider.
func (tx *Tx) PutProvider(p *Provider) { tx.put(providerKind+p.Name, p, nil) }

func (tx *Tx) put(name string, entity any, keys []client.AccessKey) {
	content, err := json.Marshal(entity)
	if err != nil { // the types have nothing that could fail
		panic(err)
	}
	tx.documents = append(tx.documents, client.IAMDocument{Name: name, Content: content, Keys: keys})
}

// delete deletes a document. For a user, om also removes the row in its table of users, even without a document.
func (tx *Tx) delete(name string) {
	tx.documents = append(tx.documents, client.IAMDocument{Name: name})
}
