package export

import (
	"bytes"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"
)

// The log has the address of the collector, but not a password in it.
func TestLogHasNoPassword(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://user:secret@127.0.0.1:1")
	var log bytes.Buffer
	e := Open("test", nil, zerolog.New(&log))
	_, span := e.Provider().Tracer("test").Start(t.Context(), "span", trace.WithNewRoot())
	span.End()
	e.Close()
	switch text := log.String(); {
	case !strings.Contains(text, "127.0.0.1:1/v1/traces"):
		t.Errorf("the log lacks %q: %s", "127.0.0.1:1/v1/traces", text)
	case !strings.Contains(text, "traces are lost"):
		t.Errorf("the log lacks %q: %s", "traces are lost", text)
	case strings.Contains(text, "secret"):
		t.Errorf("the log must not contain %q: %s", "secret", text)
	}
}
