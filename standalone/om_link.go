package standalone

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// The om of a store on several disks reaches its journal through the server, over inherited sockets: one for new
// entries, one for bases and reads, and one for the state of the disks, which must not wait behind the others. Once the
// server closes the sockets, that om can no longer change anything, even if it hangs and cannot be killed.

// exitRefused is om's exit code if it refuses to use its metadata. Rebuilding the tables elsewhere would not help.
const exitRefused = 3

// A call is a method of raftnode.Journal with its arguments, a question about the disks, or the message
// that om is ready.
type call struct {
	Method    string
	Index     uint64
	N         int
	Last      bool
	Previous  bool
	Data      []byte
	Addresses [2]string // of RPC and the web pages
}

type reply struct {
	Base, Last uint64
	BaseDue    bool
	Data       []byte
	Records    [][]byte
	Damage     []*ompb.Finding
	Disks      safety.DiskSet
	Error      string
}

// socketPair returns the server's end of a new connection, and the file for om.
func socketPair() (net.Conn, *os.File, error) {
	syscall.ForkLock.RLock() // no other child may inherit them
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, err
	}
	conn, err := connOf(fds[0])
	return conn, os.NewFile(uintptr(fds[1]), "journal"), err
}

func connOf(fd int) (net.Conn, error) {
	f := os.NewFile(uintptr(fd), "journal")
	defer f.Close()
	return net.FileConn(f)
}

// serveJournal answers the calls of an om until the connection ends.
func serveJournal(conn net.Conn, j raftnode.Journal, set *disks.Set, ready func(rpc, pages string) error) {
	in, out := gob.NewDecoder(conn), gob.NewEncoder(conn)
	for c := (call{}); in.Decode(&c) == nil; c = (call{}) {
		var r reply
		var err error
		switch c.Method {
		case "Bounds":
			r.Base, r.Last, err = j.Bounds()
		case "Append":
			r.BaseDue, err = j.Append(c.Index, c.Data)
		case "Records":
			r.Records, err = j.Records(c.Index)
		case "BasePart":
			r.Data, err = j.BasePart(c.Previous, c.N)
		case "AddBasePart":
			err = j.AddBasePart(c.Index, c.N, c.Data, c.Last)
		case "Scrub":
			r.Damage, err = j.Scrub()
		case "Disks":
			r.Disks = describeDiskSet(set.Status())
		case "Ready":
			err = ready(c.Addresses[0], c.Addresses[1])
		default:
			err = fmt.Errorf("unknown call %q; restart the server after an upgrade", c.Method)
		}
		if err != nil {
			r.Error = err.Error()
		}
		if out.Encode(r) != nil {
			return
		}
	}
}

// link is om's end of a connection.
type link struct {
	mu  sync.Mutex
	in  *gob.Decoder
	out *gob.Encoder
}

func newLink(conn net.Conn) *link { return &link{in: gob.NewDecoder(conn), out: gob.NewEncoder(conn)} }

func (l *link) do(c call) (r reply, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err = l.out.Encode(c); err == nil {
		err = l.in.Decode(&r)
	}
	if err == nil && r.Error != "" {
		err = errors.New(r.Error)
	}
	return r, err
}

func (l *link) diskSet() (safety.DiskSet, error) {
	r, err := l.do(call{Method: "Disks"})
	return r.Disks, err
}

// linkedJournal implements raftnode.Journal in om's process.
type linkedJournal struct{ log, base *link }

func (j linkedJournal) Bounds() (base, last uint64, err error) {
	r, err := j.log.do(call{Method: "Bounds"})
	return r.Base, r.Last, err
}

func (j linkedJournal) Append(last uint64, record []byte) (baseDue bool, err error) {
	r, err := j.log.do(call{Method: "Append", Index: last, Data: record})
	return r.BaseDue, err
}

func (j linkedJournal) Records(index uint64) ([][]byte, error) {
	r, err := j.base.do(call{Method: "Records", Index: index})
	return r.Records, err
}

func (j linkedJournal) BasePart(previous bool, n int) ([]byte, error) {
	r, err := j.base.do(call{Method: "BasePart", Previous: previous, N: n})
	return r.Data, err
}

func (j linkedJournal) AddBasePart(index uint64, n int, part []byte, last bool) error {
	_, err := j.base.do(call{Method: "AddBasePart", Index: index, N: n, Data: part, Last: last})
	return err
}

func (j linkedJournal) Scrub() ([]*ompb.Finding, error) {
	r, err := j.base.do(call{Method: "Scrub"})
	return r.Damage, err
}

// RunOM is the main function of the process that Options.OM starts, and returns its exit code. The process exits when
// its standard input is closed, not on a signal, because the server needs om until the last request is answered.
func RunOM(environ []string, out, errout io.Writer) int {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() { // ends with this process
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	program, dir := om.Program(), ""
	program.MemoryShare = memory.Budget.OM
	program.Open = func(_ context.Context, c *conf.Config, traces trace.TracerProvider,
		log zerolog.Logger) (daemon.Service, error) {
		cfg, err := om.FromConf(c)
		if err != nil {
			return nil, err
		}
		cfg.Raft.Memory = memory.FromConf(c).OM()
		cfg.Traces, dir = traces, cfg.Dir
		// The level of the program hides warnings about the settings, which the server has already given.
		// The warnings of om itself, such as those about damaged replicas, must reach the server's log.
		log = log.Level(min(log.GetLevel(), zerolog.WarnLevel))
		if len(cfg.Peers) > 1 {
			return om.Open(InCluster(cfg), log)
		}
		return openLinkedOM(cfg, log)
	}
	code := program.Run(ctx, nil, environ, out, errout)
	if ctx.Err() == nil && raftnode.Refused(dir) {
		return exitRefused
	}
	return code
}

func openLinkedOM(cfg om.Config, log zerolog.Logger) (daemon.Service, error) {
	logConn, err1 := connOf(3)
	baseConn, err2 := connOf(4)
	disksConn, err3 := connOf(5)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, fmt.Errorf("only a store on several disks starts this command: %w", err)
	}
	journal := linkedJournal{newLink(logConn), newLink(baseConn)}
	cfg.Raft.Journal, cfg.Raft.TrailingLogs, cfg.Placement.Mirror = journal, 1, true
	cfg.DiskSet = newLink(disksConn).diskSet
	// This om has no peers, so short election timeouts would only cause needless wake-ups.
	cfg.Raft.ElectionTiming = raftnode.ElectionTiming{HeartbeatTimeout: 8 * time.Second,
		ElectionTimeout: 8 * time.Second, LeaseTimeout: 5 * time.Second}
	s, err := om.Open(cfg, log)
	if err != nil {
		return nil, err
	}
	if _, err := journal.base.do(call{Method: "Ready", Addresses: [2]string{s.RPCAddr(), s.HTTPAddr()}}); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}
