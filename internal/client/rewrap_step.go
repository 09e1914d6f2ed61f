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

// RewrapStep rewraps and stores data keys for some seconds.
func (c *Client) RewrapStep(ctx context.Context, from RewrapPosition, rewrap Rewrapper) RewrapProgress {
	progress := &ompb.RewrapProgress{Next: from, Current: map[string]bool{}}
	for until := time.Now().Add(rewrapStepTime); progress.Next != nil && time.Now().Before(until); {
		if err := c.rewrapPage(ctx, progress, until, rewrap); err != nil {
			progress.Error = err.Error()
			break
		}
	}
	return progress
}

// rewrapPage advances progress by one page. If the time is up earlier, it advances by at least one batch.
func (c *Client) rewrapPage(ctx context.Context, progress RewrapProgress, until time.Time, rewrap Rewrapper) error {
	from := &ompb.DataKeyPosition{Table: progress.Next.Table, Row: progress.Next.Row, WantPositions: true}
	state, err := c.BackupState(ctx, &ompb.GetBackupState{DataKeysFrom: from})
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(state.DataKeys.GetKeys(), rewrapBatch) {
		if progress.Seen > 0 && time.Now().After(until) {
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
	progress.Next = state.DataKeys.GetNext()
	return nil
}

// rewrapAll returns replacements for the data keys that need one. It notes current and unusable keys in progress.
func rewrapAll(ctx context.Context, keys []*ompb.DataKey, progress RewrapProgress,
	rewrap Rewrapper) (replacements []*ompb.ReplaceDataKeys_Replacement, _ error) {
	var mu sync.Mutex
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(rewrapCalls)
	for _, old := range keys {
		calls.Go(func() error {
			key, err := rewrap(ctx, dataKeyFrom(old))
			mu.Lock()
			defer mu.Unlock()
			if errors.Is(err, ErrUnusableKey) {
				progress.Skipped = err.Error()
				return nil
			} else if err != nil {
				return err
			}
			progress.Current[ompb.KindAndKey(key.Kind, key.KeyID+":"+key.KeyChecksum)] = true
			if !bytes.Equal(key.Wrapped, old.Wrapped) {
				replacements = append(replacements, &ompb.ReplaceDataKeys_Replacement{Position: old.Position,
					OldWrapped: old.Wrapped, Wrapped: key.Wrapped, KeyId: key.KeyID, KeyChecksum: key.KeyChecksum})
			}
			return nil
		})
	}
	err := calls.Wait()
	return replacements, err
}
