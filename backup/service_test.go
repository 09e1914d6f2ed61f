package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// service returns a Service that uses the current Writer, and does not run yet.
func (f *fixture) service() *Service {
	s := &Service{cfg: Config{Interval: time.Minute}, store: f.store, untilShutdown: f.t.Context(),
		wake: make(chan struct{}, 1)}
	s.writer.Store(f.w)
	return s
}

// step adds a block to the store, and backs the store up as a gateway does.
func (f *fixture) step(block uint64) error {
	f.index++
	f.blocks[block] = f.index
	return f.service().step(f.t.Context(), f.t.Context())
}

// snapshot returns a function that puts the store and the memory of its Writer back to their present state.
func (f *fixture) snapshot() (revert func()) {
	w, index, blocks := f.w, f.index, maps.Clone(f.blocks)
	last, header, known := w.lastPoint, w.header, maps.Clone(w.rivals.known)
	packs, chainFiles := slices.Clone(w.catalog.packs), slices.Clone(w.chainFiles)
	return func() {
		f.w, f.index, f.blocks = w, index, blocks
		w.lastPoint, w.header, w.lastIndex, w.rivals.known = last, header, index, known
		w.catalog, w.chainFiles = NewCatalog(packs), chainFiles
	}
}

func TestRestoreReturnsTheStoreThatRuns(t *testing.T) {
	for name, diverge := range map[string]func(*fixture){"clone": (*fixture).restart, "memory": func(*fixture) {}} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			must(t, f.step(1))
			revert := f.snapshot()
			diverge(f)
			for block := range uint64(3) {
				must(t, f.step(2+block))
			}
			revert()
			if err := f.step(5); err == nil {
				t.Error("got no warning, want one about a clone")
			} else if !strings.Contains(err.Error(), "a clone of this store") {
				t.Errorf("got error %q, want it to contain %q", err, "a clone of this store")
			}
			f.wantBlocks(1, 5)
			numbers := map[Point]bool{}
			for _, p := range f.points() {
				numbers[Point{chain: p.chain, number: p.number}] = true
			}
			if len(numbers) != len(f.points()) {
				t.Errorf("a chain has two histories: %v", f.points())
			}
		})
	}
}

func TestBackupRunIsNoClone(t *testing.T) {
	f := newFixture(t)
	must(t, f.step(1))
	s := f.service()
	for range 2 * maxPointsAfterLease {
		f.restart()
		must(t, f.round())
		must(t, s.step(t.Context(), t.Context()))
	}
}

func TestBackupWithoutTheKeyOfAnotherGatewayIsIncomplete(t *testing.T) {
	f := newFixture(t)
	f.store.Keyring = keyring{"k1:1"}
	f.gateways = []*ompb.AnnounceGateway{{EncryptionKeys: []string{"k1:1", "k2:2"}}} // k2 is not used yet
	must(t, f.step(1))
	f.gateways = append(f.gateways, &ompb.AnnounceGateway{EncryptionKeys: []string{"k2:2", "k1:1"}})
	if err := f.step(2); err == nil {
		t.Error("got no error, want one about the key k2")
	} else if !strings.Contains(err.Error(), `"k2"`) {
		t.Errorf("got error %q, want it to contain %q", err, `"k2"`)
	}
	f.wantBlocks(1, 2)
}

func TestSlowClientsDoNotDelayTheBackupAtAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		must(t, f.step(1))
		s := f.service()
		defer ticks.Go(t.Context(), func(ctx context.Context) { _ = s.backUp(ctx) })()
		synctest.Wait()
		f.index++
		f.blocks[2] = f.index
		must(t, s.WhileDraining(func() error {
			time.Sleep(5 * time.Second)
			f.wantBlocks(1, 2)
			return nil
		}))
	})
}

// After a return to a memory snapshot, om gives out the same ids again. A new Writer inherits the abandoned packs.
func TestReusedBlockIDGetsItsNewContent(t *testing.T) {
	for name, steps := range map[string][]uint64{"in the base": {9}, "after the base": {5, 9}} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.abandoned = 9
			must(t, f.round(1, 2, 3, 4, 9))
			delete(f.blocks, 9)
			f.abandoned = 0
			f.restart()
			for _, block := range steps {
				must(t, f.step(block))
			}
			f.wantBlocks(1, 2, 3, 4, 9)
		})
	}
}

// stop makes the final round of a Service.
func (f *fixture) stop(s *Service) error {
	regular, cancel := context.WithCancel(f.t.Context())
	cancel()
	return s.step(f.t.Context(), regular)
}

func TestIdleOriginalNoticesItsSuccessor(t *testing.T) {
	f := newFixture(t)
	must(t, f.step(1))
	running, stopping, revert := f.service(), f.service(), f.snapshot()
	f.recovery = 1
	f.restart()
	must(t, f.round(2))
	revert()
	f.recovery = 0
	wantError(t, running.step(t.Context(), t.Context()), errOtherWriter)
	wantError(t, f.stop(stopping), errOtherWriter)
	f.w.listedFiles = 100 * listedPerRound
	wantError(t, f.service().step(t.Context(), t.Context()), errOtherWriter)
}

// keyring consists of fingerprints, and unwraps every data key with one of their ids.
type keyring []string

func (k keyring) Fingerprints() []string { return k }

