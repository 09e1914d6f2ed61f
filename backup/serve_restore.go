package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/system/bootid"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// offerEvery is how often a gateway tells om that it serves the backup.
	offerEvery = time.Second
	// reopenAfter is the pause after the backup could not be opened.
	reopenAfter = 3 * time.Second
	// watchEvery is how often a gateway asks om, outside of a restore, whether any blocks are missing.
	watchEvery = 10 * time.Second
)

// Read implements client.Blocks for ompb.BackupNode. Just after a start, it waits until the backup is open.
func (s *Service) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	if req.ProgressMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, time.Duration(req.ProgressMs)*time.Millisecond,
			ozerr.New(ozerr.InProgress, "the block is being fetched from the backup"))
		defer cancel()
	}
	if err := await(ctx, s.readsUnblocked); err != nil {
		return nil, nil, err
	}
	// There are two sources, and each may be nil: the point from which the store was restored, and the newest packs.
	restored := s.restoredNode.Load()
	newest := s.newestNode.Load()
	if newest != nil {
		resp, data, err := newest.read(ctx, req, buf)
		failed := err != nil && !errors.Is(err, ozerr.InProgress)
		if !failed || restored == nil { // otherwise the restored point may still have the block
			return resp, data, err
		}
	}
	if restored != nil {
		return restored.read(ctx, req, buf)
	}
	return nil, nil, ozerr.New(ozerr.Unavailable, `the backup is not open; "ozone admin status" says why`)
}

// await waits until done is closed. If the read's time limit expires first, await returns
// ozerr.InProgress, which tells the client to ask again.
func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	if cause := context.Cause(ctx); errors.Is(cause, ozerr.InProgress) {
		return cause
	}
	return ozerr.Ended(ctx, "reading from the backup")
}

// Write implements client.Blocks. It always fails.
func (s *Service) Write(context.Context, *dnpb.WriteRequest, []byte) error {
	return ozerr.New(ozerr.NotSupported, "a backup is only read")
}

// serveRestore serves the blocks of the backup whenever om needs them: during a restore, and while blocks are missing.
func (s *Service) serveRestore(ctx context.Context) {
	request := &ompb.GetBackupState{}
	// After a start, Read and AwaitOffer wait for this function. They must also go on if there is nothing to serve.
	unblockReads := sync.OnceFunc(func() { close(s.readsUnblocked) })
	defer unblockReads()
	defer s.noteOffered()
	if s.cfg.From == "" {
		return
	}
	for pause := time.Duration(0); ticks.Sleep(ctx, pause); {
		state, err := s.store.Client.BackupState(ctx, request)
		pause = offerEvery
		if err != nil {
			continue
		}
		if !state.Restoring {
			unblockReads()
			s.noteOffered()
			pause = watchEvery
			if state.Lacking {
				s.serveMissing(ctx, state)
			}
			continue
		}
		// If the last attempt has failed, the request above has just told om why. Only now wait before the next one.
		if request.Error != "" && !ticks.Sleep(ctx, max(pause, reopenAfter)) {
			return
		}
		pause = 0
		err = s.servePoint(ctx, state.Restore, unblockReads)
		if err == nil || ctx.Err() != nil {
			request.Error = ""
			continue
		}
		unblockReads()
		if request.Error != err.Error() {
			s.log.Error().Err(err).Msg("the restore cannot read the backup, will retry")
		}
		request.Error = err.Error()
	}
}

// AwaitOffer waits a few seconds at most until om knows where the backup is served, or does not need it. Before that,
// the objects of a restored cluster cannot be read.
func (s *Service) AwaitOffer() { ticks.Sleep(s.offered, 3*offerEvery) }

// openSource opens the backup from which the store was restored.
func (s *Service) openSource(ctx context.Context, restored *ompb.RestoreInfo) (*backend.Backend, error) {
	where := s.cfg.BackendOptions(s.cfg.From)
	if ns := restored.GetAttackedNs(); ns != 0 {
		where.Attacked = time.Unix(0, ns)
	}
	return backend.Open(ctx, where, false)
}

