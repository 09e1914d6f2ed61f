package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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
	// advertiseEvery is how often a gateway tells om that it serves the backup.
	advertiseEvery = time.Second
	// retryPollAfter is the pause after om could not be asked for its state.
	retryPollAfter = advertiseEvery
	// reopenAfter is the pause after the backup could not be opened.
	reopenAfter = 3 * time.Second
	// watchEvery is how often a gateway asks om, outside of a restore, whether any blocks are missing.
	watchEvery = 10 * time.Second
)

// Read reads a block from the backup, as if the backup were a datanode. It implements client.Blocks for
// ompb.BackupNode. Just after a start, it waits until the backup is open.
func (s *Service) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	// The client wants a sign of life after ProgressMs. InProgress tells it to ask again, while the download goes on.
	if req.ProgressMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, time.Duration(req.ProgressMs)*time.Millisecond,
			ozerr.New(ozerr.InProgress, "the block is being fetched from the backup"))
		defer cancel()
	}
	if err := await(ctx, s.readsUnblocked); err != nil {
		return nil, nil, err
	}

	restored := s.restoredNode.Load() // reads the restore point from which the store was restored
	newest := s.newestNode.Load()     // reads the backup that this gateway is writing
	if newest == nil && restored == nil {
		return nil, nil, ozerr.New(ozerr.Unavailable, `the backup is not open; "ozone admin status" says why`)
	}
	if newest == nil {
		return restored.read(ctx, req, buf)
	}

	resp, data, err := newest.read(ctx, req, buf)
	failed := err != nil && !errors.Is(err, ozerr.InProgress)
	if failed && restored != nil { // the older source may still have the block
		return restored.read(ctx, req, buf)
	}
	return resp, data, err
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

// serveWhenNeeded polls om until ctx ends, and serves the blocks of the backup whenever om needs them: during a
// restore, and while the store has lost blocks.
func (s *Service) serveWhenNeeded(ctx context.Context) {
	// After a start, callers wait until the backup is served or turns out not to be needed. Never leave them hanging.
	defer s.endStartupAndUnblockReads()
	if s.cfg.From == "" { // no backup is configured
		return
	}

	restore := restoreAttempts{service: s}
	var untilNextPoll time.Duration
	for ticks.Sleep(ctx, untilNextPoll) {
		// The poll also tells om why we could not serve a restore, so that om can show the reason to the operator.
		state, err := s.store.Client.BackupState(ctx, &ompb.GetBackupState{Error: restore.lastFailure})
		switch {
		case err != nil:
			untilNextPoll = retryPollAfter

		case state.Restoring:
			if !restore.backOffIfFailed(ctx) {
				return
			}
			restore.serve(ctx, state.Restore) // blocks until the restore has ended, or serving has failed
			untilNextPoll = 0                 // om should learn of a failure at once

		default: // normal operation, with no restore to wait for
			s.endStartupAndUnblockReads()
			if state.Lacking {
				s.serveMissing(ctx, state)
			}
			untilNextPoll = watchEvery
		}
	}
}

// endStartupAndUnblockReads wakes the callers of Read and AwaitStartup that wait for the backup to be served.
func (s *Service) endStartupAndUnblockReads() {
	s.unblockReads()
	s.endStartup()
}

// restoreAttempts tracks a gateway's repeated attempts to serve the blocks for a restore.
type restoreAttempts struct {
	service     *Service
	lastFailure string // the error of the last attempt; "" if it has succeeded or was cancelled
}

// backOffIfFailed pauses if the last attempt has failed. It returns false if ctx ends during the pause.
func (a *restoreAttempts) backOffIfFailed(ctx context.Context) bool {
	return a.lastFailure == "" || ticks.Sleep(ctx, reopenAfter)
}

// serve makes one attempt to serve the backup until the restore has ended, and records the outcome in a.lastFailure.
func (a *restoreAttempts) serve(ctx context.Context, restored *ompb.RestoreInfo) {
	err := a.service.servePoint(ctx, restored)
	if err == nil || ctx.Err() != nil { // a cancellation is no failure
		a.lastFailure = ""
		return
	}

	a.service.unblockReads() // reads that wait for the backup should fail rather than hang
	if isNew := err.Error() != a.lastFailure; isNew {
		a.service.log.Error().Err(err).Msg("the restore cannot read the backup, will retry")
	}
	a.lastFailure = err.Error()
}

// AwaitStartup waits a few seconds at most until om knows where the backup is served, or does not need it. Before that,
// the objects of a restored cluster cannot be read.
func (s *Service) AwaitStartup() { ticks.Sleep(s.startup, 3*advertiseEvery) }

