package raftnode

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// longRestFactor: after reading for some time, the scrub rests nine times as long, so it takes a tenth of the disk.
	longRestFactor = 9
	// shortRestFactor replaces longRestFactor for a requested scrub, and for the first pass over a table that
	// Open has not verified.
	shortRestFactor = 1
)

// scrubLoop verifies the table and the log every ScrubPeriod. If Open has skipped the verification of a large table,
// the first pass runs at once, with shorter pauses. Damage terminates the process, so that the state is replaced while
// the journal or the other oms still have a good copy. The next Open says what to do.
func (n *Node) scrubLoop() {
	if n.cfg.ScrubPeriod <= 0 {
		return
	}
	var unverified bool
	_ = n.fsm.use(func(db *table.DB) error { // fails only after Close
		unverified = db.Unverified()
		return nil
	})
	if unverified {
		if err := n.scrub(shortRestFactor); n.isFatal(err) {
			return
		}
	}
	for ticks.Sleep(n.ctx, n.cfg.ScrubPeriod) {
		if err := n.scrub(longRestFactor); n.isFatal(err) {
			return
		}
	}
}

// isFatal reports whether an error of scrub terminates the process.
func (n *Node) isFatal(err error) bool {
	needsNewLog := errors.Is(err, ErrCorruptLog) && !n.hasOnlyCopy()
	return errors.Is(err, table.ErrCorrupt) || needsNewLog
}

// hasOnlyCopy reports whether nothing could replace the state. Such an om keeps running as long as its
// table works, because a backup is possible only while the process runs.
func (n *Node) hasOnlyCopy() bool { return n.cfg.Journal == nil && len(n.cfg.Peers) <= 1 }

func (n *Node) rewrittenTables() (count uint64) {
	_ = n.fsm.use(func(db *table.DB) error { // fails only after Close
		count = db.Rewritten()
		return nil
	})
	return count
}

// evictLog makes raft-wal read its segments from the disk.
func (n *Node) evictLog() {
	dir := filepath.Join(n.cfg.Dir, "log")
	files, _ := os.ReadDir(dir) // a node with a Journal has none
	for _, f := range files {
		uncached.Evict(filepath.Join(dir, f.Name()))
	}
}

// Scrub verifies the files of the table, the log and the Journal now. For the table and the log, it uses at most half
// of the disk's time. Damage to the table or to needed entries terminates the process (but see hasOnlyCopy). Other
// damage is returned as findings, with the severity NOTE if it was repaired.
func (n *Node) Scrub() (findings []*ompb.Finding, err error) {
	add := func(severity ompb.Finding_Severity, text string) {
		findings = append(findings, &ompb.Finding{Severity: severity, Text: text})
	}
	// Reading repairs some damage without an error, which only these two counters show.
	droppedBefore := n.logs.dropped.Load()
	rewrittenBefore := n.rewrittenTables()
	if err = n.scrub(shortRestFactor); err == nil {
		err = n.verifyStart()
	} else if n.isFatal(err) {
		return nil, err
	}
	if n.rewrittenTables() > rewrittenBefore {
		add(ompb.Finding_NOTE, "a table was damaged on the disk, and is written again")
	}
	if n.logs.dropped.Load() != droppedBefore {
		add(ompb.Finding_NOTE, "the log had a damaged entry, which the metadata database no longer needs")
	}
	err = n.blameBadSector(err)
	// Damage ends the process, so that the next start replaces the state. An om with the only copy goes on instead,
	// because a backup is possible only while it runs.
	isDamaged := errors.Is(err, ErrDamaged) || errors.Is(err, ErrCorruptLog)
	switch {
	case isDamaged && n.hasOnlyCopy():
		add(ompb.Finding_WARNING, "the next start may fail: "+err.Error())
	case errors.Is(err, ErrDamaged):
		n.cfg.Fatal(err)
		return nil, err
	case err != nil:
		return nil, err
	}
	if id, _ := readID(n.cfg.Dir); id != n.cfg.ID {
		if err := writeID(n.cfg.Dir, n.cfg.ID); err != nil {
			return findings, err
		}
		add(ompb.Finding_NOTE, idFile+" was damaged, and is written again")
	}
	if n.cfg.Journal != nil {
		more, err := n.cfg.Journal.Scrub()
		return append(findings, more...), err
	}
	if repaired, err := n.logs.votes.scrub(); err != nil {
		add(ompb.Finding_WARNING, "the file of votes is damaged: "+err.Error())
	} else if repaired {
		add(ompb.Finding_NOTE, "the file of votes was damaged, and is written again")
	}
	return findings, nil
}

// Failed reports whether the table is damaged or closed, so that this om can answer nothing any more.
func (n *Node) Failed() bool { return n.fsm.use((*table.DB).Err) != nil }

// scrub verifies the table and the log once, reports any damage, and returns it as an error. restFactor limits the load
// on the disk: with 3, each second of reading is followed by a pause of three seconds.
func (n *Node) scrub(restFactor time.Duration) (err error) {
	began := time.Now()
	throttle := func() (goOn bool) {
		if took := time.Since(began); took > 10*time.Millisecond {
			// The limit keeps a process that was frozen for hours from resting even longer.
			ticks.Sleep(n.ctx, restFactor*min(took, time.Minute))
			began = time.Now()
		}
		return n.ctx.Err() == nil
	}
	err = n.verifyTableFiles(throttle)
	if err == nil {
		n.evictLog()
		err = n.logs.verify(throttle)
	}
	// After a checkpoint, the table may not need the bad entry any more. The second pass then deletes the entry.
	if errors.Is(err, ErrCorruptLog) && n.Checkpoint() == nil {
		err = n.logs.verify(throttle)
	}
	n.reportScrubError(err)
	return err
}

// verifyTableFiles verifies the files of the table one by one, until one fails or throttle returns false.
func (n *Node) verifyTableFiles(throttle func() (goOn bool)) error {
	var files []uint64
	err := n.fsm.use(func(db *table.DB) error {
		files = db.Files()
		return nil
	})
	if err != nil {
		return err
	}
	for _, file := range files {
		if !throttle() {
			return nil
		}
		if err := n.fsm.use(func(db *table.DB) error { return db.Verify(file) }); err != nil {
			return err
		}
	}
	return nil
}

// reportScrubError ends the process after fatal damage, and logs other errors. err may be nil.
func (n *Node) reportScrubError(err error) {
	switch {
	case errors.Is(err, table.ErrCorrupt): // the table reports its own failure
	case n.isFatal(err):
		n.cfg.Fatal(err)
	case errors.Is(err, ErrCorruptLog):
		n.log.Error().Err(err).Msg("the next start may fail: make a backup of this metadata server now")
	case err != nil && n.ctx.Err() == nil:
		n.log.Warn().Err(err).Msg("could not verify the state, will retry")
	}
}
