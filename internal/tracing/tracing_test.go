package tracing

import (
	"context"
	"errors"
	"net/http"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
)

// A trace that begins at a client continues in another process.
func TestTraceCrossesProcesses(t *testing.T) {
	var recorded [2]*tracetest.SpanRecorder
	var providers [2]*sdk.TracerProvider
	for i := range providers {
		recorded[i] = tracetest.NewSpanRecorder()
		providers[i] = sdk.NewTracerProvider(sdk.WithSpanProcessor(recorded[i]))
	}
	client := "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	ctx, request := Begin(t.Context(), providers[0], http.Header{"Traceparent": {client}})
	call, span := StartCall(ctx, "om.Submit", "om:9862")
	there := WithParent(context.Background(), providers[1], Parent(call))
	_, part := Start(there, "om get_key")
	part.End(errors.New("no such key: a?X-Amz-Signature=00"))
	span.End(nil)
	request.Rename("GetObject")
	request.End(nil)

	here, other := recorded[0].Ended(), recorded[1].Ended()
	if len(here) != 2 {
		t.Fatalf("spans of this process: got %v, want 2", len(here))
	}
	if len(other) != 1 {
		t.Fatalf("spans of the other process: got %v, want 1", len(other))
	}
	if got := here[1].Parent().SpanID().String(); got != client[36:52] {
		t.Errorf("the request's parent: got %v, want %v", got, client[36:52])
	}
	if got := here[1].Name(); got != "GetObject" {
		t.Errorf("the request is named %s, want GetObject", got)
	}
	if got, want := here[0].Parent().SpanID(), here[1].SpanContext().SpanID(); got != want {
		t.Errorf("the call is below span %s, want the request's, %s", got, want)
	}
	if got, want := other[0].Parent().SpanID(), here[0].SpanContext().SpanID(); got != want {
		t.Errorf("the other process is below span %s, want the call's, %s", got, want)
	}
	if got := other[0].SpanContext().TraceID().String(); got != client[3:35] {
		t.Errorf("the trace of the other process: got %v, want %v", got, client[3:35])
	}
	if got, want := other[0].Status().Description, "no such key: a?…"; got != want {
		t.Errorf("the error of the span: got %q, want %q", got, want)
	}
	if got := other[0].SpanKind(); got != trace.SpanKindServer {
		t.Errorf("the other process has a span of the kind %s, want %s", got, trace.SpanKindServer)
	}
}

// Without a collector, or if the client does not want its request to be sampled, nothing is recorded.
func TestOff(t *testing.T) {
	recorded := tracetest.NewSpanRecorder()
	p := sdk.NewTracerProvider(sdk.WithSpanProcessor(recorded))
	unsampled, _ := Begin(t.Context(), p, http.Header{"Traceparent": {"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"}})
	off, _ := Begin(t.Context(), nil, nil)
	for _, ctx := range []context.Context{unsampled, off} {
		if n := testing.AllocsPerRun(100, func() {
			ctx, span := StartCall(ctx, "om.Submit", "om:9862")
			if got := Parent(ctx); got != "" {
				t.Errorf("the call carries the span %q, want none", got)
			}
			span.SetInt("bytes", 1)
			span.End(nil)
		}); n != 0 {
			t.Errorf("%v allocations", n)
		}
	}
	if n := len(recorded.Ended()); n != 0 {
		t.Errorf("%d spans", n)
	}
}

// BenchmarkOff measures what a call between servers costs without a collector.
func BenchmarkOff(b *testing.B) {
	ctx := b.Context()
	for range 10 { // as deep as in a request
		ctx = context.WithValue(ctx, new(int), 0)
	}
	b.ReportAllocs()
	for b.Loop() {
		ctx, span := StartCall(ctx, "om.Submit", "om:9862")
		_ = Parent(ctx)
		span.End(nil)
	}
}
