package backup

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// slowLink delays some requests by ten minutes.
type slowLink struct {
	http.RoundTripper
	isSlow  func(*http.Request) bool
	delayed atomic.Int64
}

func (l *slowLink) RoundTrip(r *http.Request) (*http.Response, error) {
	if l.isSlow(r) {
		l.delayed.Add(1)
		time.Sleep(10 * time.Minute)
	}
	return l.RoundTripper.RoundTrip(r)
}

// slowDown replaces the Writer by one behind a slowLink.
func (f *fixture) slowDown(method, folder string, retention bool) *slowLink {
	link := &slowLink{RoundTripper: f, isSlow: func(r *http.Request) bool {
		return r.Method == method && strings.Contains(r.URL.Path, folder) && r.URL.Query().Has("retention") == retention
	}}
	f.cfg.Transport = link
	var err error
	f.repo, err = backend.Open(f.t.Context(), f.cfg.BackendOptions(f.cfg.From), false)
	must(f.t, err)
	f.restart()
	return link
}

// stepInTime changes the store, and fails unless the service makes a point within a minute.
func (f *fixture) stepInTime(s *Service) error {
	f.t.Helper()
	synctest.Wait() // a check may be reading the index
	f.index++
	began := time.Now()
	err := s.step(f.t.Context(), f.t.Context())
	took := time.Since(began)
	if took > time.Minute {
		f.t.Errorf("duration of the step: got %v, want at most a minute (error: %v)", took, err)
	}
	if f.w.lastIndex != f.index {
		f.t.Errorf("index of the backup: got %v, want %v (error: %v)", f.w.lastIndex, f.index, err)
	}
	return err
}

func TestPointsContinueDuringUpkeep(t *testing.T) {
	testenv.Medium(t)
	for _, method := range []string{http.MethodGet, http.MethodDelete, http.MethodPut} { // check, prune, renew
		t.Run(method, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				f.writeChains(38, 31, 24, 17, 10, 3)
				link := f.slowDown(method, packsFolder, method == http.MethodPut)
				must(t, f.round(1))
				s := f.service()
				defer s.stopCheck()
				for range 17 {
					for _, pause := range []time.Duration{time.Minute, time.Hour, 23 * time.Hour} {
						must(t, f.stepInTime(s))
						time.Sleep(pause)
					}
				}
				if link.delayed.Load() == 0 {
					t.Error("slow requests: got 0, want at least 1")
				}
				if age := time.Since(s.verifiedAt); age > 2*day {
					t.Errorf("age of the last check: got %v, want at most %v", age, 2*day)
				}
				f.wantBlocks(1)
			})
		})
	}
}

func TestDamageThatASlowCheckFindsIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.slowDown(http.MethodGet, packsFolder, false)
		must(t, f.round(1))
		f.damage(f.newest().Packs()[0].Name)
		s := f.service()
		defer s.stopCheck()
		must(t, f.stepInTime(s))
		time.Sleep(time.Hour)
		wantError(t, f.stepInTime(s), backend.ErrDamaged)
		f.wantBlocks(1)
	})
}
