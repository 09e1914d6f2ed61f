package sim

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// ledger sends S3 requests, and keeps the facts that their responses have established for good. It is safe for
// concurrent use.
type ledger struct {
	t     *testing.T
	http  *http.Client
	store *client.Client // for what S3 has no request for

	mu    sync.Mutex
	facts []fact
}

// fact is what a GET of a path must return, now and at any later time.
type fact struct{ path, content string }

// absent is the content of a fact about a key or a version that does not exist.
const absent = "nothing"

// summary stands for the bytes of an object in a fact.
func summary(body []byte) string {
	return fmt.Sprintf("%d bytes with the checksum %08x", len(body), crc32.ChecksumIEEE(body))
}

// response has the status 0 if no complete response has arrived.
type response struct {
	status int
	header http.Header
	body   []byte
}

func (r response) ok() bool { return r.status/100 == 2 }

// failed reports whether a fault explains the response. A change may then take effect at any later time, or never.
func (r response) failed() bool {
	return r.status == 0 || r.status == http.StatusServiceUnavailable || r.status == http.StatusInsufficientStorage
}

// send sends a request to any gateway. The headers are pairs of a name and a value.
func (l *ledger) send(method, path string, body io.Reader, size int, headers ...string) response {
	s3 := s3raw.Client{Endpoint: "http://" + gateways[rand.IntN(len(gateways))] + ":9878", HTTP: l.http}
	r := s3raw.Read(s3.Open(context.Background(), method, path, body, int64(size), headers...))
	if r.Err != nil {
		return response{}
	}
	return response{r.Status, r.Header, r.Body}
}

// change sends a request that the store has no reason to refuse.
func (l *ledger) change(method, path string, body []byte, headers ...string) response {
	r := l.send(method, path, bytes.NewReader(body), len(body), headers...)
	if !r.ok() && !r.failed() {
		l.t.Errorf("VIOLATION: %s %s %q is answered with %d %.300s", method, path, headers, r.status, r.body)
	}
	return r
}

// check compares a fact with the store. It returns false if a fault has prevented that.
func (l *ledger) check(f fact) bool {
	r := l.send("GET", f.path, nil, 0)
	got := fmt.Sprintf("%d %.300s", r.status, r.body)
	switch {
	case r.failed():
		return false
	case r.status == http.StatusOK:
		got = summary(r.body)
	case r.status == http.StatusNotFound:
		got = absent
	}
	if got != f.content {
		l.t.Errorf("VIOLATION: GET %s returns %s instead of %s", f.path, got, f.content)
	}
	return true
}

// establish checks a new fact and keeps it. Nobody may change its path afterwards.
func (l *ledger) establish(path, content string) {
	l.check(fact{path, content})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.facts = append(l.facts, fact{path, content})
}

// established returns the facts so far.
func (l *ledger) established() []fact {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.facts
}

// audit checks all facts in a cluster without faults, and returns their number.
func (l *ledger) audit() int {
	facts := l.established()
	for _, f := range facts {
		answered := l.check(f)
		if !answered && !l.check(f) { // the first request may meet a connection that a fault has broken
			l.t.Errorf("VIOLATION: %s cannot be read, and should be %s", f.path, f.content)
		}
		if l.t.Failed() {
			break
		}
	}
	return len(facts)
}