func (k keyring) Try(_, id, _ string, _ []byte) error {
	if !slices.ContainsFunc(k, func(key string) bool { return strings.HasPrefix(key, id+":") }) {
		return errors.New("no such key")
	}
	return nil
}

// encrypt adds objects with these data keys to the store.
func (f *fixture) encrypt(keys ...*ompb.DataKey) {
	f.index++
	f.dataKeys, f.keysWritten = keys, f.index
}

func TestKeyOfADeadGatewayIsMissingOnlyIfObjectsNeedIt(t *testing.T) {
	synctest.Test(t, keyOfADeadGateway)
}

func keyOfADeadGateway(t *testing.T) {
	for used, needed := range map[string]bool{"new": true, "k1": false} {
		f := newFixture(t)
		f.store.Keyring = keyring{"k1:1"}
		must(t, f.step(1))
		s := f.service()
		must(t, s.step(t.Context(), t.Context()))
		f.gateways = []*ompb.AnnounceGateway{{EncryptionKeys: []string{"new:2", "k1:1"}}}
		f.encrypt(&ompb.DataKey{KeyId: used})
		wantError(t, s.step(t.Context(), t.Context()), ozerr.InvalidArgument)
		if err := f.stop(s); (err != nil) != needed { // the other gateway may make no backups
			t.Errorf("a stop while objects use the key %s: %v", used, err)
		}
		f.gateways = nil
		time.Sleep(time.Second)
		restarted := f.service().step(t.Context(), t.Context())
		for _, err := range []error{s.step(t.Context(), t.Context()), f.stop(s), restarted} {
			if (err != nil) != needed {
				t.Errorf("with an object that needs the key %s: %v", used, err)
			}
		}
	}
}

func TestStopBeforeTheFirstSearchTriesTheKeys(t *testing.T) {
	f := newFixture(t)
	f.store.Keyring = keyring{"k1:1"}
	f.encrypt(&ompb.DataKey{KeyId: "k1"}, &ompb.DataKey{KeyId: "remote", Wrapped: []byte("vault:v1:")})
	must(t, f.step(1))
	must(t, f.stop(f.service()))
	f.store.Keyring = keyring{"k2:2"}
	wantError(t, f.stop(f.service()), ozerr.InvalidArgument)
}

// searchedService returns a Service that has tried all keys. Afterwards, an object needs a key that the Service lacks.
func searchedService(t *testing.T) (*fixture, *Service) {
	f := newFixture(t)
	f.store.Keyring = keyring{"k1:1"}
	must(t, f.step(1))
	s := f.service()
	must(t, s.step(t.Context(), t.Context()))
	f.encrypt(&ompb.DataKey{KeyId: "k2"})
	return f, s
}

func TestKeyOfAGatewayThatWasNeverSeenIsNoticed(t *testing.T) {
	f, s := searchedService(t)
	wantError(t, f.stop(s), ozerr.InvalidArgument)
	wantError(t, s.step(t.Context(), t.Context()), ozerr.InvalidArgument)
}

func TestOnlyABaseTriesTheKeysOfUnchangedObjects(t *testing.T) {
	f, s := searchedService(t)
	f.keysWritten = 1
	must(t, s.step(t.Context(), t.Context()))
	f.restart()
	s.writer.Store(f.w)
	wantError(t, s.step(t.Context(), t.Context()), ozerr.InvalidArgument)
	wantError(t, f.stop(s), ozerr.InvalidArgument)
}

func TestBackupWithAHiddenPackIsIncomplete(t *testing.T) {
	f := newFixture(t)
	must(t, f.step(1))
	s := f.service()
	must(t, s.step(t.Context(), t.Context()))
	f.unlisted = f.w.catalog.packs[0].Name
	wantError(t, s.step(t.Context(), t.Context()), errUnlisted)
	if complete := s.report().Complete; !complete.IsZero() {
		t.Errorf("the backup counts as complete up to %v", complete)
	}
	wantError(t, f.stop(s), errUnlisted)
	f.unlisted = ""
	must(t, s.step(t.Context(), t.Context()))
}

func TestStopWithAFailedSearchSaysThatThePointWasMade(t *testing.T) {
	for _, searchError := range []error{nil, context.DeadlineExceeded} {
		f, _ := searchedService(t)
		s := f.service()
		wantError(t, s.step(t.Context(), t.Context()), ozerr.InvalidArgument)
		f.searchError = searchError
		s.cfg.To, s.stop, s.beginShutdown, s.finished = "repository", func() {}, func() {}, make(chan error, 1)
		s.leased.Store(true)
		s.finished <- f.stop(s)
		if err := s.Shutdown(); err == nil {
			t.Error("Shutdown: got no error, want one")
		} else if !strings.HasPrefix(err.Error(), "the final restore point was made") {
			t.Errorf("Shutdown: got error %q, want it to start with %q", err, "the final restore point was made")
		}
	}
}

func TestStopWithoutTheLeaseFailsIfTheBackupDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		for _, f.otherError = range []string{"", "the repository is gone"} {
			s := f.service()
			s.cfg.To, s.stop, s.beginShutdown = "repository", func() {}, func() {}
			if err := s.Shutdown(); (err == nil) != (f.otherError == "") {
				t.Errorf("the other gateway reports %q, and the stop returns %v", f.otherError, err)
			}
		}
	})
}
