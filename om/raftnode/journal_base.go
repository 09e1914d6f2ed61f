package raftnode

import (
	"context"
	"io"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/om/table"
)

// basePartBytes is the size of the parts of a base. Appends to the journal may have to wait for one part.
const basePartBytes = 2 << 20

// compactJournalLoop shortens the journal whenever that is due, until the node stops. It does so by writing a new base:
// a full export of the table, which replaces the older entries.
func (n *Node) compactJournalLoop() {
	for {
		select {
		case <-n.stop:
			return
		case <-n.compactionDue:
		}
		if err := n.fsm.writeBase(n.ctx, n.cfg.Journal); err != nil && n.ctx.Err() == nil {
			n.log.Error().Err(err).Msg("could not shorten the journal, will retry")
		}
	}
}

// writeBase writes a full export of the table to the journal. The export becomes the journal's new base, which replaces
// the entries that it covers. Further entries can be applied in the meantime.
func (f *fsm) writeBase(ctx context.Context, journal Journal) error {
	return f.view(func(tx *table.Txn) error {
		// The journal deletes its older files as soon as it gets the last part of the base. So the writer holds that
		// part back until Export, which also verifies the rows, has succeeded.
		w := &baseWriter{ctx: ctx, journal: journal, index: tx.Index()}
		if err := tx.Export(w); err != nil {
			return err
		}
		// Make the table durable first, so that a crash cannot leave it older than the base.
		if _, _, err := f.db.Barrier(); err != nil {
			return err
		}
		return w.writeLastPart()
	})
}

// baseWriter cuts an export into parts. The last part stays buffered until writeLastPart is called.
type baseWriter struct {
	ctx      context.Context
	journal  Journal
	index    uint64
	parts    int
	buffered []byte
}

// Write takes the next bytes of a table export (a "base"), and passes them to the journal in parts of basePartBytes.
//
// The final part must be marked as such, which is the job of writeLastPart. So even a full part stays in the buffer
// until more bytes follow it.
func (w *baseWriter) Write(p []byte) (int, error) {
	w.buffered = append(w.buffered, p...)
	for len(w.buffered) > basePartBytes {
		part := w.buffered[:basePartBytes]
		if err := w.journal.AddBasePart(w.index, w.parts, part, false /* last */); err != nil {
			return 0, err
		}
		w.buffered = w.buffered[basePartBytes:]
		w.parts++
	}
	return len(p), w.ctx.Err() // a canceled context aborts the export
}

// writeLastPart passes the bytes that Write has held back to the journal, and tells it that the export is complete.
func (w *baseWriter) writeLastPart() error {
	const isLast = true
	return w.journal.AddBasePart(w.index, w.parts, w.buffered, isLast)
}

// baseReader joins the parts of a base.
type baseReader struct {
	journal         Journal
	usePreviousBase bool
	nextPart        int
	rest            []byte
}

// Read implements io.Reader for a base, which is an export of the table that the journal stores in numbered parts. It
// reads the newest base, or the one before if r.usePreviousBase is set. An empty part marks the end.
func (r *baseReader) Read(p []byte) (n int, err error) {
	if len(r.rest) == 0 {
		if r.rest, err = r.journal.BasePart(r.usePreviousBase, r.nextPart); err != nil {
			return 0, err
		}
		r.nextPart++
		if len(r.rest) == 0 {
			return 0, io.EOF
		}
	}
	n = copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// MoveToJournal exports the state of the stopped node in dir to an empty journal. The export includes all entries in
// the node's log, even unacknowledged ones, so the node must not run in a group again.
func MoveToJournal(ctx context.Context, dir string, journal Journal) error {
	return withStores(dir, func(n *Node, stored storedState) error {
		if err := n.checkNotMarkedUnusable(); err != nil {
			return err
		}

		// Only the table is exported, so apply the rest of the log to it first.
		for i := max(stored.applied+1, stored.first); i <= stored.last; i++ {
			entry := new(raft.Log)
			if err := n.logs.GetLog(i, entry); err != nil {
				return err
			}
			if err := recoverFaults(func() error { return n.fsm.replay([]*raft.Log{entry}) }); err != nil {
				return err
			}
		}

		if n.fsm.applied.get() == 0 { // the table is empty, so there is nothing to export
			return nil
		}
		return n.fsm.writeBase(ctx, journal)
	})
}
