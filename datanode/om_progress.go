package datanode

import (
	"context"
	"fmt"
	"path"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	// omStateFile in a data directory holds an omState.
	omStateFile = "om-state"
	// omStateInterval is the time between two writes of the file.
	omStateInterval = 10 * time.Second
)

// omState records which recovery of om's metadata a datanode follows, and how far that had progressed when a leader
// last answered a heartbeat. Datanodes report it to every om, so that no om leads with older metadata.
type omState struct {
	recovery     uint64 // id of the last recovery
	acknowledged uint64 // index of the raft log up to which changes were acknowledged
}

func (o omState) String() string {
	return fmt.Sprintf("recovery %d entry %d", o.recovery, o.acknowledged)
}

func (o omState) before(other omState) bool {
	if o.recovery != other.recovery {
		return o.recovery < other.recovery
	}
	return o.acknowledged < other.acknowledged
}

// latestOM is the omState of the latest leader. A file keeps it for the next start.
type latestOM struct {
	mu          sync.Mutex
	state       omState
	leaderHeard time.Time // when a leader last answered; zero: not since the start

	writing ticks.Mutex // held while the file is written
}

func (l *latestOM) get() omState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// sinceLeaderAnswered returns how long ago a leader answered, 0 if none has since the start.
func (l *latestOM) sinceLeaderAnswered() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leaderHeard.IsZero() {
		return 0
	}
	return max(time.Since(l.leaderHeard), time.Nanosecond) // 0 would mean never
}

// acceptLeader reports whether the datanode may obey the leader that has just answered a heartbeat. If so, it records
// the time of the answer and the leader's position in the raft log.
//
// Each time om's metadata is restored, it gets a new recovery id. The datanode obeys only leaders whose recovery id
// matches its own.
func (l *latestOM) acceptLeader(leader omState) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if leader.recovery != l.state.recovery {
		return false
	}

	l.leaderHeard = time.Now()
	// The recorded position only moves forward, although a new leader can briefly lag behind its predecessor.
	if l.state.before(leader) {
		l.state = leader
	}
	return true
}

// load reads the file with om's state from each data directory, and keeps the most advanced state. A missing or damaged
// file is ignored.
func (l *latestOM) load(fsys vfs.FS, dirs []string) {
	for _, dir := range dirs {
		b, err := vfs.ReadFile(fsys, path.Join(dir, omStateFile), maxIDFile)
		if err != nil {
			continue
		}
		text, ok := crc32c.ParseLine(string(b))
		if !ok {
			continue
		}
		var o omState
		_, err = fmt.Sscanf(text, "recovery %d entry %d", &o.recovery, &o.acknowledged)
		if err == nil && l.state.before(o) {
			l.state = o
		}
	}
}

// RecoveryOf returns the id of the recovery of the metadata that the datanode in a directory on this machine follows,
// or 0 if the directory records none.
func RecoveryOf(dir string) uint64 {
	var latest latestOM
	latest.load(vfs.Disk{}, []string{dir})
	return latest.get().recovery
}

// keepOMState saves what this datanode knows about the progress of om's metadata, periodically and once more when ctx
// ends. written is the state that is already on disk.
func (s *Server) keepOMState(ctx context.Context, written omState) {
	saveIfChanged := func() {
		current := s.latestOM.get()
		if current == written {
			return
		}
		if err := s.saveOMState(); err != nil {
			s.log.Warn().Err(err).Msg("could not write how far the metadata has got, will retry")
			s.store.NoteError(err) // has the disks checked after an I/O error
			return
		}
		written = current
	}
	for ticks.Sleep(ctx, ticks.UntilNext(omStateInterval)) {
		saveIfChanged()
	}
	saveIfChanged()
}

// saveOMState writes the latest known state of om to the first disk that is not marked as failed. It makes a single
// attempt, and leaves a write error to the caller. If all disks have failed, it does nothing.
func (s *Server) saveOMState() error {
	s.latestOM.writing.Lock()
	defer s.latestOM.writing.Unlock()
	for _, d := range s.store.Disks() {
		if !d.Failed {
			return within(s.cfg.DiskCheck.Timeout, d.Path, func() error { return s.latestOM.get().write(s.id, d.Path) })
		}
	}
	return nil // watchDisks reports the lack of disks
}

// followRecovery switches the datanode over to restored om metadata.
//
// Each restore of the metadata gets a higher recovery id, which works like an epoch: the datanode obeys only oms with
// the id that it has recorded. followRecovery raises that id, and never lowers it.
func (s *Server) followRecovery(recovery uint64) error {
	s.latestOM.writing.Lock()
	defer s.latestOM.writing.Unlock()
	if recovery <= s.latestOM.get().recovery {
		return nil
	}

	// Write to disk first, so that a restart cannot take the datanode back to the older metadata.
	next := omState{recovery: recovery}
	if err := s.onAnyDisk(func(dir string) error { return next.write(s.id, dir) }); err != nil {
		return fmt.Errorf("recording the recovery of the metadata: %w", err)
	}

	s.latestOM.mu.Lock()
	defer s.latestOM.mu.Unlock()
	s.latestOM.state = next
	s.latestOM.leaderHeard = time.Time{} // no leader with the new id has answered yet
	return nil
}

// write replaces the file in a data directory.
func (o omState) write(id *identity, dir string) error {
	return id.put(dir, omStateFile, crc32c.FormatLine(o.String()))
}
