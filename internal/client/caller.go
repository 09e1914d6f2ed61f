package client

import (
	"cmp"
	"context"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
)

type callerKey struct{}

// WithCaller returns a context for calls on behalf of a user: an access key or a login name. om
// uses it for ownership and permissions. "" means anonymous.
func WithCaller(ctx context.Context, user string) context.Context {
	return context.WithValue(ctx, callerKey{}, user)
}

// Caller returns the user that WithCaller has set, or "".
func Caller(ctx context.Context) string {
	user, _ := ctx.Value(callerKey{}).(string)
	return user
}

// Origin is the program that has sent a request to a gateway.
type Origin struct {
	Address, UserAgent string
	Actor              string // the user or role of IAM that acts for the caller, for UndoOptions.By; "": the caller
	AccessKey          string // the permanent key behind the request, if any; see ReleaseOptions.AccessKey
}

type originKey struct{}

// WithOrigin returns a context for changes whose events name o.
func WithOrigin(ctx context.Context, o Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

func originOf(ctx context.Context) Origin {
	o, _ := ctx.Value(originKey{}).(Origin)
	return o
}

// QueueUser returns the user in whose turn the work of ctx is done. Work that belongs to no request is background work.
func QueueUser(ctx context.Context) string {
	o, ok := ctx.Value(originKey{}).(Origin)
	if !ok && rpc.RequestID(ctx) == "" {
		return fairqueue.Background
	}
	return cmp.Or(o.Actor, Caller(ctx))
}

type asReplicaKey struct{}

// AsReplica returns a context for changes that are copied from another store. The argument replicated is true for
// bucket replication, whose changes are not replicated in turn, and false for an import.
func AsReplica(ctx context.Context, replicated bool) context.Context {
	return context.WithValue(ctx, asReplicaKey{}, replicated)
}
