package s3g_test

import (
	"bytes"
	"errors"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client/clienttest"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/failcall"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
)

// rotatingVault is a Vault whose key k has versions. Each version is a simulated Vault of its own.
type rotatingVault struct {
	t        *testing.T
	mu       sync.Mutex
	versions []http.Handler // the newest first
}

// rotate adds a version, and returns the configuration of its Vault.
func (v *rotatingVault) rotate() sse.VaultConfig {
	cfg := ssetest.Vault(v.t, false, "k")
	v.mu.Lock()
	defer v.mu.Unlock()
	address := &url.URL{Scheme: "http", Host: strings.TrimPrefix(cfg.Address, "http://")}
	proxy := httputil.NewSingleHostReverseProxy(address)
	proxy.ErrorLog = log.New(io.Discard, "", 0) // a failed rewrap cancels its other calls
	v.versions = slices.Insert(v.versions, 0, http.Handler(proxy))
	return cfg
}

func (v *rotatingVault) deleteOldVersions() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.versions = v.versions[:1]
}

// ServeHTTP responds as the newest version that can do what the request asks for.
func (v *rotatingVault) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the versions refuse a short body
	v.mu.Lock()
	defer v.mu.Unlock()
	var response *httptest.ResponseRecorder
	for _, version := range v.versions {
		response = httptest.NewRecorder()
		r.Body = io.NopCloser(bytes.NewReader(body))
		version.ServeHTTP(response, r)
		if response.Code == http.StatusOK {
			break
		}
	}
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = w.Write(response.Body.Bytes())
}

// TestEveryFailedCallOfARewrap rotates a key in Vault, and rewraps the data keys while one call to om or Vault fails.
// All objects must stay readable. Unless the rewrap reports a failure, they no longer need the old version of the key.
func TestEveryFailedCallOfARewrap(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	var calls failcall.Calls
	oms, err := omclient.New([]string{ozonetest.Start(t).OMAddress()}, omclient.Options{})
	if err != nil {
		t.Fatal(err)
	}
	nodes := dnclient.NewPool(dnclient.Options{})
	store := clienttest.Behind(&calls, oms, nodes)
	t.Cleanup(func() { _ = errors.Join(store.Close(), nodes.Close(), oms.Close()) })

	vault := &rotatingVault{t: t}
	server := httptest.NewServer(vault)
	t.Cleanup(server.Close)
	access := vault.rotate()
	access.Address = server.URL
	cfg := s3g.DefaultConfig()
	cfg.KMS = vaultBehind(t, &calls, access)
	s3 := s3raw.New(serveStore(t, cfg, store, zerolog.Nop()))
	s3.MustPut(t, "/bucket", nil)
	paths := []string{"/bucket/a", "/bucket/b"}
	for _, path := range paths {
		putWithKMS(t, s3.Endpoint+path, "k")
	}
	rewrap := func() (failure string) {
		step := store.RewrapStep(t.Context(), &ompb.DataKeyPosition{}, cfg.Rewrapper())
		if step.Error == "" && step.Next != nil {
			return "the time of the step is up"
		}
		return step.Error + step.Skipped
	}

	for fault := range calls.Faults() {
		vault.rotate()
		var failure string
		fault.During(func() { failure = rewrap() })
		if failure != "" {
			testenv.EventuallyWithin(t, time.Minute, "a rewrap succeeds after "+fault.String(), func() (any, bool) {
				failure := rewrap()
				return failure, failure == ""
			})
		}
		vault.deleteOldVersions()
		for _, path := range paths {
			if got := s3.Do(t.Context(), "GET", path, nil); string(got.Body) != "secret" {
				t.Fatalf("when %v, with the failure %q: got %v %s, want the content", fault, failure, got, got.Body)
			}
		}
	}
}
