// The store heals itself from its backup. While blocks have no good copy, a gateway offers the backup to om, which
// repairs their containers with the backup as a further source.

package backup

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// serveMissing lets datanodes fetch the blocks that the store has lost from the backup, for as long as
// offerWhileMissing runs. There are two possible sources:
//   - the current backup, if this gateway is the one that writes it;
//   - the restore point from which the store was recently restored.
func (s *Service) serveMissing(ctx context.Context, state *ompb.BackupState) {
	w := s.writer.Load()
	if w == nil && !s.servesRestoredPoint(state) {
		return // this gateway has neither source
	}
	address, closeServer, err := s.listen(ctx)
	if err != nil {
		s.log.Error().Err(err).Msg("lost data cannot be fetched from the backup, will retry")
		return
	}
	ctx, cancelDownloads := context.WithCancel(ctx)
	defer func() {
		closeServer()
		cancelDownloads()
		s.closeSources() // waits for the downloads
	}()

	if s.servesRestoredPoint(state) {
		closePoint := ticks.Go(ctx, func(ctx context.Context) { s.keepPointOpen(ctx, state.Restore) })
		defer closePoint()
	}
	s.offerWhileMissing(ctx, w, address, state)
}

// offerWhileMissing periodically tells om that lost blocks can be fetched from address, and keeps the served blocks up
// to date with the backup that w writes. w is nil if this gateway writes no backup. offerWhileMissing returns when no
// block is missing any more, or when w is no longer the gateway's Writer.
func (s *Service) offerWhileMissing(ctx context.Context, w *Writer, address string, state *ompb.BackupState) {
	var servedPacks *[]*backuppb.Pack
	for state.Lacking && ticks.Sleep(ctx, offerEvery) {
		if s.writer.Load() != w {
			return
		}
		if w != nil && w.packs.Load() != servedPacks { // w publishes a new list of its files after each backup round
			servedPacks = w.packs.Load()
			s.serveNewest(ctx, w, NewCatalog(*servedPacks))
		}

		// The request always fetches the new state. It names our address only if there is something to serve: the
		// backup of w, or the point from which the store was restored.
		request := &ompb.GetBackupState{}
		restoredPointIsOpen := s.restoredNode.Load() != nil
		offersRestoredPoint := restoredPointIsOpen && s.servesRestoredPoint(state)
		if w != nil || offersRestoredPoint {
			request.Address = address
		}
		if newState, err := s.store.Client.BackupState(ctx, request); err == nil {
			state = newState
		}
	}
}

// servesRestoredPoint reports whether this gateway should answer reads of lost blocks from the restore point from which
// the store was restored. That point is used for one retention period after the restore.
func (s *Service) servesRestoredPoint(state *ompb.BackupState) bool {
	if state.Restore == nil { // the store was never restored
		return false
	}
	restoredAt := time.UnixMicro(int64(state.Recovery)) // the id of a recovery is its time
	if time.Since(restoredAt) > s.cfg.Keep {
		return false
	}

	// A restored store makes no backups until it is resumed. Once it does, the reads are left to the gateway with the
	// backup lease, because that gateway knows the newer blocks too.
	makesBackups := !state.Restore.Paused && s.cfg.To != ""
	if makesBackups {
		return s.leased.Load()
	}
	return true
}

// keepPointOpen opens the restore point from which the store was restored, and makes its blocks available to
// Service.Read. It retries until the point opens, and returns only when ctx ends.
func (s *Service) keepPointOpen(ctx context.Context, restored *ompb.RestoreInfo) {
	for pause := time.Duration(0); ticks.Sleep(ctx, pause); pause = watchEvery {
		node, err := s.openPoint(ctx, restored)
		if err == nil {
			s.restoredNode.Store(node)
			node.wait() // until ctx has ended and the node's downloads have finished
			return
		}
		isFirstAttempt := pause == 0
		if isFirstAttempt && ctx.Err() == nil {
			s.log.Error().Err(err).Msg("the restore cannot read the backup, will retry")
		}
	}
}

// serveNewest serves a catalog of the Writer's packs. Reads from the catalog before it go on.
func (s *Service) serveNewest(ctx context.Context, w *Writer, catalog *Catalog) {
	if d := s.newestNode.Load(); d != nil {
		d.catalog.Store(catalog)
	} else {
		s.newestNode.Store(newDatanode(ctx, w.repo, catalog, s.cfg.buffers()))
	}
}

// closeSources forgets what serveMissing has served, after its context has ended.
func (s *Service) closeSources() {
	s.restoredNode.Store(nil)
	if d := s.newestNode.Swap(nil); d != nil {
		d.wait()
	}
}
