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

// serveMissing serves the packs of the Writer, and those of the point from which the store was restored. It returns
// when no block is missing any more, or when this gateway has another Writer.
func (s *Service) serveMissing(ctx context.Context, state *ompb.BackupState) {
	w := s.writer.Load()
	if w == nil && !s.servesRestoredPoint(state) {
		return
	}
	address, closeServer, err := s.listen(ctx)
	if err != nil {
		s.log.Error().Err(err).Msg("lost data cannot be fetched from the backup, will retry")
		return
	}
	defer s.closeSources()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer closeServer()
	if s.servesRestoredPoint(state) {
		restored := state.Restore
		stopKeepingOpen := ticks.Go(ctx, func(ctx context.Context) { s.keepPointOpen(ctx, restored) })
		defer stopKeepingOpen()
	}
	var served *[]*backuppb.Pack
	for state.Lacking && ticks.Sleep(ctx, offerEvery) {
		if s.writer.Load() != w {
			return
		}
		if w != nil && w.packs.Load() != served { // a round has ended, and may have changed the packs
			served = w.packs.Load()
			s.serveNewest(ctx, w, NewCatalog(*served))
		}
		// The request always fetches the new state. It names our address only once there is something to serve.
		offer := &ompb.GetBackupState{}
		hasRestoredPoint := s.restoredNode.Load() != nil && s.servesRestoredPoint(state)
		if w != nil || hasRestoredPoint {
			offer.Address = address
		}
		if next, err := s.store.Client.BackupState(ctx, offer); err == nil {
			state = next
		}
	}
}

// servesRestoredPoint reports whether the store was restored within the retention period, and this gateway is to serve
// that point. Once the store makes backups, only the gateway with the lease does, because it knows the newer packs too.
func (s *Service) servesRestoredPoint(state *ompb.BackupState) bool {
	recent := state.Restore != nil && time.Since(time.UnixMicro(int64(state.Recovery))) <= s.cfg.Keep
	if !recent {
		return false
	}
	makesBackups := !state.Restore.Paused && s.cfg.To != ""
	return !makesBackups || s.leased.Load()
}

// keepPointOpen tries to open the restored point, and then serves the point until ctx is done.
func (s *Service) keepPointOpen(ctx context.Context, restored *ompb.RestoreInfo) {
	for pause := time.Duration(0); ticks.Sleep(ctx, pause); pause = watchEvery {
		d, err := s.openPoint(ctx, restored)
		if err == nil {
			s.restoredNode.Store(d)
			d.wait()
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
