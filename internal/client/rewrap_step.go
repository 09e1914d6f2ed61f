package client

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// rewrapStepTime is how long a gateway works before it reports, and so how long it goes on after an interruption.
	rewrapStepTime = 3500 * time.Millisecond
	// rewrapBatch is the number of data keys in one request to om.
	rewrapBatch = 128
	// rewrapCalls is the number of concurrent calls of a Rewrapper, which may wait for Vault.
	rewrapCalls = 16
)

type (
	// RewrapPosition is where a step of a rewrap begins.
	RewrapPosition = *ompb.DataKeyPosition
	// RewrapProgress is the result of such a step.
	RewrapProgress = *ompb.RewrapProgress
)

// ErrUnusableKey is an error of a Rewrapper that concerns only some objects. The rewrap goes on with the others.
var ErrUnusableKey = errors.New("the gateway cannot use the encryption key")

// Rewrapper returns a data key that is wrapped with the newest encryption key, which may be its argument. It must be
// safe for concurrent use.
type Rewrapper func(context.Context, DataKey) (DataKey, error)

// RewrapStep does one batch of a rewrap, which re-encrypts the objects' data keys with the current encryption key. It
// starts at the position from, and works page by page for about rewrapStepTime. The result's Next is the position for
// the next step, or nil if all data keys are done.
func (c *Client) RewrapStep(ctx context.Context, from RewrapPosition, rewrap Rewrapper) RewrapProgress {
	progress := &ompb.RewrapProgress{
		Next:    from,
		Current: map[string]bool{}, // collects the encryption keys that turn out to need no rewrap
	}
	for deadline := time.Now().Add(rewrapStepTime); progress.Next != nil && time.Now().Before(deadline); {
		if err := c.rewrapPage(ctx, progress, deadline, rewrap); err != nil {
			progress.Error = err.Error()
			break
		}
	}
	return progress
}

// rewrapPage fetches the page of data keys that starts at progress.Next, rewraps the keys in batches, and stores them
// in om. It updates the counts in progress, and moves progress.Next to the first key that it has not handled. That key
// is within the page if the deadline passes first.
func (c *Client) rewrapPage(ctx context.Context, progress *ompb.RewrapProgress, deadline time.Time,
	rewrap Rewrapper) error {
	start := &ompb.DataKeyPosition{Table: progress.Next.Table, Row: progress.Next.Row, WantPositions: true}
	state, err := c.BackupState(ctx, &ompb.GetBackupState{DataKeysFrom: start}) // this request also lists data keys
	if err != nil {
		return err
	}
	page := state.DataKeys

	for batch := range slices.Chunk(page.GetKeys(), rewrapBatch) {
		// Ignore the deadline until at least one batch is done, on this page or an earlier one. Otherwise a slow om
		// could keep the rewrap from ever advancing.
		if progress.Seen > 0 && time.Now().After(deadline) {
			progress.Next = batch[0].Position
			return nil
		}

		replacements, err := rewrapAll(ctx, batch, progress, rewrap)
		if err != nil {
			return err
		}
		if len(replacements) > 0 {
			if _, err := c.submit(ctx, ompb.New(&ompb.ReplaceDataKeys{Replacements: replacements})); err != nil {
				return err
			}
		}
		progress.Seen += uint64(len(batch))
		progress.Rewrapped += uint64(len(replacements))
	}
	progress.Next = page.GetNext()
	return nil
}

// rewrapAll calls rewrap concurrently for all dataKeys, and returns a replacement for each data key that has changed. A
// data key encrypts one object, and is itself stored wrapped (encrypted) with one of the store's encryption keys.
func rewrapAll(ctx context.Context, dataKeys []*ompb.DataKey, report *ompb.RewrapProgress,
	rewrap Rewrapper) ([]*ompb.ReplaceDataKeys_Replacement, error) {
	var mu sync.Mutex // guards replacements and report
	var replacements []*ompb.ReplaceDataKeys_Replacement
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(rewrapCalls)
	for _, old := range dataKeys {
		calls.Go(func() error {
			rewrapped, err := rewrap(ctx, dataKeyFrom(old))
			mu.Lock()
			defer mu.Unlock()
			if errors.Is(err, ErrUnusableKey) { // affects only some objects, so go on with the others
				report.Skipped = err.Error()
				return nil
			}
			if err != nil {
				return err
			}

			// rewrap has chosen the newest encryption key. Name that key in the report, so that the administrator's
			// command can check afterwards that no other keys remain in use.
			newestKey := rewrapped.KeyID + ":" + rewrapped.KeyChecksum
			report.Current[ompb.KindAndKey(rewrapped.Kind, newestKey)] = true

			// A data key that already had the newest encryption key comes back unchanged.
			if !bytes.Equal(rewrapped.Wrapped, old.Wrapped) {
				replacements = append(replacements, &ompb.ReplaceDataKeys_Replacement{
					Position:    old.Position,
					OldWrapped:  old.Wrapped,
					Wrapped:     rewrapped.Wrapped,
					KeyId:       rewrapped.KeyID,
					KeyChecksum: rewrapped.KeyChecksum,
				})
			}
			return nil
		})
	}
	err := calls.Wait()
	return replacements, err
}
