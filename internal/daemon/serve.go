package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/tracing/export"
)

// Service is a running server.
type Service interface {
	// Close stops the server and waits for all its goroutines.
	Close() error
}

// Failer is a Service that can fail while it runs, for example because its log cannot be
// synced. An error from Failed ends the process.
type Failer interface {
	Failed() <-chan error
}

// Drainer is a Service whose Close first waits for its clients, which does not count against mini.stop.timeout.
type Drainer interface {
	DrainTimeout() time.Duration
}

// Serve starts a server with open, runs it until ctx is done or the server fails, and then closes it. name is the name
// of the process in traces; open gets nil as traces if no collector is configured. Once ctx is done, Serve waits at
// most mini.stop.timeout for open, and as long again for Close, plus the server's time to drain requests.
func Serve(ctx context.Context, name string, c *conf.Config, log zerolog.Logger,
	open func(ctx context.Context, traces trace.TracerProvider) (Service, error)) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	trusted, err := authorities.FromConf(c)
	if err != nil {
		return err
	}
	traces := export.Open(name, trusted, log)
	defer traces.Close()
	limit := c.Duration("mini.stop.timeout")
	var svc Service
	start := func() (err error) {
		svc, err = open(ctx, traces.Provider())
		return err
	}
	if err := runWithGracePeriod(ctx, limit, start); err != nil {
		return err
	}
	log.Info().Msg("started")
	failure := wait(ctx, svc, c.Bool("ozone.security.enabled"), log)
	log.Info().Msg("stopping")
	stop() // the grace period of Close begins when ctx is done, which a failure of the server does not cause
	if d, ok := svc.(Drainer); ok {
		limit += d.DrainTimeout()
	}
	return errors.Join(failure, runWithGracePeriod(ctx, limit, svc.Close))
}

// runWithGracePeriod runs f, which starts or closes a server, and returns its error. Once ctx is done, f has the time
// limit to return, and is then abandoned. Otherwise a server with a full disk would retry its writes forever.
// Abandoning f loses no acknowledged data, because that is in the write-ahead log.
func runWithGracePeriod(ctx context.Context, limit time.Duration, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		return fmt.Errorf("did not stop within %s", limit)
	}
}

// wait returns nil when ctx is done, or the error if the service fails. In open mode it logs a
// warning at the start and every hour.
func wait(ctx context.Context, svc Service, secure bool, log zerolog.Logger) error {
	var failed <-chan error // stays nil, and so blocks forever, if the service cannot fail
	if f, ok := svc.(Failer); ok {
		failed = f.Failed()
	}
	hourly := time.Tick(time.Hour)
	for {
		if !secure {
			log.Warn().Str("mode", "open").Msg("OPEN MODE: authentication is off; " +
				"anyone who can connect to the ports can read and delete everything (ozone.security.enabled=false)")
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return err
		case <-hourly:
		}
	}
}

// Closers are functions that close the parts of a server, in the order in which the parts were opened.
type Closers []func() error

// Close closes the parts, the last one first.
func (c Closers) Close() error {
	var errs []error
	for _, closePart := range slices.Backward(c) {
		errs = append(errs, closePart())
	}
	return errors.Join(errs...)
}
