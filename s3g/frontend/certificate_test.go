package frontend

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv/certs"
)

// The approaching expiry of a certificate is logged once, and so is the expiry.
func TestCertificateExpiryIsLoggedOnce(t *testing.T) {
	var out bytes.Buffer
	certFile, keyFile := certs.Write(t, t.TempDir(), 1) // for an hour
	c, err := newCertificate(certFile, keyFile, zerolog.New(&out))
	if err != nil {
		t.Fatal(err)
	}
	issued := time.Now()
	for _, step := range []struct {
		at   time.Duration
		want string
	}{{-30 * 24 * time.Hour, ""}, {-time.Hour, "about to expire"}, {2 * time.Hour, "has expired"}} {
		out.Reset()
		c.now = func() time.Time { return issued.Add(step.at) }
		for range 3 {
			c.checkExpiry()
		}
		if got := out.String(); strings.Count(got, "\n") != min(len(step.want), 1) {
			t.Errorf("%v from the start: log = %q, want %d lines", step.at, got, min(len(step.want), 1))
		} else if !strings.Contains(got, step.want) {
			t.Errorf("%v from the start: log = %q, want it to contain %q", step.at, got, step.want)
		}
	}
}

// A new certificate is in use a second later. An invalid one is not, but the next valid one is.
func TestCertificateReload(t *testing.T) {
	dir := t.TempDir()
	certFile, keyFile := certs.Write(t, dir, 1)
	c, err := newCertificate(certFile, keyFile, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	c.now = func() time.Time { return now }
	serial := func() int64 { return c.get().Leaf.SerialNumber.Int64() }
	check := func(when string, want int64) {
		t.Helper()
		if got := serial(); got != want {
			t.Errorf("%s: serial number %d, want %d", when, got, want)
		}
	}
	change := func(serial int64) {
		certs.Write(t, dir, serial)
		for _, name := range []string{certFile, keyFile} { // two writes in one tick of the file system's clock
			if err := os.Chtimes(name, now, now.Add(time.Duration(serial)*time.Second)); err != nil {
				t.Fatal(err)
			}
		}
	}
	change(2)
	check("at once", 1)
	now = now.Add(checkInterval)
	check("a second later", 2)
	if err := os.WriteFile(keyFile, []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	now = now.Add(checkInterval)
	check("broken", 2)
	if err := os.Remove(certFile); err != nil {
		t.Fatal(err)
	}
	now = now.Add(checkInterval)
	check("gone", 2)
	change(3)
	now = now.Add(checkInterval)
	check("whole again", 3)
}
