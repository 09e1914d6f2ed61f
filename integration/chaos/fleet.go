package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// role is the kind of a server.
type role int

const (
	om role = iota
	datanode
	gateway
)

// server is a process of the fleet, with its current fault.
type server struct {
	*harness.Process
	role  role
	index int    // among the servers of its role
	dir   string // its data; "" for a gateway
	fault *fault // nil if it has none
	armed string // the failpoint it was started with
}

// fault is what a step of the schedule has done to one server. A server has at most one, and only that one can be
// undone: the undo of a fault that has ended early must not end the next.
type fault struct {
	step  event
	until time.Time
	undo  func() error
}

func (f *fault) String() string {
	if f == nil {
		return "no fault"
	}
	return f.step.String()
}

// suffer makes the step e the server's current fault.
func (s *server) suffer(e event, undo func() error) {
	s.fault = &fault{step: e, until: time.Now().Add(e.hold), undo: undo}
}

// restart kills the server if it runs, and starts it without a fault or a failpoint.
func (s *server) restart() error {
	s.Kill()
	s.fault, s.armed, s.Env = nil, "", nil
	return s.Start()
}

// fleet has the servers of a run. Only the goroutine of the faults may call its methods.
type fleet struct {
	cluster *harness.Store
	servers []*server
}

func newFleet(c *harness.Store, dir string) *fleet {
	f := &fleet{cluster: c}
	add := func(r role, ps []*harness.Process) {
		for i, p := range ps {
			s := &server{Process: p, role: r, index: i}
			if r != gateway {
				s.dir = filepath.Join(dir, p.Name)
			}
			f.servers = append(f.servers, s)
		}
	}
	add(om, c.OMs)
	add(datanode, c.Datanodes)
	add(gateway, c.S3Gs)
	return f
}

// idle returns the servers without a fault, of the given roles or of all.
func (f *fleet) idle(roles ...role) []*server {
	var out []*server
	for _, s := range f.servers {
		for _, r := range roles {
			if s.role == r && s.fault == nil {
				out = append(out, s)
			}
		}
	}
	return out
}

// restore starts stopped servers, thaws frozen ones, and waits until all are ready.
func (f *fleet) restore(ctx context.Context) error {
	for _, s := range f.servers {
		undo := s.Thaw
		if _, ended := s.Ended(); ended || !s.Running() || s.armed != "" {
			undo = s.restart
		}
		s.fault = nil
		if err := undo(); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
	}
	return f.cluster.WaitReady(ctx)
}

// signal sends SIGKILL to all running servers, without waiting for their end.
func signal(servers []*server) {
	for _, s := range servers {
		if s.Running() {
			_ = syscall.Kill(s.PID(), syscall.SIGKILL) // it may have ended by itself
		}
	}
}

// restart kills everything at once and starts it again.
func (f *fleet) restart(ctx context.Context) error {
	signal(f.servers)
	for _, s := range f.servers {
		s.Kill()
	}
	return f.restore(ctx)
}

// complaints returns lines that must never be in the servers' logs.
func (f *fleet) complaints(dir string) ([]string, error) {
	var out []string
	for _, s := range f.servers {
		log, err := os.ReadFile(filepath.Join(dir, s.Name+".log"))
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(log)) {
			for _, bad := range []string{"panic:", "fatal error:", "WARNING: DATA RACE", "http: panic serving"} {
				if strings.Contains(line, bad) {
					out = append(out, s.Name+": "+strings.TrimSpace(line))
				}
			}
		}
	}
	return out, nil
}