// openPoint returns a datanode with the blocks of the restored point, which works until ctx ends.
func (s *Service) openPoint(ctx context.Context, restored *ompb.RestoreInfo) (*datanode, error) {
	repo, err := s.openSource(ctx, restored)
	if err != nil {
		return nil, err
	}
	points, err := Points(ctx, repo)
	if backend.UnlessHidden(err) != nil {
		return nil, err
	}
	i := slices.IndexFunc(points, func(p Point) bool { return p.Name() == restored.GetPoint() })
	if i < 0 { // err is nil or ErrHidden, which would explain why the point is missing
		return nil, cmp.Or(err,
			fmt.Errorf("%s lacks %s, from which this store was restored", repo, restored.GetPoint()))
	}
	point, err := load(ctx, repo, points, points[i], withBlocks)
	if err != nil {
		return nil, err
	}
	return newDatanode(ctx, repo, NewCatalog(point.Packs()), s.cfg.buffers()), nil
}

// servePoint serves a restore point until om no longer needs it. It calls opened once the attempt to
// open the point has finished, to release waiting reads.
func (s *Service) servePoint(ctx context.Context, restored *ompb.RestoreInfo, opened func()) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	address, closeServer, err := s.listen(ctx)
	if err != nil {
		return err
	}
	stopOffering := func() {}
	// Each attempt calls noteOffered, which cancels the context s.offered.
	isFirstAttempt := s.offered.Err() == nil
	if isFirstAttempt { // reads wait for this attempt, so the address can be offered before the backup is open
		stopOffering = ticks.Go(ctx, func(ctx context.Context) { s.offer(ctx, address, func() error { return nil }) })
	}
	d, err := s.openPoint(ctx, restored)
	stopOffering()
	if err != nil {
		s.noteOffered()
		opened() // first, because closeServer waits for the reads
		closeServer()
		return err
	}
	s.restoredNode.Store(d)
	opened()
	s.offer(ctx, address, d.trouble) // returns when the restore has ended
	s.restoredNode.Store(nil)
	closeServer()
	stop() // cancels the downloads of d
	d.wait()
	return nil
}

// offer tells om periodically where the backup is served, until the restore has ended.
// trouble returns why the backup cannot be read at present, or nil. om gets that error with each offer.
func (s *Service) offer(ctx context.Context, address string, trouble func() error) {
	var folder *ompb.BackupFolder
	if backend.IsFolder(s.cfg.From) {
		folder = &ompb.BackupFolder{BootId: bootid.Read()}
		folder.Path, folder.Device = backend.Locate(ctx, s.cfg.From)
	}
	for ok := true; ok; ok = ticks.Sleep(ctx, offerEvery) {
		offer := &ompb.GetBackupState{Address: address, Folder: folder}
		if err := trouble(); err != nil {
			offer.Error = err.Error()
		}
		state, err := s.store.Client.BackupState(ctx, offer)
		if err != nil {
			continue
		}
		s.noteOffered()
		if !state.Restoring {
			return
		}
	}
}

// listen answers the reads of datanodes and other gateways. In secure mode only holders of the admin key can connect,
// and block tokens are not checked.
func (s *Service) listen(ctx context.Context) (address string, stop func(), err error) {
	l, err := cmp.Or[rpc.Network](s.cfg.Network, new(rpc.TCP)).Listen(s.cfg.Address)
	if err != nil {
		return "", nil, fmt.Errorf("mini.backup.address: %w", err)
	}
	if address, err = rpc.Advertised(ctx, l.Addr().String(), s.cfg.OMAddresses); err != nil {
		return "", nil, errors.Join(err, l.Close())
	}
	server := rpc.NewServer(s.log)
	server.Key = s.cfg.AdminKey
	rpc.Bulk(server, "dn.Read",
		func(ctx context.Context, req *dnpb.ReadRequest, _ []byte) (*dnpb.ReadResponse, rpc.Payload, error) {
			resp, data, err := s.Read(ctx, req, nil)
			return resp, rpc.Payload{Bytes: data}, err
		})
	s.running.Go(func() {
		if err := server.Serve(l); err != nil {
			s.log.Error().Err(err).Msg("the backup cannot be read over the network any more")
		}
	})
	return address, func() { _ = server.Close() }, nil
}
