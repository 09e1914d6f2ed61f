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

	mu             sync.Mutex
	address, pages string // "" while no om is ready
	conns          map[net.Conn]bool
	tables         tablesLocation
}

// startJournalOM starts om and waits until it is ready, or has failed with both its existing and rebuilt tables.
func startJournalOM(ctx context.Context, c *Cluster, set *disks.Set, key []byte) (p *journalOM, err error) {
	p = &journalOM{c: c, set: set, log: c.log("om"), began: time.Now(), conns: map[net.Conn]bool{}}
	// The address "om" is a placeholder, because p.dial connects to whichever om runs at the time.
	p.client, err = omclient.New([]string{"om"}, omclient.Options{RPC: rpc.ClientOptions{Key: key, Dial: p.dial},
		Progress: set.SlowProgress, Log: c.log("client")})
	if err != nil {
		return nil, err
	}
	c.awaitMetadataFolder(ctx)
	started := make(chan error, 1)
	c.background(func(ctx context.Context) { p.keepRunning(ctx, started) })
	c.onClose(p.client.Close)
	select {
	case err = <-started:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	group, err := p.Submit(ctx, ompb.New(&ompb.GetGroup{})) // waits for the next om if this one has failed already
	cluster := group.GetGroup().GetClusterId()              // "" without a response
	p.client.Join(cluster)                                  // from now on, the client accepts only this cluster
	return p, err
}

// keepRunning restarts om whenever it exits, until ctx is done. After the first failure, om reuses its tables if their
// disk works. After further failures, the tables are rebuilt, on another disk if possible. started gets nil when the
// first om is ready, or the error if the start is given up.
func (p *journalOM) keepRunning(ctx context.Context, started chan<- error) {
	var tables tablesLocation
	var wasReady atomic.Bool
	reportReady := sync.OnceFunc(func() {
		wasReady.Store(true)
		started <- nil
	})
	failures := 0 // in a row
	var pause time.Duration
	for ticks.Sleep(ctx, pause) {
		began := time.Now()
		var err error
		if tables, err = p.chooseLocation(ctx, tables, failures); err == nil {
			err = p.run(ctx, tables, reportReady)
		}
		if time.Since(began) > longestPause && wasReady.Load() {
			failures = 0
		}
		failures++
		if errors.Is(err, errTablesFull) || errors.Is(err, errDiskLeaves) {
			failures = max(failures, 2) // skip the second try with the same tables
		}
		isRefused := errors.Is(err, ErrMetadataRefused)
		if isRefused {
			err = ozerr.New(ozerr.Unavailable, "the metadata is older than the data: %v. Mount the disks with the "+
				`newer metadata. If they are lost for good, see "Too many disks are lost" in docs/guides/disks.md`, err)
			p.c.fail(err)
		}
		isHopeless := isRefused || failures > 2 // two tries with the same tables, and one with rebuilt ones
		switch {
		case ctx.Err() != nil:
			return
		case !wasReady.Load() && isHopeless:
			started <- err
			return
		case isRefused:
			return
		case errors.Is(err, errDiskLeaves): // the operator has asked for that
			p.log.Info().Str("folder", tables.dir).Msg(err.Error())
			pause = 0
		default:
			p.restarts.add(err)
			pause = pauseAfterFailure(p.log, err, tables.dir, failures)
		}
	}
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

// settings returns the settings of an om with its tables at a location. om reads its key files from the same disk,
// unless the tables are in Options.TablesDir, which has no keys.
func (p *journalOM) settings(tables tablesLocation) (*conf.Config, error) {
	keyDisk := p.set.MostFreeSpace("")
	if keyDisk == nil {
		return nil, errNoDisk
	}
	if tables.disk.ID() != "" { // a disk of the store; Options.TablesDir has no id
		keyDisk = tables.disk
	}
	settings, err := p.c.omSettings(tables.dir, keyDisk.Path, map[string]string{
		"ozone.om.s3.secret.key.file": filepath.Join(keyDisk.Path, disks.SecretKey),
		"mini.om.encoding.default":    p.c.scheme(),
		"mini.log.level":              "error",
	})
	if err != nil {
		return nil, err
	}
	// om gets a free port, because this process listens at the configured address and passes the requests on.
	err = settings.Set(omAddressKey, p.c.freePort(), "local")
	return settings, err
}

// connect serves the journal to a new om process over its links. When that om says that it is ready, its tables are
// recorded in the labels, it gets the clients' requests, and onReady is called. After disconnect, the om gets no
// requests and cannot write.
func (p *journalOM) connect(links []net.Conn, tables tablesLocation, onReady func()) (disconnect func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	disconnect = func() {
		cancel()
		serving.Wait()
		p.switchTo("", "", tables) // no address, until the next om is ready
	}
	handleReady := func(address, pages string) error {
		if err := p.set.SetTables(ctx, filepath.Base(tables.dir)); err != nil {
			return err
		}
		p.switchTo(address, pages, tables)
		p.dropOldTables(tables)
		onReady()
		return nil
	}
	for _, conn := range links {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		serving.Go(func() { serveJournal(conn, p.set.Journal(ctx), p.set, handleReady) })
	}
	return disconnect
}

// switchTo sends all further requests to the om at an address. It closes the connections to the previous
// om, which may hang without closing them itself.
func (p *journalOM) switchTo(address, pages string, tables tablesLocation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.address = address
	p.pages = pages
	p.tables = tables
	p.answered.Store(int64(time.Since(p.began))) // the silence of the previous om does not count against this one
	for conn := range p.conns {
		_ = conn.Close()
	}
	clear(p.conns)
}

var errStarting = errors.New(
	"the metadata server is starting, and may have to build its database from the journal first")

// dial connects to whichever om runs now, and remembers the connection so that switchTo can close it.
func (p *journalOM) dial(ctx context.Context, _ string) (net.Conn, error) {
	p.mu.Lock()
	address := p.address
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

// Submit sends a request to om, and repeats it while om is replaced.
func (p *journalOM) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	resp, err := p.client.Submit(ctx, req)
	if err == nil && req.Operation().GetKind() == ompb.Operation_READ {
		p.answered.Store(int64(time.Since(p.began)))
	} else if err == nil && req.Operation().GetKind() == ompb.Operation_CHANGE {
		p.changed.Store(true)
	}
	return resp, err
}

// quiet returns the time since om last answered a read.
func (p *journalOM) quiet() time.Duration {
	return time.Since(p.began) - time.Duration(p.answered.Load())
}

// trouble returns why om does not answer, nil if it does.
func (p *journalOM) trouble() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch quiet := p.quiet(); {
	case p.address == "":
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
	return p.pages
}
