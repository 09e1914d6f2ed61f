package rpc

import (
	"context"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/tracing"
)

type requestIDKey struct{}

// WithRequestID adds the request id to ctx that the logs of all servers share. Every call
// made with ctx carries it.
func WithRequestID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, requestIDKey{}, id)
}

// RequestID returns the request id of ctx, or "".
func RequestID(ctx context.Context) string {
	id, _ := ctx.Value(requestIDKey{}).(string)
	return id
}

// identifiers returns the request id that a call carries, with the span of the caller if the request is
// traced, and the flags for that.
func identifiers(ctx context.Context) (ids string, flags uint8) {
	ids = RequestID(ctx)
	if span := tracing.Parent(ctx); span != "" && len(ids)+1+len(span) <= maxName {
		return ids + " " + span, flagTrace
	}
	return ids, 0
}

// identify adds the request id of the call f to ctx and, if the call is traced, the span of the caller. A traced call
// carries both in one field, as "ID SPAN".
func (s *Server) identify(ctx context.Context, f *frame) context.Context {
	if f.header.requestIDLen == 0 {
		return ctx
	}
	id := f.requestIDOf()
	isTraced := f.flags&flagTrace != 0
	if plainID, parent, ok := strings.CutLast(id, " "); isTraced && ok {
		ctx = tracing.WithParent(ctx, s.Traces, parent)
		id = plainID
	}
	return WithRequestID(ctx, id)
}

type connKey struct{}

// ConnClosed returns a channel that is closed when the connection of the call with this ctx
// has ended. It is nil for a call within the process.
func ConnClosed(ctx context.Context) <-chan struct{} {
	closed, _ := ctx.Value(connKey{}).(<-chan struct{})
	return closed
}
