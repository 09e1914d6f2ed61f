package harness

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
)

// ReadyTimeout is how long a process may take until it is ready. It is generous, because the
// machine may be busy with other tests.
const ReadyTimeout = 60 * time.Second

// WaitReady waits until the process is ready.
func (p *Process) WaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ReadyTimeout)
	defer cancel()
	return p.waitReady(ctx)
}

func (p *Process) waitReady(ctx context.Context) error {
	retry := time.NewTicker(20 * time.Millisecond) // another process can only be polled
	defer retry.Stop()
	for {
		err := p.Probe(ctx)
		if err == nil {
			return nil
		}
		select {
		case end := <-p.done:
			p.done <- end
			return fmt.Errorf("it ended: %v", end)
		case <-ctx.Done():
			return err
		case <-retry.C:
		}
	}
}

// Probe returns nil if the process is ready.
func (p *Process) Probe(ctx context.Context) error {
	if p.HTTP != "" {
		return daemon.Probe(ctx, p.HTTP)
	}
	if !strings.Contains(p.Log(), p.ReadyText) {
		return fmt.Errorf("it has not printed %q", p.ReadyText)
	}
	return nil
}

// MustStart starts the process, and ends the test unless the process becomes ready.
func (p *Process) MustStart(t *testing.T) {
	t.Helper()
	check(t, p.Start())
	if err := p.WaitReady(t.Context()); err != nil {
		t.Fatalf("%s: %v\n%s", p.Name, err, p.Tail(2<<10))
	}
}

// WaitMain waits until a running process has logged its first line, has ended, or should have been ready. Until then,
// the program may still be loading, and SIGTERM would kill it.
func (p *Process) WaitMain() {
	for began := time.Now(); p.Running() && p.logSize() == p.earlierLog && time.Since(began) < ReadyTimeout; {
		if _, ended := p.Ended(); ended {
			return
		}
		time.Sleep(time.Millisecond) // another process can only be polled
	}
}
