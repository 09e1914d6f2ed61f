package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
)

func TestReport(t *testing.T) {
	cause := errors.New("disk on\nfire")
	tests := map[string]struct {
		err    error
		code   int
		stderr string
	}{
		"none":        {nil, 0, ""},
		"ours":        {ozerr.New(ozerr.KeyNotFound, "key k"), 255, "KEY_NOT_FOUND key k\n"},
		"wrapped":     {fmt.Errorf("while reading: %w", ozerr.New(ozerr.KeyNotFound, "key k")), 255, "KEY_NOT_FOUND while reading: key k\n"},
		"with cause":  {ozerr.Wrap(ozerr.DiskFailed, cause, "write x"), 255, "IO_EXCEPTION write x: disk on fire\n"},
		"no key":      {ozerr.New(ozerr.AdminKeyRefused, "x"), 255, "ADMIN_KEY_REFUSED x; if another user of this machine runs the store, use sudo\n"},
		"foreign":     {cause, 255, "INTERNAL_ERROR disk on fire\n"},
		"interrupted": {context.Canceled, 255, "CANCELED context canceled\n"},
		"late":        {fmt.Errorf("x: %w", context.DeadlineExceeded), 255, "TIMEOUT x: context deadline exceeded\n"},
		"no file":     {&fs.PathError{Op: "open", Path: "x", Err: fs.ErrNotExist}, 255, "FILE_NOT_FOUND open x: file does not exist\n"},
		"no right":    {&fs.PathError{Op: "open", Path: "x", Err: fs.ErrPermission}, 255, "IO_EXCEPTION open x: permission denied\n"},
		"usage":       {Usagef("bad %s", "flag"), 2, "bad flag\nUsage: x\nRun 'x --help' for more.\n"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			var stderr bytes.Buffer
			cmd := &cobra.Command{Use: "x", Run: func(*cobra.Command, []string) {}}
			code := Report(&stderr, cmd, test.err, false)
			if code != test.code {
				t.Errorf("exit code: got %v, want %v", code, test.code)
			}
			if stderr.String() != test.stderr {
				t.Errorf("stderr: got %q, want %q", stderr.String(), test.stderr)
			}
		})
	}
}

func TestVerboseShowsCauses(t *testing.T) {
	var stderr bytes.Buffer
	err := ozerr.Wrap(ozerr.Unavailable, fmt.Errorf("dial: %w", errors.New("refused")), "asking om")
	Report(&stderr, &cobra.Command{}, err, true)
	want := "UNAVAILABLE asking om: dial: refused\n  caused by: dial: refused\n  caused by: refused\n"
	if stderr.String() != want {
		t.Errorf("got %q; want %q", stderr.String(), want)
	}
}

// TestProbeIsBounded checks that the wait ends with the context, and that the error names all oms.
func TestProbeIsBounded(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, err := probe(ctx, new(rpc.TCP), []string{"127.0.0.1:1", "127.0.0.1:2"})
	if !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("probe: got error %v, want %v", err, ozerr.Unavailable)
	} else if !strings.Contains(err.Error(), "127.0.0.1:1, 127.0.0.1:2") {
		t.Errorf("probe: got error %q, want it to contain %q", err, "127.0.0.1:1, 127.0.0.1:2")
	}
}

func TestOMAddresses(t *testing.T) {
	tests := []struct {
		om, host, define, want string
	}{
		{"", "", "", "127.0.0.1:9862"},
		{"", "", "ozone.om.address=om1", "om1:9862"},
		{"", "", "ozone.om.address=[::]:77", "127.0.0.1:77"},
		{"", "om2", "", "om2:9862"},
		{"", "om2:5", "", "om2:5"},
		{"", "om2", "ozone.om.address=om1:77", "om2:77"},
		{"", "[::1]", "", "[::1]:9862"},
		{"om3", "om2:5", "", "om3:9862"},
		{"om3:6", "", "", "om3:6"},
	}
	for _, test := range tests {
		s := &Session{Err: &bytes.Buffer{}, om: test.om}
		if test.define != "" {
			s.defines = []string{test.define}
		}
		c, err := s.Config()
		if err != nil {
			t.Fatal(err)
		}
		got, err := s.omAddresses(c, test.host)
		if err != nil {
			t.Fatalf("%+v: %v", test, err)
		}
		if len(got) != 1 {
			t.Errorf("%+v: addresses: got %v, want only %v", test, got, test.want)
		} else if got[0] != test.want {
			t.Errorf("%+v: address: got %v, want %v", test, got[0], test.want)
		}
	}
}
