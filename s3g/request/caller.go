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

// PutCallerInContext adds two things to the context of r, which calls to om pass along: the owner of whatever the
// request creates, and the origin of the request, for events and the history of the bucket.
func (r *Request) PutCallerInContext() {
	agent := r.UserAgent()
	origin := client.Origin{UserAgent: Text(agent[:min(len(agent), maxUserAgent)])}
	if r.Client.Addr.IsValid() {
		origin.Address = r.Client.Addr.String()
	}

	accessKey := Text(r.Auth.AccessKey)
	owner := accessKey // in open mode nobody is authenticated, and the access key serves as the user name
	if r.Caller != nil {
		owner = r.Caller.Owner
		origin.AccessKey = r.Caller.PermanentKey(accessKey) // for a session, the key that began it
		// As on AWS, everything that IAM users and roles create is owned by their shared account. That owner does not
		// tell them apart, so the origin names the user or role.
		if owner == identity.Account {
			origin.Actor = r.Caller.Actor()
		}
	}

	ctx := client.WithCaller(r.Context(), owner)
	r.Request = r.WithContext(client.WithOrigin(ctx, origin))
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

// Initiator returns an id that tells the caller apart from the other identities of the IAM account.
//
// Everything that root and the IAM users and roles create has the same owner, identity.Account. So the owner of a
// multipart upload, for example, does not show who began it. Callers outside IAM need no such id, and get "".
func (r *Request) Initiator() string {
	belongsToAccount := r.Caller != nil && r.Caller.Owner == identity.Account
	if !belongsToAccount {
		return ""
	}

	// All sessions of a role count as one initiator. A session's ID is "<role id>:<session name>", so use only the part
	// before the colon, which Holder returns. For a user, that is the whole ID.
	holder := r.Caller.Holder()
	if holder == identity.AccountID {
		// The IDs of root and of all federated sessions begin with the account's number, so only the full ID tells them
		// apart.
		return r.Caller.ID
	}
	return holder
}

// OwnerHeader returns the bucket owner that a header such as x-amz-expected-bucket-owner demands, or "" if any owner
// will do.
//
// A client that means "my own bucket" sends the account id that it got from STS. This store gives every user the same
// account id, so that value has to be translated into an owner's name.
func (r *Request) OwnerHeader(header string) string {
	value := r.Header.Get(header)
	if value != identity.AccountID {
		return Text(value) // as valid UTF-8, the form in which om stores names
	}
	if r.Caller == nil {
		// Without an authenticated caller, "my own" names no particular owner, so accept any. In open mode, each access
		// key counts as an owner, and one person may have created buckets with several keys.
		return ""
	}
	return r.Caller.Owner
}
