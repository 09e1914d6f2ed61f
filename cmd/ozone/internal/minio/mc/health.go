package mc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	healthTimeout = 10 * time.Second // for one request to a store
	startTimeout  = 2 * time.Minute  // for the start of a store
	startInterval = 250 * time.Millisecond
)

var errNotReady = errors.New("the store is not ready")

// checkHealth requests /minio/health/<check> from the store that alias names, and returns the response time.
func (s *session) checkHealth(ctx context.Context, alias, check string) (time.Duration, error) {
	t, err := s.target(alias)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet,
		t.EndpointURL().JoinPath("minio", "health", check).String(), nil)
	if err != nil {
		return 0, err
	}
	client, err := s.httpClient()
	if err != nil {
		return 0, err
	}
	start := time.Now()
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	_ = resp.Body.Close()
	switch {
	case resp.StatusCode >= http.StatusInternalServerError:
		return 0, fmt.Errorf("%w: %s", errNotReady, resp.Status)
	case resp.StatusCode != http.StatusOK:
		return 0, fmt.Errorf("the health check failed: %s", resp.Status)
	}
	return time.Since(start), nil
}

// awaitHealthy repeats a health check while the store may still be starting, for startTimeout at most.
func (s *session) awaitHealthy(ctx context.Context, path, check string) error {
	waiting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		_, err := s.checkHealth(ctx, path, check)
		if !starting(err) || !ticks.Sleep(waiting, startInterval) {
			return err
		}
	}
}

// starting reports whether err can come from a store that has not started yet. The proxy of a container's port
// closes connections until then.
func starting(err error) bool {
	_, network := errors.AsType[*net.OpError](err)
	noConnection := network || errors.Is(err, io.EOF)
	notServing := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errNotReady)
	return noConnection || notServing
}

// httpClient returns a client for single requests.
func (s *session) httpClient() (*http.Client, error) {
	config, err := s.tlsConfig()
	if err != nil {
		return nil, err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DisableKeepAlives = true
	transport.TLSClientConfig = config
	return &http.Client{Transport: transport}, nil
}

func (s *session) newReadyCommand() *cobra.Command {
	var read bool
	cmd := command("ready ALIAS", "Wait until a store can serve requests, for two minutes at most",
		func(ctx context.Context, args []string) error {
			check := "cluster"
			if read {
				check = "cluster/read"
			}
			if err := s.awaitHealthy(ctx, args[0], check); err != nil {
				return err
			}
			return s.print(document{"healthy": true}, "The cluster '%s' is ready\n", args[0])
		})
	cmd.Flags().BoolVar(&read, "cluster-read", false, "check only that it can be read")
	return cmd
}

func (s *session) newPingCommand() *cobra.Command {
	var count int
	var untilAlive bool
	cmd := command("ping ALIAS", "Measure the response time of a store, once a second",
		func(ctx context.Context, args []string) error { return s.ping(ctx, args[0], count, untilAlive) })
	cmd.Flags().IntVarP(&count, "count", "c", 0, "`number` of requests (default: until it is stopped)")
	cmd.Flags().BoolVarP(&untilAlive, "exit", "x", false, "stop after the first response")
	return cmd
}

// ping sends count health checks to a store, one per second, and returns the result of the last check. A count of 0
// means no limit. With untilAlive, it stops at the first success.
func (s *session) ping(ctx context.Context, alias string, count int, untilAlive bool) error {
	everySecond := time.Tick(time.Second)
	for attempt := 1; ; attempt++ {
		err := s.pingOnce(ctx, alias, attempt)
		if attempt == count {
			return err
		}
		if err != nil { // show the failure as best we can, and keep trying
			fields := document{"status": "error", "counter": attempt, "error": err.Error()}
			_ = s.print(fields, "%d: %s %v\n", attempt, alias, err)
		} else if untilAlive {
			return nil
		}

		select {
		case <-everySecond:
		case <-ctx.Done():
			return errors.New("stopped")
		}
	}
}

// pingOnce checks that a store is alive, and prints its response time.
func (s *session) pingOnce(ctx context.Context, alias string, attempt int) error {
	took, err := s.checkHealth(ctx, alias, "live")
	if err != nil {
		return err
	}
	fields := document{"counter": attempt, "alias": alias, "time": took}
	return s.print(fields, "%d: %s time=%s\n", attempt, alias, took.Round(10*time.Microsecond))
}
