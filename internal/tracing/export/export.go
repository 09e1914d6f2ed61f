// Package export sends the traces of a process to a collector of OpenTelemetry. The settings are
// OpenTelemetry's environment variables.
package export

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/version"
)

// closeTimeout bounds how long Close tries to send the last spans.
const closeTimeout = 3 * time.Second

// Exporter sends spans in the background. nil is one that has no collector.
type Exporter struct{ provider *sdk.TracerProvider }

// Open returns the exporter that the environment configures, nil without OTEL_EXPORTER_OTLP_ENDPOINT.
// service is the name of the process in traces, unless OTEL_SERVICE_NAME specifies another one. Invalid
// variables are logged and switch traces off: they may be meant for other programs.
func Open(service string, trusted *x509.CertPool, log zerolog.Logger) *Exporter {
	c, err := newCollector(trusted, log)
	if err != nil {
		log.Warn().Err(err).Msg("no traces are sent")
		return nil
	}
	if c == nil { // no endpoint is configured
		return nil
	}
	ctx := context.Background()
	origin, err := resource.New(ctx, resource.WithHost(), resource.WithAttributes(
		attribute.String("service.name", service), attribute.String("service.version", version.Get().Version)),
		resource.WithFromEnv())
	if err != nil {
		log.Warn().Err(err).Msg("the attributes of traces are incomplete")
	}
	log.Info().Str("collector", c.url.Redacted()).Msg("sending traces")
	return &Exporter{sdk.NewTracerProvider(sdk.WithBatcher(otlptrace.NewUnstarted(c)), sdk.WithResource(origin))}
}

// Provider returns what records spans, nil without a collector.
func (e *Exporter) Provider() trace.TracerProvider {
	if e == nil {
		return nil
	}
	return e.provider
}

// Close sends the remaining spans, and gives up after closeTimeout. It does nothing on a nil Exporter.
func (e *Exporter) Close() {
	if e == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = e.provider.Shutdown(ctx) // the code that uploads the spans logs its own failures
}
