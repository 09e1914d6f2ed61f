package standalone

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

const (
	// diskStore.watch regularly sends reads to om. If om answers none for shortSilence, its disk is
	// checked. If it answers none for silence, om is considered down.
	shortSilence = watchInterval + time.Second
	silence      = 3 * watchInterval
	// longestPause is the maximum delay before a failed om is restarted. If om ran for longer than
	// this, the count of failures is reset.
	longestPause = time.Minute
)

// omProcess keeps the om of a store on several disks running. om is a process of its own because badger maps its
// files into memory: a read error kills the process, and a disk that hangs stops all its goroutines.
type omProcess struct {
	c        *Cluster
	set      *disks.Set
	log      zerolog.Logger
	client   *omclient.Client // of whichever process runs
	answered atomic.Int64     // when om last answered a read, as the time since began
	changed  atomic.Bool      // om has made a change since watchDisk last looked
	began    time.Time
	restarts omRestarts

	mu             sync.Mutex
	address, pages string // "" while no om is ready
	conns          map[net.Conn]bool
	place          tablesPlace
}

// startOMProcess starts om and waits until it is ready, or has failed with both its existing and rebuilt tables.
func startOMProcess(ctx context.Context, c *Cluster, set *disks.Set, key []byte) (p *omProcess, err error) {
	p = &omProcess{c: c, set: set, log: c.log("om"), began: time.Now(), conns: map[net.Conn]bool{}}
	p.client, err = omclient.New([]string{"om"}, omclient.Options{RPC: rpc.ClientOptions{Key: key, Dial: p.dial},
		Progress: set.SlowProgress, Log: c.log("client")})
	if err != nil {
		return nil, err
	}
	started := make(chan error, 1)
	c.background(func(ctx context.Context) { p.keepRunning(ctx, started) })
	c.parts = append(c.parts, p.client.Close)
	select {
	case err = <-started:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	group, err := p.Submit(ctx, ompb.New(&ompb.GetGroup{})) // waits for the next om if this one has failed already
	p.client.Join(group.GetGroup().GetClusterId())
	return p, err
}

// keepRunning restarts om whenever it exits, until ctx is done. After the first failure, om reuses its
// tables if their disk works. After further failures, the tables are rebuilt, on another disk if possible.
func (p *omProcess) keepRunning(ctx context.Context, started chan<- error) {
	var place tablesPlace
	var wasReady atomic.Bool
	report := sync.OnceFunc(func() { wasReady.Store(true); started <- nil })
	for failures, pause := 0, time.Duration(0); ticks.Sleep(ctx, pause); {
		began, err := time.Now(), error(nil)
		if place, err = p.choosePlace(ctx, place, failures); err == nil {
			err = p.run(ctx, place, report)
		}
		if time.Since(began) > longestPause && wasReady.Load() {
			failures = 0
		}
		failures++
		if errors.Is(err, errTablesFull) {
			failures = max(failures, 2) // no second try in the same place
		}
		exit, _ := errors.AsType[*exec.ExitError](err)
		if exit != nil && exit.ExitCode() == exitRefused {
			err = ozerr.New(ozerr.Unavailable, "the metadata is older than the data: %v. Mount the disks with the "+
				`newer metadata. If they are lost for good, see "Too many disks are lost" in docs/one-server.md`, err)
			p.c.fail(err)
		}
		switch final := exit != nil && exit.ExitCode() == exitRefused; {
		case ctx.Err() != nil:
			return
		case !wasReady.Load() && (final || failures > 2):
			started <- err
			return
		case final:
			return
		}
		p.restarts.add(err)
		pause = min(time.Second<<min(failures, 10)/8, longestPause)
		p.log.Error().Err(err).Str("folder", place.dir).Dur("again_in", pause).Msg("the metadata server has failed")
	}
}

// run runs one om until it exits, its disk fails, or ctx is done. It calls report when om is ready.
func (p *omProcess) run(ctx context.Context, place tablesPlace, report func()) error {
	cmd, err := p.command(place)
	if err != nil {
		return err
	}
	disconnect, err := p.connect(cmd, place, report)
	defer disconnect()
	if err != nil {
		closeInherited(cmd)
		return err
	}
	return superviseOM(ctx, cmd, p.log, func(ctx context.Context) error { return p.watchDisk(ctx, place) })
}

func closeInherited(cmd *exec.Cmd) {
	for _, f := range cmd.ExtraFiles {
		_ = f.Close() // om has its own
	}
}

// superviseOM runs the process of an om until it exits or watch returns, and returns the reason. If watch returns an
// error, the om is killed, and otherwise stopped. The context of watch ends with ctx or with the process.
func superviseOM(ctx context.Context, cmd *exec.Cmd, log zerolog.Logger, watch func(context.Context) error) error {
	output := &omOutput{log: log}
	cmd.Stderr = output
	if ctx.Err() != nil { // the caller could not examine the disks, so cmd may name the wrong directory
		closeInherited(cmd)
		return ctx.Err()
	}
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	closeInherited(cmd)
	if err != nil {
		return err
	}
	alive, ended := context.WithCancelCause(context.Background())
	go func() { ended(output.explain(cmd.Wait())) }() // never ends if om hangs in the kernel
	defer cmd.Process.Kill()                          //nolint:errcheck // it has usually ended
	watching, stop := context.WithCancel(ctx)
	defer context.AfterFunc(alive, stop)()
	defer stop()
	if err := watch(watching); err != nil {
		return err
	}
	_ = input.Close() // tells om to stop
	ticks.Sleep(alive, slowStop)
	return context.Cause(alive)
}

func (p *omProcess) command(place tablesPlace) (*exec.Cmd, error) {
	keys := p.set.Roomiest("")
	if keys == nil {
		return nil, errNoDisk
	} else if place.disk.ID() != "" {
		keys = place.disk
	}
	settings, err := p.c.omSettings(place.dir, keys.Path, map[string]string{
		"ozone.om.s3.secret.key.file": filepath.Join(keys.Path, disks.SecretKey),
		"mini.om.encoding.default":    p.c.scheme(),
		"mini.log.level":              "error",
	})
	if err == nil { // this process listens at the configured address, and passes the requests on
		err = settings.Set(omAddressKey, p.c.freePort(), "local")
	}
	if err != nil {
		return nil, err
	}
	cmd := p.c.opts.OM()
	cmd.Env = append(cmd.Env, settings.Environ()...)
	return cmd, nil
}

// connect creates the sockets through which the om that cmd starts reaches the journal. After
// disconnect is called, that om receives no requests and cannot write.
func (p *omProcess) connect(cmd *exec.Cmd, place tablesPlace, report func()) (disconnect func(), err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	disconnect = func() {
		cancel()
		serving.Wait()
		p.switchTo("", "", place)
	}
	ready := func(address, pages string) error {
		if err := p.set.SetTables(ctx, filepath.Base(place.dir)); err != nil {
			return err
		}
		p.switchTo(address, pages, place)
		p.dropOldTables(place)
		report()
		return nil
	}
	for range 3 {
		conn, file, err := socketPair()
		if err != nil {
			return disconnect, err
		}
		cmd.ExtraFiles = append(cmd.ExtraFiles, file)
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		serving.Go(func() { serveJournal(conn, p.set.Journal(ctx), p.set, ready) })
	}
	return disconnect, nil
}

// switchTo sends all further requests to the om at an address. It closes the connections to the previous
// om, which may hang without closing them itself.
func (p *omProcess) switchTo(address, pages string, place tablesPlace) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.address, p.pages, p.place = address, pages, place
	p.answered.Store(int64(time.Since(p.began)))
	for conn := range p.conns {
		_ = conn.Close()
	}
	clear(p.conns)
}

