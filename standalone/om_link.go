package standalone

import (
	"encoding/gob"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// The om of a store on several disks reaches its journal through the server, over inherited sockets: one for new
// entries, one for bases and reads, and one for the state of the disks, which must not wait behind the others. Once the
// server closes the sockets, that om can no longer change anything, even if it hangs and cannot be killed.

// journalLinks is the number of those sockets.
const journalLinks = 3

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

// serveJournal answers the calls of an om until the connection ends.
func serveJournal(conn net.Conn, j raftnode.Journal, set *disks.Set, ready func(rpc, pages string) error) {
	in := gob.NewDecoder(conn)
	out := gob.NewEncoder(conn)
	for {
		var c call // a new one each time, because gob does not send fields with zero values
		if in.Decode(&c) != nil {
			return
		}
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
	mu  ticks.Mutex
	in  *gob.Decoder
	out *gob.Encoder
}

func newLink(conn net.Conn) *link { return &link{in: gob.NewDecoder(conn), out: gob.NewEncoder(conn)} }

// do sends a call over the link and waits for its reply. The lock allows one call at a time, so replies cannot be mixed
// up.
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

// openLinkedOM opens the om of a store on several disks. It runs in om's child process. The parent process owns the
// disks and the journal (om's log and snapshots), and links are three sockets to that process. Once om is open, the
// parent is told where om listens.
func openLinkedOM(cfg om.Config, links []net.Conn, log zerolog.Logger) (*om.Server, error) {
	// Each kind of call has its own link, so that none waits behind another.
	appendLink := newLink(links[0])
	snapshotLink := newLink(links[1]) // also for reads and other rare calls
	diskStateLink := newLink(links[2])
	cfg.Raft.Journal = linkedJournal{log: appendLink, base: snapshotLink}
	cfg.DiskSet = diskStateLink.diskSet

	cfg.Placement.Mirror = true // permits two replicas whenever the store has only two disks
	cfg.Raft.TrailingLogs = 1   // raft's own log is in memory, and no follower needs it
	// This om has no peers, so short election timeouts would only cause needless wake-ups.
	cfg.Raft.ElectionTiming = raftnode.ElectionTiming{HeartbeatTimeout: 8 * time.Second,
		ElectionTimeout: 8 * time.Second, LeaseTimeout: 5 * time.Second}
	server, err := om.Open(cfg, log)
	if err != nil {
		return nil, err
	}

	ready := call{Method: "Ready", Addresses: [2]string{server.RPCAddr(), server.HTTPAddr()}}
	if _, err := snapshotLink.do(ready); err != nil {
		return nil, errors.Join(err, server.Close())
	}
	return server, nil
}
