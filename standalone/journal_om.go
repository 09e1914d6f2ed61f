package standalone

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

const (
	// diskStore.reconcile regularly sends reads to om. If om answers none for shortSilence, its disk is
	// checked. If it answers none for silence, om is considered down.
	shortSilence = watchInterval + time.Second
	silence      = 3 * watchInterval
)

// journalOM keeps the om of a store on several disks running, and connects it to the journal.
type journalOM struct {
	c        *Cluster
	set      *disks.Set
	log      zerolog.Logger
	client   *omclient.Client           // of whichever process runs
	answered atomic.Int64               // when om last answered a read, as the time since began
	changed  atomic.Bool                // om has made a change since watchDisk last looked
	leaving  atomic.Pointer[disks.Disk] // see vacate
	began    time.Time
	restarts omRestarts

	mu                     sync.Mutex
	rpcAddress, webAddress string // "" while no om is ready
	conns                  map[net.Conn]bool
	tables                 tablesLocation
}

// startJournalOM starts om as a child process that is restarted whenever it exits, and waits until om is ready for the
// first time. It fails if keepRunning gives up before that.
func startJournalOM(ctx context.Context, c *Cluster, set *disks.Set, adminKey []byte) (*journalOM, error) {
	var err error
	om := &journalOM{c: c, set: set, log: c.log("om"), began: time.Now(), conns: map[net.Conn]bool{}}
	// The address "om" is a placeholder, because om.dial connects to whichever process runs at the time.
	om.client, err = omclient.New([]string{"om"}, omclient.Options{
		RPC:      rpc.ClientOptions{Key: adminKey, Dial: om.dial},
		Progress: set.SlowProgress,
		Log:      c.log("client"),
	})
	if err != nil {
		return nil, err
	}

	c.awaitMetadataFolder(ctx) // its disk may be mounted late
	started := make(chan error, 1)
	c.background(func(ctx context.Context) { om.keepRunning(ctx, started) })
	c.onClose(om.client.Close)
	select {
	case err = <-started:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return nil, err
	}

	// Ask om for its cluster id, and have the client accept no other cluster from now on. If om has already exited
	// again, Submit waits for its successor. After an error the id is empty, which is harmless: the startup fails.
	resp, err := om.Submit(ctx, ompb.New(&ompb.GetGroup{}))
	om.client.Join(resp.GetGroup().GetClusterId())
	return om, err
}

// How keepRunning escalates when om fails several times in a row.
const (
	failuresUntilRebuild = 2                        // from here on, chooseLocation does not reuse the tables
	maxStartupFailures   = failuresUntilRebuild + 1 // rebuilt tables have not helped either
)

// keepRunning runs om, and restarts it whenever it exits, until ctx is done or restarting proves futile.
//
// started receives the outcome of the startup: nil when om is ready for the first time, or the error with which
// keepRunning gives up before that. It receives nothing if ctx ends first.
func (p *journalOM) keepRunning(ctx context.Context, started chan<- error) {
	var hasBeenReady atomic.Bool
	onReady := sync.OnceFunc(func() {
		hasBeenReady.Store(true)
		started <- nil
	})

	err := p.runWithRestarts(ctx, onReady, hasBeenReady.Load)
	if errors.Is(err, ErrMetadataRefused) {
		// om refuses metadata that is older than the data on the disks. This can also happen after the startup, when
		// nobody reads started, so stop the whole server.
		err = errMetadataTooOld(err)
		p.c.fail(err)
		if ctx.Err() != nil { // a refusal is the only error that runWithRestarts returns even after ctx has ended
			return
		}
	}
	if err != nil && !hasBeenReady.Load() {
		started <- err
	}
}

