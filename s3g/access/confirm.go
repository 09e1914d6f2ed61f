// A client chooses how long its request takes. A slow request is therefore authorized again before it takes effect,
// with the present users and policies. Otherwise a client could hold a request open until long after a revocation.

package access

import (
	"net/http"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Confirm authorizes a slow request again, with the users and policies as they are now. It repeats the decisions in
// on.Granted. operationAllowed says that the request has passed AllowOperation before, which is then repeated too.
func (a *Control) Confirm(r *request.Request, on *request.Resource, operationAllowed bool) error {
	again, err := a.confirmCaller(r)
	if err != nil {
		return err
	}
	granted := on.Granted
	r.Caller = again.Caller
	// Forget the bucket, the object and the upload, so that they are looked up anew. Only what the request's own
	// document says stays valid.
	*on = request.Resource{Gives: on.Gives}
	for _, decideAgain := range granted {
		if err := decideAgain(r.Unrecorded(), on); err != nil {
			return err
		}
	}
	if !operationAllowed {
		return nil
	}
	// This also puts the object back into on, so that the handler changes the version that was authorized.
	return a.AllowOperation(again.Unrecorded(), on)
}

// Revoked returns the error of Confirm if it is a denial. An upload takes space long before its end, so it must not
// outlast its rights. Other errors are ignored, so that a short outage of om does not end an upload.
func (a *Control) Revoked(r request.Request, on request.Resource, operationAllowed bool) error {
	err := a.Confirm(&r, &on, operationAllowed)
	if err != nil && request.Translate(&r, err).Status < http.StatusInternalServerError {
		return err
	}
	return nil
}

// repetition returns a function that decides on n again, with the addressed bucket as it is then.
func (a *Control) repetition(n Need) func(*request.Request, *request.Resource) error {
	return func(r *request.Request, on *request.Resource) error {
		b, err := a.BucketOf(r, on)
		if err != nil {
			return err
		}
		present := n
		if b.Name == n.Bucket.Name { // the source of a copy can be in another bucket
			present.Bucket = b
		}
		r.Budget = new(authz.Budget)
		return a.Decide(r, on, present)
	}
}

// AuthenticateAgain returns the request of an endless response as if it arrived now, with the user or session as it
// is now. It fails if the credentials are no longer valid.
func (a *Control) AuthenticateAgain(r *request.Request) (*request.Request, error) {
	again := *r
	again.Start = time.Now()
	if !r.Auth.Date.IsZero() { // s3:signatureAge limits when a request may begin, not how long it takes
		again.Auth.Date = r.Auth.Date.Add(again.Start.Sub(r.Start))
	}
	return a.confirmCaller(&again)
}

// confirmCaller returns a copy of r with the user or session as it is now, and fails if the credentials have been
// revoked. As on AWS, a session that has merely expired since the start of the request stays valid.
func (a *Control) confirmCaller(r *request.Request) (*request.Request, error) {
	again := *r
	// The decisions will be repeated, so they get a fresh limit on the work for policies.
	again.Budget = new(authz.Budget)
	if !a.Secure || r.Caller == nil {
		return &again, nil
	}
	caller, secret, err := a.findCaller(r, r.Token)
	if err != nil {
		return nil, err
	}
	if secret != r.Secret {
		return nil, s3err.AccessDenied.With("The secret of the access key has been replaced.")
	}
	again.Caller = caller
	return &again, nil
}
