package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"

	"golang.org/x/sync/errgroup"
)

// Store has the processes of one store. Ports are chosen once, so a restarted process has the same addresses.
type Store struct {
	// Server is the process of `ozone server` or `ozone local run`, which also counts as the only om.
	Server *Process

	OMs       []*Process // named om1, om2, … where there are several, as their node ids
	Datanodes []*Process
	S3Gs      []*Process
	// OM and S3G are the first of each.
	OM, S3G *Process
	// OMAddress is the RPC address of the first om, Endpoint the URL of the first gateway.
	OMAddress, Endpoint string
	// OMAddresses and Endpoints are those of all, in order.
	OMAddresses, Endpoints []string
	// Settings are the -D settings of every process, for clients of the cluster.
	Settings []string
	// Dir has the logs, and by default the data.
	Dir string

	releasePorts func()
	temporaryDir string
}

// Start starts a store for a test, and waits until it is ready.
func Start(t testing.TB, o Options) *Store {
	t.Helper()
	s := Prepare(t, o)
	check(t, s.Start(t.Context()))
	return s
}

// Prepare is New for a test. It closes the store at the end, and shows the logs if the test has failed.
func Prepare(t testing.TB, o Options) *Store {
	t.Helper()
	if o.Bin == "" {
		o.Bin = Programs(t)
	}
	s, err := New(o)
	check(t, err)
	t.Cleanup(func() {
		for _, p := range s.All() {
			p.showLogAfterFailure(t)
		}
		check(t, s.Close())
	})
	return s
}

// Launch starts a store outside of a test, and waits until it is ready. The caller closes the store.
func Launch(ctx context.Context, o Options) (*Store, error) {
	s, err := New(o)
	if err != nil {
		return nil, err
	}
	if err := s.Start(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// New chooses the ports and arguments of the processes, and starts none.
func New(o Options) (*Store, error) {
	o.Datanodes = cmp.Or(o.Datanodes, 3)
	ports, release, err := TakePorts(3*max(o.OMs, 1) + 2*max(o.Gateways, 1) + 2*o.Datanodes)
	if err != nil {
		return nil, err
	}
	s := &Store{releasePorts: release}
	if o.Dir == "" {
		if o.Dir, err = os.MkdirTemp("", "mini-ozone-store"); err != nil {
			return nil, errors.Join(err, s.Close())
		}
		s.temporaryDir = o.Dir
	}
	s.Dir = o.Dir
	if o.Kind != Separate {
		s.addServer(o, strconv.Itoa(ports[0]), strconv.Itoa(ports[1]))
	} else if err := s.addSeparateServers(o, ports); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	for _, p := range s.All() {
		p.Args = append(p.Args, o.Args...)
		if o.Env != nil {
			p.Env = o.Env(p.Name)
		}
	}
	return s, nil
}

// All returns the processes in the order in which they start: oms, datanodes, gateways.
func (s *Store) All() []*Process {
	return slices.Concat(s.OMs, s.Datanodes, s.S3Gs)
}

// Start starts every process, and waits until all are ready.
func (s *Store) Start(ctx context.Context) error {
	for _, p := range s.All() {
		if err := p.Start(); err != nil {
			return err
		}
	}
	return s.WaitReady(ctx)
}

// WaitReady waits until every process is ready. If a process has ended, it returns an error at once,
// because the others may be waiting for that process.
func (s *Store) WaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ReadyTimeout)
	defer cancel()
	all, ctx := errgroup.WithContext(ctx)
	for _, p := range s.All() {
		all.Go(func() error {
			if err := p.waitReady(ctx); err != nil {
				return fmt.Errorf("%s is not ready: %w\n%s", p.Name, err, p.Tail(2<<10))
			}
			return nil
		})
	}
	return all.Wait()
}

// Stop stops every process like an operator, the gateways first.
func (s *Store) Stop() (err error) {
	for _, p := range slices.Backward(s.All()) {
		err = errors.Join(err, p.Stop())
	}
	return err
}

// Kill kills every process.
func (s *Store) Kill() {
	for _, p := range s.All() {
		p.Kill()
	}
}

// Close closes every process, releases the ports, and removes a temporary folder.
func (s *Store) Close() (err error) {
	for _, p := range s.All() {
		err = errors.Join(err, p.Close())
	}
	s.releasePorts()
	return errors.Join(err, os.RemoveAll(s.temporaryDir))
}