var errStarting = errors.New(
	"the metadata server is starting, and may have to build its database from the journal first")

func (p *omProcess) dial(ctx context.Context, _ string) (net.Conn, error) {
	p.mu.Lock()
	address := p.address
	p.mu.Unlock()
	if address == "" {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errStarting}
	}
	conn, err := rpc.TCP{}.Dial(ctx, address)
	if err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.conns[conn] = true
	}
	return conn, err
}

// Submit sends a request to om, and repeats it while om is replaced.
func (p *omProcess) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	resp, err := p.client.Submit(ctx, req)
	if err == nil && req.Operation().GetKind() == ompb.Operation_READ {
		p.answered.Store(int64(time.Since(p.began)))
	} else if err == nil && req.Operation().GetKind() == ompb.Operation_CHANGE {
		p.changed.Store(true)
	}
	return resp, err
}

// quiet returns the time since om last answered a read.
func (p *omProcess) quiet() time.Duration {
	return time.Since(p.began) - time.Duration(p.answered.Load())
}

// trouble returns why om does not answer, nil if it does.
func (p *omProcess) trouble() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch quiet := p.quiet(); {
	case p.address == "":
		return errStarting
	case quiet > silence:
		return fmt.Errorf("the metadata server, whose database is in %s, "+
			"has not answered for %s", p.place.dir, quiet.Round(time.Second))
	}
	return nil
}

func (p *omProcess) pagesAddress() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pages
}

// omOutput forwards om's log, and remembers why om exited: the panic message, or else the last line.
type omOutput struct {
	log         zerolog.Logger
	last, panic string
	unfinished  string // Go's runtime writes its lines in pieces
}

// longestLine is the size in bytes at which omOutput flushes an unfinished line.
const longestLine = 1 << 20

func (o *omOutput) Write(p []byte) (int, error) {
	text := o.unfinished + string(p)
	end := strings.LastIndexByte(text, '\n') + 1
	if len(text)-end >= longestLine {
		end = len(text)
	}
	o.unfinished = text[end:]
	for line := range strings.Lines(strings.TrimSpace(text[:end])) {
		previous := o.last
		o.last = strings.TrimSpace(line)
		if o.panic != "" {
			o.log.Debug().Msg(o.last)
			continue
		}
		if strings.HasPrefix(line, "panic:") || strings.HasPrefix(line, "fatal error:") {
			o.panic = o.last
		}
		var entry struct{ Level, Message, Error, Lib string }
		if json.Unmarshal([]byte(line), &entry) != nil {
			o.log.Warn().Msg(o.last)
			continue
		}
		level := zerolog.WarnLevel
		if entry.Lib == "raft" { // its lines about elections and retries are routine, and om reports what lasts
			level = zerolog.InfoLevel
		}
		if entry.Message != "ended" { // keepRunning reports that
			o.log.WithLevel(level).RawJSON("line", []byte(o.last)).Msg(entry.Message)
		}
		o.last = cmp.Or(entry.Error, entry.Message)
		if entry.Level == zerolog.LevelWarnValue { // a warning is no reason to exit
			o.last = previous
		}
	}
	return len(p), nil
}

func (o *omOutput) explain(exit error) error {
	_, _ = o.Write([]byte("\n")) // ends the last line; never fails
	return fmt.Errorf("%w: %s", cmp.Or(exit, errors.New("the metadata server has stopped")), cmp.Or(o.panic, o.last))
}
