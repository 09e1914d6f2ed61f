package request

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// CallerName returns the user who will own what r creates.
func (r *Request) CallerName() string { return cmp.Or(client.Caller(r.Context()), identity.Anonymous) }

// maxUserAgent is how many bytes of the User-Agent header are in events.
const maxUserAgent = 256

// PutCallerInContext puts the caller and the client into the context of r. In open mode the caller is the access
// key, in secure mode the user who will own what the caller creates.
func (r *Request) PutCallerInContext() {
	agent := r.UserAgent()
	origin := client.Origin{UserAgent: Text(agent[:min(len(agent), maxUserAgent)])}
	if r.Client.Addr.IsValid() {
		origin.Address = r.Client.Addr.String()
	}
	name := Text(r.Auth.AccessKey)
	if r.Caller != nil {
		name = r.Caller.Owner
		origin.AccessKey = r.Caller.PermanentKey(Text(r.Auth.AccessKey))
		// All users of IAM write for the account, so the owner does not say who has acted.
		if name == identity.Account {
			origin.Actor = r.Caller.Actor()
		}
	}
	r.Request = r.WithContext(client.WithOrigin(client.WithCaller(r.Context(), name), origin))
}

// Principal returns the principal of the caller, nil for anonymous callers and for users without
// IAM policies.
func (r *Request) Principal() *authz.Principal {
	if r.Caller == nil {
		return nil
	}
	return r.Caller.Principal
}

// IsRoot reports whether the root credentials signed r.
func (r *Request) IsRoot() bool { return r.Principal() != nil && r.Principal().Root }

// Limited reports whether a permissions boundary, or a policy of the session or the access key, limits the caller.
func (r *Request) Limited() bool { return r.Principal() != nil && len(r.Principal().Limits) > 0 }

// Initiator returns the id that distinguishes the caller from others of the account, "" for users who own
// what they create. All sessions of a role have the same one.
func (r *Request) Initiator() string {
	if r.Caller == nil || r.Caller.Owner != identity.Account {
		return ""
	}
	if id := r.Caller.Holder(); id != identity.AccountID {
		return id
	}
	return r.Caller.ID // of root or of a federated session
}

// OwnerHeader returns the bucket owner that a header such as x-amz-expected-bucket-owner names, "" for any owner.
func (r *Request) OwnerHeader(header string) string {
	v := r.Header.Get(header)
	switch {
	case v != identity.AccountID:
		return Text(v)
	// The value is the account id that STS returns to everybody. In open mode it means any owner, because one person
	// may have created buckets with several access keys.
	case r.Caller == nil:
		return ""
	}
	// All users have that account id, but own different buckets. So it stands for the caller.
	return r.Caller.Owner
}