// openSource opens the backup from which the store was restored.
func (s *Service) openSource(ctx context.Context, restored *ompb.RestoreInfo) (*backend.Backend, error) {
	options := s.cfg.BackendOptions(s.cfg.From)
	// If the operator has told the restore when an attacker got access to the backup, keep ignoring all later files.
	if ns := restored.GetAttackedNs(); ns != 0 {
		options.Attacked = time.Unix(0, ns)
	}
	const create = false
	return backend.Open(ctx, options, create)
}

// openPoint opens the restore point from which the store was restored. It returns a simulated datanode, which answers
// reads of the point's blocks from the backup until ctx ends.
func (s *Service) openPoint(ctx context.Context, restored *ompb.RestoreInfo) (*datanode, error) {
	repo, err := s.openSource(ctx, restored)
	if err != nil {
		return nil, err
	}

	// ErrHidden means that the listing may be incomplete. That matters only if our point is not in it.
	points, listErr := Points(ctx, repo)
	if listErr != nil && !errors.Is(listErr, backend.ErrHidden) {
		return nil, listErr
	}
	i := slices.IndexFunc(points, func(p Point) bool { return p.Name() == restored.GetPoint() })
	if i < 0 {
		if listErr != nil {
			return nil, listErr
		}
		return nil, fmt.Errorf("%s lacks %s, from which this store was restored", repo, restored.GetPoint())
	}

	point, err := loadChain(ctx, repo, points, points[i], withBlocks)
	if err != nil {
		return nil, err
	}
	node := newDatanode(ctx, repo, NewCatalog(point.Packs()), s.cfg.buffers())
	if s.cfg.NoReadAhead {
		node.ahead = 0
	}
	return node, nil
}

// servePoint runs a server from which the cluster reads the blocks of the restore point that is being restored, and
// advertises the server's address to om. It returns when the restore has ended.
func (s *Service) servePoint(ctx context.Context, restored *ompb.RestoreInfo) error {
	ctx, cancelDownloads := context.WithCancel(ctx)
	defer cancelDownloads()
	address, closeServer, err := s.listen(ctx)
	if err != nil {
		return err
	}

	// Opening a large point takes a while. If this gateway is still starting, incoming reads wait for the point, so we
	// can advertise the address already.
	stopAdvertising := s.advertiseDuringStartup(ctx, address)
	node, err := s.openPoint(ctx, restored) // node serves the point's blocks as if it were a datanode
	stopAdvertising()
	if err != nil {
		s.endStartupAndUnblockReads() // waiting reads would block closeServer
		closeServer()
		return err
	}

	s.restoredNode.Store(node) // from now on, the server answers reads from node
	s.unblockReads()
	s.advertiseUntilRestored(ctx, address, node.trouble)

	// The order matters: first stop the reads, and only then the downloads on which they depend.
	s.restoredNode.Store(nil)
	closeServer()
	cancelDownloads()
	node.wait()
	return nil
}

// advertiseDuringStartup tells om that the backup is served at address, although the backup is not open yet. It does so
// in the background until stop is called.
//
// That is safe only while the gateway starts, because reads then wait for the backup to open. Later they would fail, so
// advertiseDuringStartup then does nothing.
func (s *Service) advertiseDuringStartup(ctx context.Context, address string) (stop func()) {
	if startupIsOver := s.startup.Err() != nil; startupIsOver {
		return func() {}
	}
	noTrouble := func() error { return nil }
	return ticks.Go(ctx, func(ctx context.Context) { s.advertiseUntilRestored(ctx, address, noTrouble) })
}

// advertiseUntilRestored tells om periodically that the backup is served at address, until the restore or ctx has
// ended. trouble returns why the backup cannot be read at present, or nil. Each request passes that error on to om.
func (s *Service) advertiseUntilRestored(ctx context.Context, address string, trouble func() error) {
	// For a backup in a folder, name the machine and the disk. om needs them to judge which failures the data survive.
	var folder *ompb.BackupFolder
	if backend.IsFolder(s.cfg.From) {
		folder = &ompb.BackupFolder{BootId: bootid.Read()}
		folder.Path, folder.Device = backend.Locate(ctx, s.cfg.From)
	}

	for {
		// One request both delivers the address and fetches the state of the restore. If it fails, it is just repeated.
		request := &ompb.GetBackupState{Address: address, Folder: folder}
		if err := trouble(); err != nil {
			request.Error = err.Error()
		}
		if state, err := s.store.Client.BackupState(ctx, request); err == nil {
			s.endStartup() // a starting gateway waits until om knows the address
			if !state.Restoring {
				return
			}
		}
		if !ticks.Sleep(ctx, advertiseEvery) {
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
	server.Bulk("dn.Read",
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
