// Package audit delivers the records of the audit log to a file, to a webhook, or to both. Requests never wait for a
// webhook. A record that cannot be delivered goes to the ordinary log instead.
package audit

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Config holds the destinations. internal/conf/settings.go describes them.
type Config struct {
	File         string `conf:"mini.s3g.audit.file"`
	WebhookURL   string `conf:"mini.s3g.audit.webhook.url"`
	WebhookToken string `conf:"mini.s3g.audit.webhook.token"`

	Authorities *x509.CertPool // that may sign the certificate of the webhook; nil: the system's
}

// Discards reports whether nobody can read the records, because they go only to /dev/null.
func (c Config) Discards() bool { return c.File == os.DevNull && c.WebhookURL == "" }

const (
	maxQueued   = 10_000  // records that wait for the webhook
	maxBatch    = 1 << 20 // bytes after which a request to the webhook gets no further record
	attempts    = 3
	postTimeout = 5 * time.Second
)

// Sink is the io.Writer for records, which are lines of JSON. It is safe for concurrent use.
type Sink struct {
	cfg   Config
	log   zerolog.Logger
	file  *os.File    // nil: none
	queue chan []byte // nil without a webhook

	transport *http.Transport

	Deliveries problems.Deliveries
}

// Open returns the sink for cfg, nil if that has no destination. The caller runs Run, and then calls Close.
func Open(cfg Config, log zerolog.Logger) (s *Sink, err error) {
	if cfg.File == "" && cfg.WebhookURL == "" {
		return nil, nil
	}
	s = &Sink{cfg: cfg, log: log, transport: authorities.Transport(cfg.Authorities)}
	if cfg.WebhookURL != "" {
		u, err := url.Parse(cfg.WebhookURL)
		if err != nil || !slices.Contains([]string{"http", "https"}, u.Scheme) {
			return nil, errors.New("mini.s3g.audit.webhook.url must begin with http:// or https://")
		}
		s.queue = make(chan []byte, maxQueued)
	}
	if cfg.File != "" {
		if s.file, err = os.OpenFile(cfg.File, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err != nil {
			return nil, fmt.Errorf("mini.s3g.audit.file: %w", err)
		}
	}
	return s, nil
}

// Write delivers one record. It never fails.
func (s *Sink) Write(record []byte) (int, error) {
	if s.file != nil {
		if _, err := s.file.Write(record); err != nil {
			s.undelivered(record, err)
		}
	}
	if s.queue != nil {
		select {
		case s.queue <- bytes.Clone(record):
		default:
			s.undelivered(record, errors.New("too many records wait for the webhook"))
		}
	}
	return len(record), nil
}

func (s *Sink) undelivered(records []byte, why error) {
	for record := range bytes.Lines(records) {
		s.Deliveries.Dropped("the audit log", 1, why)
		s.log.Error().Err(why).RawJSON("record", bytes.TrimSpace(record)).Msg("an audit record was not delivered")
	}
}

// Run posts the records to the webhook until ctx ends.
func (s *Sink) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-s.queue:
			s.deliver(ctx, first)
		}
	}
}

// deliver posts a record to the webhook, in one batch with those that wait in the queue. Records that cannot be
// delivered go to the ordinary log.
func (s *Sink) deliver(ctx context.Context, record []byte) {
	batch := record
	for len(s.queue) > 0 && len(batch) < maxBatch {
		batch = append(batch, <-s.queue...)
	}
	// A shutdown lets the first attempt finish, and ends only the retries.
	err := s.post(context.WithoutCancel(ctx), batch)
	for n := 1; err != nil && n < attempts; n++ {
		if ctx.Err() != nil {
			break
		}
		ticks.Sleep(ctx, time.Duration(n)*time.Second)
		err = s.post(ctx, batch)
	}
	if err != nil {
		s.undelivered(batch, err)
	}
}

func (s *Sink) post(ctx context.Context, batch []byte) error {
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.cfg.WebhookURL, bytes.NewReader(batch))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-ndjson")
	if token := s.cfg.WebhookToken; strings.Contains(token, " ") { // it has its own scheme, as in "Basic …"
		r.Header.Set("Authorization", token)
	} else if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := s.transport.RoundTrip(r) // no redirects, and no errors that contain the URL
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the webhook answered %s", response.Status)
	}
	return nil
}

// Close posts the records that still wait, until ctx ends, and closes the file.
func (s *Sink) Close(ctx context.Context) error {
	for len(s.queue) > 0 {
		record := <-s.queue
		if ctx.Err() == nil {
			s.deliver(ctx, record)
		} else {
			s.undelivered(record, ctx.Err())
		}
	}
	s.transport.CloseIdleConnections()
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}
