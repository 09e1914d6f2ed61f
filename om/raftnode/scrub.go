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

// scrubLoop verifies the table and the log every ScrubPeriod, so that damage is found while a good copy still exists
// elsewhere. n.scrub reports errors itself, and shuts the process down after fatal damage. The loop then just ends.
func (n *Node) scrubLoop() {
	if n.cfg.ScrubPeriod <= 0 {
		return
	}

	// For a fast start, Open does not verify a large table. Make up for that at once, and with shorter pauses.
	var isUnverified bool
	_ = n.fsm.use(func(db *table.DB) error { // fails only after Close
		isUnverified = db.Unverified()
		return nil
	})
	if isUnverified {
		if err := n.scrub(shortRestFactor); n.isFatalDamage(err) {
			return
		}
	}

	for ticks.Sleep(n.ctx, n.cfg.ScrubPeriod) {
		if err := n.scrub(longRestFactor); n.isFatalDamage(err) {
			return
		}
	}
}

// isFatalDamage reports whether the process must exit after this error of a scrub. A corrupt table is always fatal. A
// corrupt log is fatal only if there is another copy of the state, with which the next start can replace it.
func (n *Node) isFatalDamage(err error) bool {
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

// Scrub verifies all of the node's files now, and returns the damage that it finds: a NOTE for what was repaired, and a
// WARNING for what was not. Serious damage to the table or the log terminates the process, see scrubTableAndLog.
func (n *Node) Scrub() ([]*ompb.Finding, error) {
	findings, err := n.scrubTableAndLog()
	if err != nil {
		return nil, err
	}

	if id, _ := readID(n.cfg.Dir); id != n.cfg.ID { // an unreadable file gives "", and is rewritten too
		if err := writeID(n.cfg.Dir, n.cfg.ID); err != nil {
			return findings, err
		}
		findings = append(findings, newNote(idFile+" was damaged, and is written again"))
	}

	// A node has either a journal or a file of votes, never both.
	if n.cfg.Journal != nil {
		journalFindings, err := n.cfg.Journal.Scrub()
		return append(findings, journalFindings...), err
	}
	if repaired, err := n.logs.votes.scrub(); err != nil {
		findings = append(findings, newWarning("the file of votes is damaged: "+err.Error()))
	} else if repaired {
		findings = append(findings, newNote("the file of votes was damaged, and is written again"))
	}
	return findings, nil
}

func newNote(text string) *ompb.Finding {
	return &ompb.Finding{Severity: ompb.Finding_NOTE, Text: text}
}

func newWarning(text string) *ompb.Finding {
	return &ompb.Finding{Severity: ompb.Finding_WARNING, Text: text}
}

// scrubTableAndLog verifies the content of the table and the log, and then checks that a restart could open their
// files. It returns findings for the damage that the node survives, and an error for any other failure.
func (n *Node) scrubTableAndLog() ([]*ompb.Finding, error) {
	listNewRepairs := n.trackRepairs() // merely reading the files repairs some kinds of damage

	failure := n.scrub(shortRestFactor) // uses at most half of the disk's time
	if n.isFatalDamage(failure) {
		return nil, failure // n.scrub has already begun to shut the process down
	}
	if failure == nil { // the content is intact, so go on to the second check
		failure = n.verifyRestartable()
	}

	findings := listNewRepairs()
	if failure != nil {
		warning, err := n.handleScrubFailure(failure)
		if err != nil {
			return nil, err
		}
		findings = append(findings, warning)
	}
	return findings, nil
}

// trackRepairs returns a function that lists the repairs made since this call. The table and the log repair some damage
// silently when they read it, and only their counters show that.
func (n *Node) trackRepairs() func() []*ompb.Finding {
	droppedBefore := n.logs.dropped.Load()
	rewrittenBefore := n.rewrittenTables()
	return func() (notes []*ompb.Finding) {
		if n.rewrittenTables() > rewrittenBefore {
			notes = append(notes, newNote("a table was damaged on the disk, and is written again"))
		}
		if n.logs.dropped.Load() != droppedBefore {
			notes = append(notes, newNote("the log had a damaged entry, which the metadata database no longer needs"))
		}
		return notes
	}
}

// handleScrubFailure handles a failed verification of the node's files. If the files are damaged but are the only copy
// of the state, it returns a warning. Otherwise it returns an error, and for ErrDamaged also terminates the process.
func (n *Node) handleScrubFailure(failure error) (warning *ompb.Finding, err error) {
	failure = n.blameBadSector(failure) // an I/O error becomes ErrDamaged if a bad sector has caused it

	isDamage := errors.Is(failure, ErrDamaged) || errors.Is(failure, ErrCorruptLog)
	switch {
	case isDamage && n.hasOnlyCopy():
		// Keep running: nothing could replace the state, and a backup is possible only while the process runs.
		return newWarning("the next start may fail: " + failure.Error()), nil
	case errors.Is(failure, ErrDamaged):
		// Another copy exists, with which the next start can replace the state. (If the log is corrupt and another copy
		// exists, n.scrub has already called Fatal.)
		n.cfg.Fatal(failure)
	}
	return nil, failure
}

// Failed reports whether the table is damaged or closed, so that this om can answer nothing any more.
func (n *Node) Failed() bool { return n.fsm.use((*table.DB).Err) != nil }

// scrub verifies the table and the log once, reports any damage, and returns it as an error. restFactor limits the load
// on the disk: with 3, each second of reading is followed by a pause of three seconds.
func (n *Node) scrub(restFactor int) error {
	readingSince := time.Now()
	throttle := func() (goOn bool) {
		if took := time.Since(readingSince); took > 10*time.Millisecond {
			// The limit keeps a process that was frozen for hours from resting even longer.
			ticks.Sleep(n.ctx, time.Duration(restFactor)*min(took, time.Minute))
			readingSince = time.Now()
		}
		return n.ctx.Err() == nil
	}

	err := n.verifyTableFiles(throttle)
	if err == nil {
		err = n.scrubLog(throttle)
	}
	n.reportScrubError(err)
	return err
}

// scrubLog verifies the entries of the log, until throttle returns false. It returns ErrCorruptLog for a corrupt entry
// that is still needed.
func (n *Node) scrubLog(throttle func() (goOn bool)) error {
	n.evictLog() // from the page cache, which would hide damage on the disk
	err := n.logs.verify(throttle)
	if !errors.Is(err, ErrCorruptLog) {
		return err
	}

	// A corrupt entry is harmless once a checkpoint covers it: verify then trims the entry from the log instead of
	// failing. So write a new checkpoint, and try again.
	if checkpointErr := n.Checkpoint(); checkpointErr != nil {
		return err // the corrupt entry is still needed, which is the more serious problem
	}
	return n.logs.verify(throttle)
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
	case n.isFatalDamage(err):
		n.cfg.Fatal(err)
	case errors.Is(err, ErrCorruptLog):
		n.log.Error().Err(err).Msg("the next start may fail: make a backup of this metadata server now")
	case err != nil && n.ctx.Err() == nil:
		n.log.Warn().Err(err).Msg("could not verify the state, will retry")
	}
}
