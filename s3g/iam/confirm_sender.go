// A gateway authenticates a request with cached credentials, and the request may then wait in queues. That delay is
// acceptable for objects, but not for changes of IAM: a revoked key could create another key, or activate itself.
//
// Invariant: a request changes IAM only if its sender has the right to do so in the state to which the change applies.

package iam

import (
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

type requestKey struct{}

// WithRequest returns a context for the changes that r makes in the Directory. There, callers take turns, and their
// present rights and the limits of their access keys apply.
func (s *Service) WithRequest(ctx context.Context, r *Request) context.Context {
	return context.WithValue(ctx, requestKey{}, &call{Request: r, Service: s})
}

// callerIn returns the sender of the request of WithRequest, or an empty caller.
func callerIn(ctx context.Context) *Caller {
	if c, _ := ctx.Value(requestKey{}).(*call); c != nil && c.Caller != nil {
		return c.Caller
	}
	return new(Caller)
}

// confirmSender keeps a request from changing IAM after its credentials or rights have been revoked. It authenticates
// the request in ctx again, and repeats its decisions. Call it between reading the newest state and storing a change.
//
// Only the first change of a request is confirmed, because that change may replace the sender's own secret or rights.
func confirmSender(ctx context.Context) error {
	c, _ := ctx.Value(requestKey{}).(*call)
	isSigned := c != nil && c.Secret != ""
	if !isSigned || c.hasChangedIAM {
		return nil
	}
	// The zero time skips the expiry of a session, which has to be valid only at the start of a request.
	caller, secret, err := c.authenticate(ctx, c.storedCredential, c.AccessKey, c.Token, time.Time{})
	// A failure of om says nothing about the credentials. Any other error means that they are no longer valid.
	var unavailable *ozerr.Error
	if errors.As(err, &unavailable) && !errors.Is(err, ozerr.UserNotFound) {
		return err
	}
	sameSecret := err == nil && secret == c.Secret
	if !sameSecret || caller.ID != c.Caller.ID {
		return accessDenied("The credentials of the request have been revoked.")
	}
	c.Caller = caller
	for _, q := range c.granted {
		q.Principal = caller.Principal
		q.Budget = new(authz.Budget)
		if d := q.Decide(); !d.Allowed {
			return c.enforce(q, d)
		}
	}
	return nil
}

// noteChange records that the request of WithRequest has changed IAM.
func noteChange(ctx context.Context) {
	if c, _ := ctx.Value(requestKey{}).(*call); c != nil {
		c.hasChangedIAM = true
	}
}

// storedCredential is a FindCredential whose secret does not come from a cache.
func (s *Service) storedCredential(ctx context.Context, accessKey string) (client.Credential, error) {
	c, err := s.credential(ctx, accessKey)
	if err == nil {
		c.Secret, err = s.dir.store.StoredSecret(ctx, accessKey)
	}
	return c, err
}

// changeUserRow rechecks the sender's rights, and then calls change. It is for user data that om stores outside the
// IAM documents, such as a secret.
func (d *Directory) changeUserRow(ctx context.Context, change func() error) error {
	// newest is called only to refresh the cached state, so that confirmSender sees the current rights.
	if _, err := d.newest(ctx); err != nil {
		return err
	}
	if err := confirmSender(ctx); err != nil {
		return err
	}
	// Even after an error, om may have stored the change, so the cached credentials are always dropped.
	defer d.changed()
	defer noteChange(ctx)
	return change()
}
