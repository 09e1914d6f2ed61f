package raftnode

import (
	"context"
	"io"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/om/table"
)

// basePartBytes is the size of the parts of a base. Appends to the journal may have to wait for one part.
const basePartBytes = 2 << 20

// baseLoop writes a new base whenever the journal asks for one.
func (n *Node) baseLoop() {
	for {
		select {
		case <-n.stop:
			return
		case <-n.baseDue:
		}
		if err := n.fsm.writeBase(n.ctx, n.cfg.Journal); err != nil && n.ctx.Err() == nil {
			n.log.Error().Err(err).Msg("could not shorten the journal, will retry")
		}
	}
}

// writeBase exports the table to a journal, while further entries are applied. The last part completes the base,
// and the journal then drops older files. Before that part is written, Export therefore verifies the rows against
// their checksum, and the table is made durable, so that a crash cannot leave it older than the base.
func (f *fsm) writeBase(ctx context.Context, journal Journal) error {
	return f.view(func(tx *table.Txn) error {
		w := &baseWriter{ctx: ctx, journal: journal, index: tx.Index()}
		if err := tx.Export(w); err != nil {
			return err
		}
		if _, _, err := f.db.Barrier(); err != nil {
			return err
		}
		const isLast = true
		return journal.AddBasePart(w.index, w.parts, w.rest, isLast)
	})
}

// baseWriter cuts an export into parts. The last part stays in rest, for the caller to write.
type baseWriter struct {
	ctx     context.Context
	journal Journal
	index   uint64
	parts   int
	rest    []byte
}

func (w *baseWriter) Write(p []byte) (int, error) {
	const isLast = false
	w.rest = append(w.rest, p...)
	for len(w.rest) > basePartBytes {
		if err := w.journal.AddBasePart(w.index, w.parts, w.rest[:basePartBytes], isLast); err != nil {
			return 0, err
		}
		w.rest = w.rest[basePartBytes:]
		w.parts++
	}
	return len(p), w.ctx.Err()
}

// baseReader joins the parts of a base.
type baseReader struct {
	journal  Journal
	previous bool
	parts    int
	rest     []byte
}

func (r *baseReader) Read(p []byte) (n int, err error) {
	if len(r.rest) == 0 {
		if r.rest, err = r.journal.BasePart(r.previous, r.parts); err != nil {
			return 0, err
		}
		r.parts++
		if len(r.rest) == 0 {
			return 0, io.EOF
		}
	}
	n = copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// MoveToJournal writes the state of the stopped node in dir to an empty journal, as its base. That includes all
// entries in the log, even unacknowledged ones. Afterwards the node must not run in a group again.
func MoveToJournal(ctx context.Context, dir string, journal Journal) error {
	return withStores(dir, func(n *Node, stored storedState) error {
		if err := n.checkNotRefused(); err != nil {
			return err
		}
		for i := max(stored.applied+1, stored.first); i <= stored.last; i++ {
			l := new(raft.Log)
			if err := n.logs.GetLog(i, l); err != nil {
				return err
			}
			if err := recoverFaults(func() error { return n.fsm.replay([]*raft.Log{l}) }); err != nil {
				return err
			}
		}
		if n.fsm.applied.get() == 0 {
			return nil
		}
		return n.fsm.writeBase(ctx, journal)
	})
}
