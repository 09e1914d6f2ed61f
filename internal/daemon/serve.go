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
// of the process in traces; open gets nil as traces if no collector is configured.
//
// A hanging server must not keep the process from exiting. So once ctx is done, open and Close each have a grace
// period, after which Serve stops waiting for them.
func Serve(ctx context.Context, name string, config *conf.Config, log zerolog.Logger,
	open func(ctx context.Context, traces trace.TracerProvider) (Service, error)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	trustedCAs, err := authorities.FromConf(config)
	if err != nil {
		return err
	}
	traces := export.Open(name, trustedCAs, log)
	defer traces.Close()

	gracePeriod := config.Duration("mini.stop.timeout")
	var server Service
	start := func() (err error) {
		server, err = open(ctx, traces.Provider())
		return err
	}
	if err := runWithGracePeriod(ctx, gracePeriod, start); err != nil {
		return ExplainQuota(err)
	}
	log.Info().Msg("started")

	failure := waitForStop(ctx, server)

	log.Info().Msg("stopping")
	cancel() // if the server has failed, ctx is still live, and the grace period would never begin
	if drainer, ok := server.(Drainer); ok {
		gracePeriod += drainer.DrainTimeout() // Close first lets running requests finish
	}
	return ExplainQuota(errors.Join(failure, runWithGracePeriod(ctx, gracePeriod, server.Close)))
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

// waitForStop returns nil when ctx is done, or the error if the service fails first.
func waitForStop(ctx context.Context, svc Service) error {
	var failed <-chan error // stays nil, and so blocks forever, if the service cannot fail
	if f, ok := svc.(Failer); ok {
		failed = f.Failed()
	}
	select {
	case <-ctx.Done():
		return nil
	case err := <-failed:
		return err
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
