package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// fake is a service that signals when it is closed.
type fake struct {
	failed chan error
	closed chan struct{}
	hang   chan struct{} // if not nil, Close waits until it is closed
	err    error
}

func newFake() *fake { return &fake{failed: make(chan error, 1), closed: make(chan struct{})} }

func (f *fake) Failed() <-chan error { return f.failed }
func (f *fake) Close() error {
	close(f.closed)
	if f.hang != nil {
		<-f.hang
	}
	return f.err
}

// buffer is a bytes.Buffer that is safe for concurrent use.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// program returns a Program that opens f and passes its configuration to opened.
func program(f *fake, opened func(*conf.Config)) Program {
	return Program{
		Name: "om", About: "metadata", HTTPKey: "ozone.om.http-address",
		Open: func(_ context.Context, c *conf.Config, _ trace.TracerProvider, _ zerolog.Logger) (Service, error) {
			opened(c)
			return f, nil
		},
	}
}

func TestRunsUntilToldToStop(t *testing.T) {
	f := newFake()
	ctx, cancel := context.WithCancel(t.Context())
	var log buffer
	p := program(f, func(c *conf.Config) {
		if got := c.Size("ozone.scm.block.size"); got != 1<<20 {
			t.Errorf("block size %d", got)
		}
		cancel()
	})
	code := p.Run(ctx, []string{"-D", "ozone.scm.block.size=1MB", "-D", "no.such=1"}, nil, io.Discard, &log)
	if code != ExitOK {
		t.Errorf("code %d", code)
	}
	<-f.closed
	for _, want := range []string{"no.such is ignored", `"message":"stopped"`, `"program":"om"`, `"time":"2`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("%s is not in the log:\n%s", want, log.String())
		}
	}
}

func TestUnknownKeyOfOurOwnPreventsTheStart(t *testing.T) {
	var log buffer
	p := program(newFake(), func(*conf.Config) { t.Fatal("the server was opened") })
	if code := p.Run(t.Context(), []string{"-D", "mini.no.such=1"}, nil, io.Discard, &log); code != ExitFailure {
		t.Errorf("got the exit code %d, want %d\n%s", code, ExitFailure, log.String())
	}
}

func TestFailuresEndIt(t *testing.T) {
	t.Run("while running", func(t *testing.T) {
		f := newFake()
		f.failed <- errors.New("fsync: broken")
		var log buffer
		if code := program(f, func(*conf.Config) {}).Run(t.Context(), nil, nil, io.Discard, &log); code != ExitFailure {
			t.Errorf("code %d", code)
		}
		<-f.closed
		if !strings.Contains(log.String(), "fsync: broken") {
			t.Error(log.String())
		}
	})
	t.Run("at start", func(t *testing.T) {
		p := Program{Name: "om", Open: func(context.Context, *conf.Config, trace.TracerProvider, zerolog.Logger) (Service, error) {
			return nil, errors.New("port taken")
		}}
		if code := p.Run(t.Context(), nil, nil, io.Discard, io.Discard); code != ExitFailure {
			t.Errorf("code %d", code)
		}
	})
	t.Run("at stop", func(t *testing.T) {
		f := newFake()
		f.err = errors.New("cannot close")
		ctx, cancel := context.WithCancel(t.Context())
		if code := program(f, func(*conf.Config) { cancel() }).Run(ctx, nil, nil, io.Discard, io.Discard); code != ExitFailure {
			t.Errorf("code %d", code)
		}
	})
	t.Run("stopped while a start hangs", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		hang := make(chan struct{})
		defer close(hang)
		p := Program{Name: "om", Open: func(context.Context, *conf.Config, trace.TracerProvider, zerolog.Logger) (Service, error) {
			cancel()
			<-hang
			return nil, errors.New("too late")
		}}
		if code := p.Run(ctx, []string{"-D", "mini.stop.timeout=1ms"}, nil, io.Discard, io.Discard); code != ExitFailure {
			t.Errorf("code %d", code)
		}
	})
	t.Run("stop takes too long", func(t *testing.T) {
		f := newFake()
		f.hang = make(chan struct{})
		defer close(f.hang)
		ctx, cancel := context.WithCancel(t.Context())
		var log buffer
		if code := program(f, func(*conf.Config) { cancel() }).Run(ctx, []string{"-D", "mini.stop.timeout=1ms"}, nil, io.Discard, &log); code != ExitFailure {
			t.Errorf("code %d", code)
		}
		if !strings.Contains(log.String(), "did not stop within 1ms") {
			t.Error(log.String())
		}
	})
}

type draining struct{ Service }

func (draining) DrainTimeout() time.Duration { return 2 * time.Millisecond }

func TestDrainingExtendsTheStopTimeout(t *testing.T) {
	f := newFake()
	f.hang = make(chan struct{})
	defer close(f.hang)
	ctx, cancel := context.WithCancel(t.Context())
	open := func(context.Context, *conf.Config, trace.TracerProvider, zerolog.Logger) (Service, error) {
		cancel()
		return draining{f}, nil
	}
	var log buffer
	p := Program{Name: "s3g", Open: open}
	p.Run(ctx, []string{"-D", "mini.stop.timeout=500ms"}, nil, io.Discard, &log)
	if !strings.Contains(log.String(), "did not stop within 502ms") {
		t.Error(log.String())
	}
}

func TestCommandLine(t *testing.T) {
	site := filepath.Join(t.TempDir(), conf.SiteFile)
	if err := os.WriteFile(site, []byte("<configuration><property>"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		args   string
		code   int
		out    string
		errout string
	}{
		{"--version", ExitOK, "om ", ""},
		{"--help", ExitOK, "healthcheck", ""},
		{"--nonsense", ExitUsage, "", "nonsense"},
		{"start", ExitUsage, "", `unexpected argument "start"`},
		{"-D nothing", ExitUsage, "", "want key=value"},
		{"--log-level loud", ExitUsage, "", "loud"},
		{"-D ozone.scm.block.size=x", ExitFailure, "", "ozone.scm.block.size"},
		{"--conf " + site, ExitFailure, "", site},
		{"healthcheck -D ozone.om.http-address=127.0.0.1:1", exitUnhealthy, "", "refused"},
		{"healthcheck -D ozone.om.http-address=", exitUnhealthy, "", "no health page"},
	} {
		t.Run(tc.args, func(t *testing.T) {
			var out, errout buffer
			p := program(newFake(), func(*conf.Config) { t.Error("the server was opened, want the program to exit before that") })
			if code := p.Run(t.Context(), strings.Fields(tc.args), nil, &out, &errout); code != tc.code {
				t.Errorf("code %d", code)
			}
			if !strings.Contains(out.String(), tc.out) {
				t.Errorf("stdout: got %q, want %q in it", out.String(), tc.out)
			}
			if !strings.Contains(errout.String(), tc.errout) {
				t.Errorf("stderr: got %q, want %q in it", errout.String(), tc.errout)
			}
		})
	}
}

// TestOtherOwner: an error about missing permissions says to whom the file belongs.
func TestOtherOwner(t *testing.T) {
	file := filepath.Join(t.TempDir(), "admin.key")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f := newFake()
	p := program(f, func(*conf.Config) { f.failed <- &fs.PathError{Op: "open", Path: file, Err: fs.ErrPermission} })
	var log buffer
	p.Run(t.Context(), nil, nil, io.Discard, &log)
	if want := fmt.Sprintf("%s: permission denied: %[1]s has mode 0600 and belongs to user %d", file, os.Geteuid()); !strings.Contains(log.String(), want) {
		t.Errorf("%q is not in %s", want, log.String())
	}
}