// runWithRestarts runs one om process after another, and calls onReady whenever one becomes ready. It returns nil when
// ctx is done. It gives up with om's error if om refuses its metadata, or keeps failing without ever having been ready.
func (p *journalOM) runWithRestarts(ctx context.Context, onReady func(), hasBeenReady func() bool) error {
	var tables tablesLocation // of om's database, which chooseLocation moves after repeated failures
	var failuresInARow int
	for ctx.Err() == nil {
		began := time.Now()
		var err error
		if tables, err = p.chooseLocation(ctx, tables, failuresInARow); err == nil {
			err = p.run(ctx, tables, onReady) // returns when om has exited
		}
		if errors.Is(err, ErrMetadataRefused) {
			return err
		}
		if ctx.Err() != nil {
			break
		}

		if hasBeenReady() && time.Since(began) > longestPause {
			failuresInARow = 0 // om has worked for a good while, so earlier failures no longer count
		}
		failuresInARow = countOMFailure(failuresInARow, err)
		if !hasBeenReady() && failuresInARow >= maxStartupFailures {
			return err
		}
		p.logExitAndBackOff(ctx, err, tables, failuresInARow)
	}
	return nil
}

// countOMFailure returns the new number of consecutive failures after om has exited with exitErr.
//
// After a first failure, om is normally retried with the same tables. That is pointless if their disk is full or is
// being removed. The count then jumps ahead to the value at which the tables are rebuilt elsewhere.
func countOMFailure(earlierFailures int, exitErr error) int {
	failures := earlierFailures + 1
	if errors.Is(exitErr, errTablesFull) || errors.Is(exitErr, errDiskLeaves) {
		return max(failures, failuresUntilRebuild)
	}
	return failures
}

// logExitAndBackOff logs why om has exited. After a failure, it then sleeps until om may be restarted or ctx ends.
func (p *journalOM) logExitAndBackOff(ctx context.Context, exitErr error, tables tablesLocation, failuresInARow int) {
	if errors.Is(exitErr, errDiskLeaves) { // not a failure: the operator is removing om's disk
		p.log.Info().Str("folder", tables.dir).Msg(exitErr.Error())
		return
	}
	p.restarts.add(exitErr)                                                // for "ozone admin status"
	pause := pauseAfterFailure(p.log, exitErr, tables.dir, failuresInARow) // also logs the failure
	ticks.Sleep(ctx, pause)
}

// errMetadataTooOld adds advice for the operator to om's refusal to run with outdated metadata.
func errMetadataTooOld(refusal error) error {
	return ozerr.New(ozerr.Unavailable, "the metadata is older than the data: %v. Mount the disks with the "+
		`newer metadata. If they are lost for good, see "Too many disks are lost" in docs/guides/disks.md`, refusal)
}

// run runs one om until it exits, its disk fails, or ctx is done. It calls report when om is ready.
func (p *journalOM) run(ctx context.Context, tables tablesLocation, report func()) error {
	settings, err := p.settings(tables)
	if err != nil {
		return err
	}
	process, err := p.c.launchOM(ctx, settings, journalLinks)
	if err != nil {
		return err
	}
	disconnect := p.connect(process.Links(), tables, report)
	defer disconnect()
	return superviseOM(ctx, process, func(ctx context.Context) error { return p.watchDisk(ctx, tables) })
}

// settings returns the configuration for an om process that keeps its tables (its database) at the given location.
func (p *journalOM) settings(tables tablesLocation) (*conf.Config, error) {
	const avoidNoDisk = ""
	anyWorkingDisk := p.set.MostFreeSpace(avoidNoDisk)
	if anyWorkingDisk == nil {
		return nil, errNoDisk
	}

	// Every data disk has the key files, so om normally reads them from the disk with its tables. But the user can give
	// the tables a separate folder (Options.TablesDir), which has neither key files nor a disk id.
	keyDisk := tables.disk
	if keyDisk.ID() == "" {
		keyDisk = anyWorkingDisk
	}
	settings, err := p.c.omSettings(tables.dir, keyDisk.Path, map[string]string{
		"ozone.om.s3.secret.key.file": filepath.Join(keyDisk.Path, disks.SecretKey),
		"mini.om.encoding.default":    p.c.scheme(),
		"mini.log.level":              "error", // om need not repeat this server's warnings about the settings
	})
	if err != nil {
		return nil, err
	}

	// om gets a free port, because this process listens at the configured address and passes the requests on.
	err = settings.Set(omAddressKey, p.c.anyPortAddress(), "local")
	return settings, err
}

