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

// serveMissing helps to repair a store that has lost blocks. It runs a server from which datanodes can fetch the
// backup's copies, until no block is missing any more or the gateway's Writer changes. There are two possible sources:
//   - the current backup, if this gateway is the one that writes it;
//   - the restore point from which the store was recently restored.
func (s *Service) serveMissing(ctx context.Context, state *ompb.BackupState) {
	// The Writer is nil unless this gateway writes the backup. A later Writer may use another repository, so this call
	// serves only the files of w.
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
		s.closeSources() // drops the sources that the calls below open, and waits for their downloads
	}()

	if s.servesRestoredPoint(state) { // opening the point may take many attempts, so do it in the background
		stopGoroutine := ticks.Go(ctx, func(ctx context.Context) { s.keepPointOpen(ctx, state.Restore) })
		defer stopGoroutine()
	}
	s.advertiseWhileMissing(ctx, w, address, state) // keeps telling om our address, and blocks until we are done
}

// advertiseWhileMissing periodically tells om that missing blocks can be fetched from address. It returns when om no
// longer reports such blocks (state.Lacking), or when w is no longer the gateway's Writer.
//
// w is nil if this gateway writes no backup. The gateway then serves only the point from which the store was restored.
func (s *Service) advertiseWhileMissing(ctx context.Context, w *Writer, address string, state *ompb.BackupState) {
	var servedPacks *[]*backuppb.Pack
	for state.Lacking && ticks.Sleep(ctx, advertiseEvery) {
		if s.writer.Load() != w {
			return
		}

		// Keep up with the growing backup. After each round, w stores a pointer to a new list of its pack files, so a
		// different pointer means that our list is outdated.
		if w != nil && w.packs.Load() != servedPacks {
			servedPacks = w.packs.Load()
			s.serveNewest(ctx, w, NewCatalog(*servedPacks))
		}

		// om has no separate call for advertising: the address is piggybacked on the poll for its state.
		poll := &ompb.GetBackupState{}
		if s.hasBlocksToServe(w, state) {
			poll.Address = address
		}
		if newState, err := s.store.Client.BackupState(ctx, poll); err == nil { // after an error, just poll again
			state = newState
		}
	}
}

// hasBlocksToServe reports whether this gateway has a source for lost blocks: the backup that w writes, or the restore
// point from which the store was restored.
func (s *Service) hasBlocksToServe(w *Writer, state *ompb.BackupState) bool {
	restoredPointIsOpen := s.restoredNode.Load() != nil
	hasRestoredPoint := restoredPointIsOpen && s.servesRestoredPoint(state)
	return w != nil || hasRestoredPoint
}

// servesRestoredPoint reports whether this gateway should serve the restore point that the store was restored from.
// For one retention period after the restore, that point remains a source for blocks that the store loses.
func (s *Service) servesRestoredPoint(state *ompb.BackupState) bool {
	if state.Restore == nil { // the store was never restored
		return false
	}
	if time.Since(restoreTime(state)) > s.cfg.Keep {
		return false
	}

	// Once the store makes backups of its own, only the gateway that writes them (the holder of the backup lease)
	// should serve lost blocks, because it has the newer blocks too. Until then, any gateway will do.
	hasBackupDestination := s.cfg.To != ""
	makesBackups := hasBackupDestination && !state.Restore.Paused
	if makesBackups {
		return s.leased.Load()
	}
	return true
}

// restoreTime returns when the store was last restored, or its metadata recovered. om counts both as a recovery, and
// identifies a recovery by its time. The result is in 1970 if neither has ever happened.
func restoreTime(state *ompb.BackupState) time.Time { return time.UnixMicro(int64(state.Recovery)) }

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

// serveNewest makes Service.Read answer from catalog, the index of the backup that w writes. The first call creates the
// simulated datanode for that. Later calls only replace its catalog, so that running reads are not disturbed.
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
