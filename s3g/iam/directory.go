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
	DeleteUser(ctx context.Context, name string) error
	StoredSecret(ctx context.Context, accessKey string) (string, error)
	ChangeSecret(ctx context.Context, name, secret string) error
	RevokeSecret(ctx context.Context, name string) error
}

const (
	refreshAfter   = 2 * time.Second  // changes apply this soon on every gateway
	maxAge         = 30 * time.Second // while om does not respond, the state is used this long
	refreshTimeout = 5 * time.Second
	updateAttempts = 1000 // while changes at other gateways are faster
)

// Directory holds the current state of IAM. It is safe for concurrent use.
type Directory struct {
	store   Store
	now     func() time.Time
	changed func() // called after each change of users

	state      atomic.Pointer[State]
	failure    atomic.Pointer[error] // of the last refresh for which requests had to wait
	refreshing ticks.Mutex
	updating   fairqueue.Queue // so that only changes at other gateways can conflict
}

// NewDirectory returns a directory that reads the state when it is first used.
func NewDirectory(store Store, now func() time.Time) *Directory {
	d := &Directory{store: store, now: now, changed: func() {}}
	d.state.Store(newState())
	return d
}

// anyVersion is the argument of Directory.State for a caller that needs no particular change.
const anyVersion = 0

// State returns a state that is at most a few seconds old, and not older than the version atLeast.
func (d *Directory) State(ctx context.Context, atLeast uint64) (*State, error) {
	s := d.state.Load()
	failureOnArrival := d.failure.Load()
	arrived := d.now()
	age := arrived.Sub(s.readAt)
	if age < refreshAfter && s.version >= atLeast {
		return s, nil
	}
	// A refresh is due. Up to maxAge the old state may still be used, so the request need not wait for the lock.
	usable := age < maxAge && s.version >= atLeast
	if !usable {
		d.refreshing.Lock()
	} else if !d.refreshing.TryLock() { // another request refreshes it
		return s, nil
	}
	defer d.refreshing.Unlock()
	// Another request may have refreshed the state before this one got the lock.
	latest := d.state.Load()
	recentEnough := latest.version >= atLeast && arrived.Sub(latest.readAt) < refreshAfter
	if latest != s && recentEnough {
		return latest, nil
	}
	if usable {
		s, _ = d.refreshBriefly(ctx) // after an error, the old state is good enough
		return s, nil
	}
	// A refresh has failed while this request waited. Sharing that error saves each waiter a timeout of its own.
	if last := d.failure.Load(); last != failureOnArrival {
		return s, *last
	}
	fresh, err := d.refresh(context.WithoutCancel(ctx)) // waits for a slow om, but not for a silent one
	if err != nil {
		d.failure.Store(&err)
	}
	return fresh, err
}

// Peek reads the newest state for a background task. Requests do not wait for it, and it ends with ctx.
func (d *Directory) Peek(ctx context.Context) (*State, error) {
	return d.readAfter(ctx, d.state.Load())
}

// refreshBriefly is refresh with a time limit.
func (d *Directory) refreshBriefly(ctx context.Context) (*State, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), refreshTimeout)
	defer cancel()
	return d.refresh(ctx)
}

// refresh reads the changes since the last state. The caller holds refreshing.
func (d *Directory) refresh(ctx context.Context) (*State, error) {
	next, err := d.readAfter(ctx, d.state.Load())
	if err == nil {
		d.state.Store(next)
	}
	return next, err
}

// readAfter returns old with the changes since then, or old and an error.
func (d *Directory) readAfter(ctx context.Context, old *State) (*State, error) {
	asked := d.now()
	changes, err := d.store.IAM(ctx, old.version)
	// After a recovery of om, its versions no longer continue the old ones, so everything is read again.
	recovered := err == nil && changes.Recovery != old.recovery
	if recovered && !changes.Complete {
		changes, err = d.store.IAM(ctx, 0)
	}
	if err != nil {
		return old, err
	}
	next := old.with(changes)
	next.readAt = asked
	return next, nil
}

// newest returns the state with all changes until now.
func (d *Directory) newest(ctx context.Context) (*State, error) {
	d.refreshing.Lock()
	defer d.refreshing.Unlock()
	return d.refresh(context.WithoutCancel(ctx))
}

// Update calls change with the newest state, and stores what change has put and deleted. If another gateway has changed
// IAM meanwhile, it calls change again. If change fails, nothing is stored. Callers wait in a fair queue, so that a
// busy one cannot starve the others.
func (d *Directory) Update(ctx context.Context, change func(tx *Tx) error) error {
	done, err := d.updating.Wait(ctx, callerIn(ctx).Holder())
	if err != nil {
		return ozerr.Wrap(ozerr.Unavailable, err, "wait for other changes of IAM")
	}
	defer done()
	for range updateAttempts {
		s, err := d.newest(ctx)
		if err != nil {
			return err
		}
		tx := &Tx{State: s, Now: d.now().UTC().Truncate(time.Second)}
		if err := change(tx); err != nil || len(tx.documents) == 0 {
			return err
		}
		// The request may have lost its rights while it waited.
		if err := confirmSender(ctx); err != nil {
			return err
		}
		// An access key with an expiry or a policy must not give its user a key without these limits.
		if err := callerIn(ctx).checkOwnAccessKeys(tx); err != nil {
			return err
		}
		if err := tx.checkSizes(); err != nil {
			return err
		}
		_, err = d.store.ChangeIAM(ctx, s.version, tx.documents)
		if errors.Is(err, ozerr.PreconditionFailed) {
			continue
		}
		// Even after an error, such as a timeout, om may have stored the change. So the request counts as having
		// changed IAM, and the cached credentials are dropped.
		noteChange(ctx)
		d.changed()
		if err == nil {
			// Reading the change back makes it apply at once at this gateway.
			_, err = d.newest(ctx)
		}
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

// PutIdentity stores a user, group or role. i must be new or a copy.
func (tx *Tx) PutIdentity(i *Identity) {
	// Drop the details of deleted keys. Empty details go too, because they could push a full document over its limit.
	maps.DeleteFunc(i.AccessKeyDetails, func(id string, details AccessKeyDetails) bool {
		isEmpty := details == AccessKeyDetails{}
		return isEmpty || i.key(id) == nil
	})
	// The user's own name is an access key too, although AccessKeys does not list it.
	maps.DeleteFunc(i.LastUsed, func(id string, _ time.Time) bool { return id != i.Name && i.key(id) == nil })
	// The time of a reactivation keeps the key's earlier sessions from becoming valid again.
	if old := tx.Identity(i.Kind, i.Name); old != nil && i.Kind == User {
		i.Reactivated = i.reactivatedAfter(old, tx.Now)
	}
	// These two steps matter only for the user that holds root's additional access keys.
	tx.root.stamp(i)
	i.pruneEndedKeys()
	tx.put(string(i.Kind)+"/"+i.Name, i, i.AccessKeys)
	tx.changed = append(tx.changed, i)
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

// delete deletes a document.
func (tx *Tx) delete(name string) {
	tx.documents = append(tx.documents, client.IAMDocument{Name: name})
}
