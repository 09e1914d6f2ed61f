// Package tracing follows a request through all servers as a trace of OpenTelemetry. Each part of the
// request that takes time is a span. Package export sends the spans to a collector. Without one, and
// for requests that are not sampled, the functions here do nothing and allocate no memory.
package tracing

import (
	"context"
	"net/http"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/mini-ozone/mini-ozone/internal/security/redact"
)

const (
	scope       = "github.com/mini-ozone/mini-ozone"
	traceparent = "traceparent" // W3C's header
)

// Span is a part of a request. The zero value records nothing.
type Span struct{ span trace.Span }

// Begin begins the trace of a request from outside, or continues the one in its header traceparent.
// p is nil without a collector.
func Begin(ctx context.Context, p trace.TracerProvider, h http.Header) (context.Context, Span) {
	if p == nil {
		return ctx, Span{}
	}
	ctx = propagation.TraceContext{}.Extract(ctx, propagation.HeaderCarrier(h))
	ctx, span := p.Tracer(scope).Start(ctx, "request", trace.WithSpanKind(trace.SpanKindServer))
	return ctx, Span{span}
}

// Start begins a part of the span in ctx.
func Start(ctx context.Context, name string) (context.Context, Span) {
	return start(ctx, name, trace.SpanKindInternal)
}

// StartCall begins the span of a call to the server at addr.
func StartCall(ctx context.Context, method, addr string) (context.Context, Span) {
	ctx, s := start(ctx, method, trace.SpanKindClient)
	s.Set("server.address", addr)
	return ctx, s
}

// start begins a child of the span in ctx, if that span is sampled.
func start(ctx context.Context, name string, kind trace.SpanKind) (context.Context, Span) {
	parent := trace.SpanFromContext(ctx)
	parentContext := parent.SpanContext()
	if !parentContext.IsSampled() {
		return ctx, Span{}
	}
	if parentContext.IsRemote() { // the first span in this process is the server's side of a call
		kind = trace.SpanKindServer
	}
	ctx, span := parent.TracerProvider().Tracer(scope).Start(ctx, name, trace.WithSpanKind(kind))
	return ctx, Span{span}
}

// IsRecording reports whether a collector will get the span.
func (s Span) IsRecording() bool { return s.span != nil && s.span.IsRecording() }

// Rename replaces the name, which may be known only after the span has begun.
func (s Span) Rename(name string) {
	if s.span != nil {
		s.span.SetName(name)
	}
}

// Set adds an attribute, unless value is "".
func (s Span) Set(key, value string) {
	if s.span != nil && value != "" {
		s.span.SetAttributes(attribute.String(key, value))
	}
}

// SetInt adds an attribute.
func (s Span) SetInt(key string, value int) {
	if s.span != nil {
		s.span.SetAttributes(attribute.Int(key, value))
	}
}

// End ends the span. err is why this part of the request failed, or nil.
func (s Span) End(err error) {
	if s.span == nil {
		return
	}
	if err != nil {
		s.span.SetStatus(codes.Error, redact.Text(err.Error())) // om's errors quote keys, which may be links
	}
	s.span.End()
}

// Parent returns the span in ctx for another process, in the form of W3C's header traceparent. It is ""
// if nothing is recorded.
func Parent(ctx context.Context) string {
	if !trace.SpanFromContext(ctx).SpanContext().IsSampled() {
		return ""
	}
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return carrier[traceparent]
}

// WithParent returns a context that continues the trace of another process. parent is the result of Parent in that
// process. p records the spans that begin in the context; nil records none.
func WithParent(ctx context.Context, p trace.TracerProvider, parent string) context.Context {
	if p == nil {
		return ctx
	}
	extracted := propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{traceparent: parent})
	return trace.ContextWithSpan(ctx, remote{context: trace.SpanContextFromContext(extracted), provider: p})
}

// remote is a span of another process.
type remote struct {
	noop.Span
	context  trace.SpanContext
	provider trace.TracerProvider
}

// SpanContext implements trace.Span.
func (r remote) SpanContext() trace.SpanContext { return r.context }

// TracerProvider implements trace.Span.
func (r remote) TracerProvider() trace.TracerProvider { return r.provider }
