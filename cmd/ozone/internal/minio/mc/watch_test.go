package mc

import (
	"bufio"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// background runs a command until the returned function stops it, and returns the lines that it prints.
func (c client) background(command string) (lines *bufio.Scanner, stop func()) {
	ctx, cancel := context.WithCancel(c.Context())
	r, w := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		Main(ctx, strings.Fields(command), strings.NewReader(""), w, w,
			func(name string) string { return c.vars[name] })
		_ = w.Close()
	}()
	return bufio.NewScanner(r), func() {
		cancel()
		_ = r.Close()
		<-ended
	}
}

func TestWatch(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	lines, stop := c.background("watch my/bucket/in/")
	defer stop()
	// The client does not report when the store listens, so the object is written until its event arrives.
	done, written := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(written)
		for {
			select {
			case <-done:
				return
			default:
				c.run("text", "pipe my/bucket/in/key")
			}
		}
	}()
	if !lines.Scan() {
		t.Error("the output has ended, want an event")
	} else if !strings.HasSuffix(lines.Text(), " my/bucket/in/key") {
		t.Errorf("event: got %q, want it to end with %q", lines.Text(), " my/bucket/in/key")
	}
	close(done)
	<-written
}

func TestTrace(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t, rootOptions()...).Endpoint(), "http://",
		"http://minioadmin:secret-password@", 1)
	c.vars["MC_HOST_other"] = strings.Replace(c.vars["MC_HOST_my"], "minioadmin", "other", 1)
	c.fails("admin trace other", "InvalidAccessKeyId")
	lines, stop := c.background("admin trace --verbose --errors --path none* my")
	defer stop()
	done, sent := make(chan struct{}), make(chan struct{})
	go func() { // until the first one is traced
		defer close(sent)
		for {
			select {
			case <-done:
				return
			default:
				c.run("", "ls my/none")
				c.run("", "ls my")
			}
		}
	}()
	if !lines.Scan() {
		t.Errorf("the trace has ended without a line: %v", lines.Err())
	}
	for _, want := range []string{"[404 Not Found] s3.", "/none/?"} {
		if !strings.Contains(lines.Text(), want) {
			t.Errorf("got the line %q, want it to contain %q", lines.Text(), want)
		}
	}
	authorization := ""
	for lines.Scan() && lines.Text() != "" {
		if value, ok := strings.CutPrefix(lines.Text(), "> Authorization: "); ok {
			authorization = value
		}
	}
	if authorization != "-" {
		t.Errorf("the signature is shown: %q", authorization)
	}
	close(done)
	<-sent
}

func TestMirrorWatch(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	dir := t.TempDir()
	lines, stop := c.background("mirror --watch --overwrite " + dir + " my/bucket")
	defer stop()
	for _, name := range []string{"first", "second"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o666); err != nil {
			t.Fatal(err)
		}
		if !lines.Scan() {
			t.Fatalf("the output has ended, want a line about %v", name)
		}
		if !strings.HasSuffix(lines.Text(), "-> `my/bucket/"+name+"`") {
			t.Fatalf("output: got %q, want it to end with %q", lines.Text(), "-> `my/bucket/"+name+"`")
		}
	}
}
