package raftnode

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/om/table"
)

const (
	// Every node keeps a log of 1/tableSizeDivisor of its table's size. A member that is too far behind for the log,
	// and needs the whole table, therefore receives at most tableSizeDivisor times as many bytes as it has missed.
	tableSizeDivisor = 4
	// For a member that answers, the log may grow to the size of the table, or to minCatchUpBudget if that is more.
	minCatchUpBudget = 1 << 30
	// The log never takes more than a quarter of the space that would be free without it.
	freeSpaceDivisor = 4
	// answerValid is how long a member counts as answering after its last response.
	answerValid = 10 * time.Second
)

// followers tracks the last log index of each responsive raft member, and of each backup that reads this node's log.
type followers struct {
	answers sync.Map // by raft.ServerID: answer
}

type answer struct {
	last  uint64
	until time.Time
}

// note records where a follower's log ends, according to its response to entries or a heartbeat, so that the entries
// after that point are kept for it. If the call has failed, the follower is forgotten. A follower that is installing a
// snapshot still answers heartbeats, so it is not forgotten.
func (f *followers) note(id raft.ServerID, resp *raft.AppendEntriesResponse, err error) {
	if err != nil {
		f.answers.Delete(id)
		return
	}
	f.keep(id, resp.LastLog, answerValid)
}

// keep retains the log from the index last on, for the duration valid.
func (f *followers) keep(id raft.ServerID, last uint64, valid time.Duration) {
	f.answers.Store(id, answer{last: last, until: time.Now().Add(valid)})
}

// answering returns the last index of each raft member that answers.
func (f *followers) answering() map[raft.ServerID]uint64 {
	ends := map[raft.ServerID]uint64{}
	for id, value := range f.answers.Range {
		if a := value.(answer); time.Now().Before(a.until) {
			ends[id.(raft.ServerID)] = a.last
		}
	}
	return ends
}

// trimLog deletes the oldest log entries once they are no longer needed.
//
// It replaces raft's own trimming, which keeps a fixed number of entries. If more entries than that were written while
// a follower installs a snapshot, the follower would need another snapshot, again and again.
func (n *Node) trimLog() error {
	stored, err := n.readState()
	if err != nil {
		return err
	}
	// Never empty the log: its first index is needed to tell whether an exported snapshot is too old to be sent.
	trailing := max(1, n.cfg.TrailingLogs)
	if stored.last <= trailing {
		return nil
	}
	// The entries after the checkpoint must stay too, because a restart replays them.
	firstKept := min(stored.checkpoint, stored.last-trailing) + 1

	// Keep what lagging followers still need. A Journal is the log storage of an om that runs alone.
	mayHaveFollowers := n.cfg.Journal == nil
	if mayHaveFollowers {
		neededByFollowers, err := n.firstIndexToKeep()
		if err != nil {
			return err
		}
		firstKept = min(firstKept, neededByFollowers)
	}
	if firstKept <= stored.first {
		return nil
	}

	if mayHaveFollowers {
		// Save the terms of the entries before deleting them. They are sent with snapshots, so that a follower can
		// check that its log has not diverged from the leader's. Delete even if this fails: a full disk needs the
		// space.
		if err := n.recordTerms(stored.first, firstKept-1); err != nil {
			n.log.Warn().Err(err).Msg("could not record the terms of deleted log entries")
		}
	}
	return n.cache.DeleteRange(stored.first, firstKept-1)
}

// firstIndexToKeep returns the index from which the log is kept, so that followers can catch up without a snapshot.
func (n *Node) firstIndexToKeep() (uint64, error) {
	files, listErr := logFiles(filepath.Join(n.cfg.Dir, "log"))
	free, spaceErr := freeBytes(n.cfg.Dir)
	var tableBytes uint64
	tableErr := n.fsm.use(func(db *table.DB) error {
		tableBytes = db.Size()
		return nil
	})
	if err := errors.Join(listErr, spaceErr, tableErr); err != nil {
		return 0, err
	}
	normalBytes, catchUpBytes := logBudgets(files, tableBytes, free)

	// For followers that are down now, keep as many of the newest log files as fit into the normal budget.
	keepFrom := oldestEntryWithin(files, normalBytes)

	// For a follower that answers, go further back to where its log ends, as far as the larger budget allows. Its last
	// entry stays too, because raft needs the term of that entry.
	oldestAllowed := oldestEntryWithin(files, catchUpBytes)
	for _, followerLastIndex := range n.trans.followers.answering() {
		neededFrom := max(followerLastIndex, oldestAllowed)
		keepFrom = min(keepFrom, neededFrom)
	}
	return keepFrom, nil
}

// logBudgets returns how many bytes of log to keep normally, and how many at most while a follower is catching up. Both
// grow with the table, because a follower that the log cannot serve has to fetch the whole table.
func logBudgets(files []logFile, tableBytes, freeDiskBytes uint64) (normal, catchUp uint64) {
	normal = tableBytes / tableSizeDivisor
	catchUp = max(tableBytes, minCatchUpBudget)

	// In either case, the log may take only a fraction of the space that would be free without it.
	freeWithoutLog := freeDiskBytes
	for _, file := range files {
		freeWithoutLog += file.bytes
	}
	diskLimit := freeWithoutLog / freeSpaceDivisor
	return min(normal, diskLimit), min(catchUp, diskLimit)
}

// logFile is a segment of raft-wal.
type logFile struct{ first, bytes uint64 }

// logFiles returns the segments in dir, oldest first. The name of each begins with its first index.
func logFiles(dir string) (files []logFile, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		index, _, _ := strings.Cut(e.Name(), "-")
		first, err := strconv.ParseUint(index, 10, 64)
		if err != nil {
			continue // not a segment
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // raft-wal has just deleted it
		}
		if err != nil {
			return nil, err
		}
		files = append(files, logFile{first: first, bytes: uint64(info.Size())})
	}
	return files, nil
}

// oldestEntryWithin returns the raft index at which the log would begin if it kept only as many of its newest files as
// fit into budgetBytes. If no file fits, the result is math.MaxUint64. files must be sorted oldest first.
func oldestEntryWithin(files []logFile, budgetBytes uint64) uint64 {
	oldestEntry := uint64(math.MaxUint64)
	var totalBytes uint64
	for _, file := range slices.Backward(files) {
		totalBytes += file.bytes
		if totalBytes > budgetBytes {
			break
		}
		oldestEntry = file.first
	}
	return oldestEntry
}