// connect lets a newly launched om process read and write the journal over links, the sockets that it shares with this
// process. When that om reports that it is ready, connect routes the clients' requests to it, and calls onReady.
//
// tables is the folder of that om's database. After disconnect has returned, the om gets no more requests, and cannot
// write to the journal.
func (p *journalOM) connect(links []net.Conn, tables tablesLocation, onReady func()) (disconnect func()) {
	ctx, cancel := context.WithCancel(context.Background())
	handleReady := func(rpcAddress, webAddress string) error {
		// om's database is complete now. Record its folder on the disks, so that the next startup reuses the folder,
		// and dropOldTables spares it.
		if err := p.set.SetTables(ctx, filepath.Base(tables.dir)); err != nil {
			return err
		}
		p.switchTo(rpcAddress, webAddress, tables)
		p.dropOldTables(tables)
		onReady()
		return nil
	}

	var serving sync.WaitGroup
	for _, conn := range links {
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // makes serveJournal return
		serving.Go(func() { serveJournal(conn, p.set.Journal(ctx), p.set, handleReady) })
	}

	return func() {
		cancel()
		serving.Wait()
		const noAddress = "" // requests have nowhere to go until the next om is ready
		p.switchTo(noAddress, noAddress, tables)
	}
}

// switchTo directs all further requests to the om process with the given addresses, whose database is at tables. Empty
// addresses mean that no om is ready.
func (p *journalOM) switchTo(rpcAddress, webAddress string, tables tablesLocation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rpcAddress = rpcAddress
	p.webAddress = webAddress
	p.tables = tables
	p.resetSilenceTimer() // the new om must not count as unresponsive because its predecessor was

	// The previous om may hang without closing its connections, and the requests on them would go on waiting.
	for conn := range p.conns {
		_ = conn.Close()
	}
	clear(p.conns)
}

// resetSilenceTimer makes sinceLastAnswer count from now.
func (p *journalOM) resetSilenceTimer() { p.answered.Store(int64(time.Since(p.began))) }

var errStarting = errors.New(
	"the metadata server is starting, and may have to build its database from the journal first")

// dial connects to whichever om runs now, and remembers the connection so that switchTo can close it.
func (p *journalOM) dial(ctx context.Context, _ string) (net.Conn, error) {
	p.mu.Lock()
	address := p.rpcAddress
	p.mu.Unlock()
	if address == "" {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errStarting}
	}
	conn, err := p.c.opts.Host.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns[conn] = true
	return conn, nil
}

// Submit sends a request to om, and notes a success for the code that watches the health of om and its disk.
func (p *journalOM) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	resp, err := p.client.Submit(ctx, req) // retries while om is being restarted
	if err != nil {
		return resp, err
	}

	switch req.Operation().GetKind() {
	case ompb.Operation_READ:
		// The server sends a read every few seconds, so the answers serve as om's heartbeat.
		p.resetSilenceTimer()
	case ompb.Operation_CHANGE:
		// om has written to its disk, which tells watchDisk that the disk has not spun down.
		p.changed.Store(true)
	}
	return resp, nil
}

// sinceLastAnswer returns the time since om last answered a read.
func (p *journalOM) sinceLastAnswer() time.Duration {
	return time.Since(p.began) - time.Duration(p.answered.Load())
}

// whyDown returns why om does not answer, nil if it does.
func (p *journalOM) whyDown() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch quiet := p.sinceLastAnswer(); {
	case p.rpcAddress == "":
		return errStarting
	case quiet > silence:
		return fmt.Errorf("the metadata server, whose database is in %s, "+
			"has not answered for %s", p.tables.dir, quiet.Round(time.Second))
	}
	return nil
}

func (p *journalOM) pagesAddress() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.webAddress
}
