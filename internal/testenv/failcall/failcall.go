// Package failcall repeats an operation while each of its calls to other servers fails in turn:
//
//	for fault := range calls.Faults() {
//		prepare()
//		fault.During(operation)
//		check()
//	}
package failcall

import (
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Kind is a way in which a call fails.
type Kind string

// The kinds of faults.
const (
	Refused    Kind = "is refused"                      // the call has no effect
	Unanswered Kind = "loses its response"              // the call has its effect
	Outage     Kind = "and all later calls are refused" // so that no retry helps
)

// Calls counts the calls that pass through it, and fails those that the current fault names. The zero value fails none.
// It is safe for concurrent use.
type Calls struct {
	mu    sync.Mutex
	fault *Fault // nil outside of During
}

// Fault is the failure of one call of an operation.
type Fault struct {
	kind   Kind
	number int // of the call, from 1
	calls  *Calls

	// These need calls.mu.
	seen int    // calls so far
	hit  string // the name of the call that has failed first
}

// Faults yields a fault of each kind for the first call, the second call, and so on, until the operation makes no such
// call. So the last fault of each kind leaves the operation undisturbed. Without arguments, it uses all kinds.
func (c *Calls) Faults(kinds ...Kind) iter.Seq[*Fault] {
	if len(kinds) == 0 {
		kinds = []Kind{Refused, Unanswered, Outage}
	}
	return func(yield func(*Fault) bool) {
		for _, kind := range kinds {
			for number := 1; ; number++ {
				fault := &Fault{kind: kind, number: number, calls: c}
				if !yield(fault) {
					return
				}
				if !fault.Happened() {
					break
				}
			}
		}
	}
}

// During runs an operation with this fault.
func (f *Fault) During(operation func()) {
	f.calls.set(f)
	defer f.calls.set(nil)
	operation()
}

// Happened reports whether a call has failed.
func (f *Fault) Happened() bool {
	f.calls.mu.Lock()
	defer f.calls.mu.Unlock()
	return f.hit != ""
}

func (f *Fault) String() string {
	f.calls.mu.Lock()
	defer f.calls.mu.Unlock()
	if f.hit == "" {
		return "no call fails"
	}
	return fmt.Sprintf("call %d (%s) %s", f.number, f.hit, f.kind)
}

func (c *Calls) set(f *Fault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fault = f
}

// next counts a call, and returns how it fails, or "".
func (c *Calls) next(name string) Kind {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.fault
	if f == nil {
		return ""
	}
	f.seen++
	if f.seen == f.number {
		f.hit = name
		return f.kind
	}
	if f.seen > f.number && f.kind == Outage {
		return Outage
	}
	return ""
}

// Do makes a call, unless it is to be refused. A call that fails returns the zero value and ozerr.Unavailable.
func Do[T any](c *Calls, name string, call func() (T, error)) (T, error) {
	switch c.next(name) {
	case "":
		return call()
	case Unanswered:
		_, _ = call() // nobody learns the result
	}
	var none T
	return none, ozerr.New(ozerr.Unavailable, "the test fails this call")
}

// Proxy returns the URL of a proxy for the HTTP server at address. The proxy answers a refused call with 503. It breaks
// off a lost response in the middle of the body, or before the status if there is no body.
func (c *Calls) Proxy(t testing.TB, address string) string {
	t.Helper()
	to, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{MaxIdleConnsPerHost: 16}
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.Transport = transport
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch c.next(r.Method + " " + r.URL.RequestURI()) {
		case "":
			proxy.ServeHTTP(w, r)
		case Unanswered:
			response := httptest.NewRecorder()
			proxy.ServeHTTP(response, r)
			breakOff(w, response)
		default:
			_, _ = io.Copy(io.Discard, r.Body) // so that the client gets to read the status
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(func() {
		server.Close()
		transport.CloseIdleConnections()
	})
	return server.URL
}

// breakOff sends the first half of a response, and closes the connection.
func breakOff(w http.ResponseWriter, response *httptest.ResponseRecorder) {
	if body := response.Body.Bytes(); len(body) > 0 {
		maps.Copy(w.Header(), response.Header())
		w.WriteHeader(response.Code)
		_, _ = w.Write(body[:len(body)/2])
		_ = http.NewResponseController(w).Flush()
	}
	panic(http.ErrAbortHandler)
}
