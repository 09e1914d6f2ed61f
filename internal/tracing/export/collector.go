package export

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"
	spans "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/security/redact"
)

// collector sends spans over OTLP/HTTP. It implements otlptrace.Client. The one of OpenTelemetry
// brings gRPC along, which adds 5 MB to each program.
type collector struct {
	url     *url.URL
	headers http.Header
	client  *http.Client
	log     zerolog.Logger
	failing bool // the last spans could not be sent; only UploadTraces uses it, one call at a time
}

// newCollector reads the environment variables of OpenTelemetry for exporters. It returns nil if they
// configure none.
func newCollector(trusted *x509.CertPool, log zerolog.Logger) (*collector, error) {
	address, err := endpoint()
	if address == nil || err != nil {
		return nil, err
	}
	c := &collector{url: address, headers: http.Header{"Content-Type": {"application/x-protobuf"}},
		client: &http.Client{Timeout: 10 * time.Second, Transport: authorities.Transport(trusted)}, log: log}
	if text := otlpEnv("TIMEOUT"); text != "" {
		ms, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_TIMEOUT: %q is not a number of milliseconds", text)
		}
		c.client.Timeout = time.Duration(ms) * time.Millisecond
	}
	for pair := range strings.SplitSeq(otlpEnv("HEADERS"), ",") {
		if name, value, ok := strings.Cut(pair, "="); ok {
			if value, err = url.PathUnescape(strings.TrimSpace(value)); err != nil {
				return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_HEADERS: %w", err)
			}
			c.headers.Set(strings.TrimSpace(name), value)
		}
	}
	return c, nil
}

// otlpEnv returns the setting of exporters with that name: the one for traces, or else the one for
// all signals.
func otlpEnv(name string) string {
	return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name))
}

// endpoint returns the URL for traces, nil if there is none.
func endpoint() (*url.URL, error) {
	address := otlpEnv("ENDPOINT")
	disabled := strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") || os.Getenv("OTEL_TRACES_EXPORTER") == "none"
	if address == "" || disabled {
		return nil, nil
	}
	if p := otlpEnv("PROTOCOL"); p != "" && p != "http/protobuf" {
		return nil, fmt.Errorf(
			"OTEL_EXPORTER_OTLP_PROTOCOL: %q is not supported; use http/protobuf, usually on port 4318", p)
	}
	u, err := url.Parse(address)
	isHTTP := err == nil && slices.Contains([]string{"http", "https"}, u.Scheme)
	if !isHTTP || u.Host == "" {
		return nil, errors.New("OTEL_EXPORTER_OTLP_ENDPOINT is not a URL such as http://localhost:4318")
	}
	// OpenTelemetry defines the endpoint for all signals as a base URL, and the one for traces as a complete URL.
	if os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") == "" {
		u = u.JoinPath("v1", "traces")
	}
	return u, nil
}

// Start implements otlptrace.Client.
func (c *collector) Start(context.Context) error { return nil }

// Stop implements otlptrace.Client.
func (c *collector) Stop(context.Context) error {
	c.client.CloseIdleConnections()
	return nil
}

// UploadTraces implements otlptrace.Client. Spans that cannot be sent are lost. It logs when that begins
// and when it ends, and returns no error, because the SDK would print each one.
func (c *collector) UploadTraces(ctx context.Context, list []*spans.ResourceSpans) error {
	err := c.send(ctx, list)
	switch {
	case err != nil && !c.failing:
		c.log.Warn().Err(err).Msg("traces are lost: the collector does not accept them")
	case err == nil && c.failing:
		c.log.Info().Msg("the collector accepts traces again")
	}
	c.failing = err != nil
	return nil
}

func (c *collector) send(ctx context.Context, list []*spans.ResourceSpans) error {
	// TracesData is encoded like OTLP's export request, whose package would bring gRPC along.
	body, err := proto.Marshal(&spans.TracesData{ResourceSpans: list})
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url.String(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = c.headers.Clone()
	resp, err := c.client.Do(req)
	if err != nil {
		return redact.Error(err)
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 64<<10)) // so that the connection can be used again
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("%s: %s", c.url.Host, resp.Status)
	}
	return nil
}
