package s3g_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/security/passwordkey"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/failcall"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// TestEveryFailedCall repeats each sample while one of its calls to om, a datanode, Vault or a target fails. The
// request must report a failure of the server, or else its response and the final state must be those of an undisturbed
// run. So it needs no model. The smaller form only refuses calls, and leaves out lost responses and outages.
func TestEveryFailedCall(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	t.Setenv(passwordkey.CheapInTests, "true")
	for _, scene := range slices.Concat(pairScenes(), failureScenes()) {
		if scene.hasLifecycle {
			continue // the other scenes have the same requests
		}
		t.Run(scene.name, func(t *testing.T) {
			t.Parallel()
			kinds := []failcall.Kind{failcall.Refused, failcall.Unanswered, failcall.Outage}
			if testenv.Quick() {
				kinds = kinds[:1]
			} else if scene.name == importScene().name {
				kinds = kinds[:2] // an import waits for the end of an outage
			}
			s := newStage(t, scene)
			for _, sample := range scene.samples {
				s.checkFailedCalls(sample, kinds)
			}
			s.checkFailedReads(kinds)
			t.Logf("%d plays", s.plays)
		})
	}
}

func (s *stage) checkFailedCalls(request sample, kinds []failcall.Kind) {
	s.begin()
	undisturbed := s.send(request, 2, nil)
	if undisturbed.Code >= 300 && s.mustSucceed {
		s.t.Errorf("%s: got the status %d, want a success: %s", request.do, undisturbed.Code, undisturbed.Body)
	}
	want := append([]string{textOf(undisturbed)}, s.finalState()...)
	s.clean()
	for fault := range s.calls.Faults(kinds...) {
		s.begin()
		if w, failed := s.sendWith(fault, request); !failed {
			got := append([]string{textOf(w)}, s.finalState()...)
			for i := range got {
				if got[i] != want[i] {
					s.t.Errorf("%s %s, when %v:\ngot  %s\nwant %s\nor a failure",
						request.name, request.do, fault, got[i], want[i])
					break
				}
			}
		}
		s.clean()
	}
}

// checkFailedReads is checkFailedCalls for the requests that observe the scene, which can share one state.
func (s *stage) checkFailedReads(kinds []failcall.Kind) {
	s.begin()
	for _, request := range append(s.observations(), s.reads...) {
		want := textOf(s.send(request, 0, nil))
		for fault := range s.calls.Faults(kinds...) {
			if w, failed := s.sendWith(fault, request); !failed && textOf(w) != want {
				s.t.Errorf("%s, when %v:\ngot  %.2000s\nwant %.2000s\nor a failure", request.do, fault, textOf(w), want)
			}
		}
	}
}

func (s *stage) begin() {
	s.plays++
	s.variables["$b"] = fmt.Sprintf("play%06d", s.plays)
	s.prepare(s.setup)
}

func (s *stage) clean() {
	for _, request := range s.cleanup {
		s.send(request, 0, nil)
	}
}

func (s *stage) observations() (requests []sample) {
	for _, url := range s.observe {
		requests = append(requests, sample{do: "GET " + url, header: []string{"X-Amz-Tagging-Directive", "ACCESS"}})
	}
	return requests
}

func (s *stage) finalState() (state []string) {
	for _, request := range s.observations() {
		state = append(state, request.do+": "+textOf(s.send(request, 0, nil)))
	}
	return state
}

// failureInBody matches how an operation on many items reports those that have failed.
var failureInBody = regexp.MustCompile(`<Code>(ServiceUnavailable|InternalError)<|"error":"\w`)

// sendWith sends a request to the second gateway, whose caches know nothing of the setup. It reports whether the client
// learns of a failure that the fault explains. A status such as 403 or 404 is no such report, but a wrong answer.
func (s *stage) sendWith(fault *failcall.Fault, request sample) (w *httptest.ResponseRecorder, failed bool) {
	defer func() {
		if reason := recover(); reason == http.ErrAbortHandler && fault.Happened() {
			failed = true // the connection breaks
		} else if reason != nil {
			panic(reason)
		}
	}()
	fault.During(func() { w = s.send(request, 2, nil) })
	isBadTarget := s.hasTargets && w.Code == http.StatusBadRequest // whatever has spoiled the test of a new target
	isReported := w.Code >= 500 || isBadTarget || failureInBody.Match(w.Body.Bytes())
	return w, fault.Happened() && isReported
}

// random matches the ids and secrets in the responses of IAM and the admin API, and the positions in om's log.
var random = regexp.MustCompile(
	`<(RequestId|\w*(User|Group|Role|Policy|AccessKey|Version)Id|SecretAccessKey)>[^<]{8,}|"@\d+`)

// textOf returns what a response says, without its accidental parts.
func textOf(w *httptest.ResponseRecorder) string {
	if w.Code >= 300 {
		return summaryOf(w)
	}
	content := w.Body.String()
	if files, err := api.Unzip(w.Body.Bytes()); err == nil {
		content = fmt.Sprintf("%s", files)
	} else if plain, err := api.Decrypt(pairPassword, w.Body.Bytes()); err == nil {
		content = string(plain)
	}
	return summaryOf(w) + " " + accidental.ReplaceAllString(random.ReplaceAllString(content, "_"), "_")
}

func vaultBehind(t *testing.T, calls *failcall.Calls, cfg sse.VaultConfig) *sse.Vault {
	cfg.Address = calls.Proxy(t, cfg.Address)
	vault, err := sse.NewVault(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return vault
}
