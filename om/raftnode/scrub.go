package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/table"
)

const (
	// scrubRest: after reading for some time, the scrub rests nine times as long, so it takes a tenth of the disk.
	scrubRest = 9
	// startRest is that for the first pass over a table that Open has not verified. Compactions wait for it.
	startRest  = 1
	scrubRetry = 10 * time.Second
)

// scrubLoop completes the verification of Open, and then verifies the table and the log every ScrubPeriod. Damage ends
// the process, because reads and compactions would silently miss rows. The next Open says what to do.
func (n *Node) scrubLoop() {
	if n.cfg.ScrubPeriod <= 0 {
		return
	}
	err := n.finishOpen()
	for err == nil && ticks.Sleep(n.ctx, n.cfg.ScrubPeriod) {
		_, err = n.scrub(scrubRest, true)
	}
	if err != nil {
		n.cfg.Fatal(err)
	}
}

// finishOpen verifies a table that Open has not, and lets its compactions begin.
func (n *Node) finishOpen() (err error) {
	unverified := n.fsm.unverified
	for complete, pause := false, time.Duration(0); unverified() && ticks.Sleep(n.ctx, pause); pause = scrubRetry {
		if !complete {
			if complete, err = n.scrub(startRest, false); err != nil {
				return err
			}
		}
		if complete {
			if err := n.fsm.use((*table.DB).StartCompactions); err != nil {
				return fmt.Errorf("open the table again: %w", err)
			}
		}
	}
	return nil
}

func (f *fsm) unverified() (is bool) {
	_ = f.use(func(db *table.DB) error { is = db.Unverified(); return nil }) // fails only after Close
	return is
}

var errUnverified = errors.New("it has just started, and still verifies its tables: try again later")

// AwaitCompactions returns when finishOpen is done. Exports call it first: they can take hours, and compactions can
// begin only while no transaction is open.
func (n *Node) AwaitCompactions(ctx context.Context) error {
	for n.fsm.unverified() {
		if !ticks.Sleep(ctx, 100*time.Millisecond) {
			return errUnverified
		}
	}
	return nil
}

// scrub makes one pass over the table, and perhaps the log. It returns an error only for damage.
func (n *Node) scrub(rest time.Duration, log bool) (complete bool, err error) {
	began := time.Now()
	pace := func() bool {
		if took := time.Since(began); took > 10*time.Millisecond {
			ticks.Sleep(n.ctx, rest*min(took, time.Minute)) // the process may have been frozen
			began = time.Now()
		}
		return n.ctx.Err() == nil
	}
	var files []uint64
	err = n.fsm.use(func(db *table.DB) error { files = db.Files(); return nil })
	for ; len(files) > 0 && err == nil && pace(); files = files[1:] {
		err = n.fsm.use(func(db *table.DB) error { return db.Verify(files[0]) })
	}
	if err == nil && log {
		err = n.logs.verify(pace)
	}
	if errors.Is(err, table.ErrCorrupt) || errors.Is(err, ErrCorruptLog) {
		return false, err
	}
	if err != nil && n.ctx.Err() == nil {
		n.log.Warn().Err(err).Msg("could not verify the state, will retry")
	}
	return err == nil && len(files) == 0, nil
}
