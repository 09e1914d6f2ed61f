package features

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// role is the part that a store plays in a row.
type role int

const (
	ourStore   role = iota
	minioStore      // the peer
	otherStore      // the source of an import, or the target of replication: MinIO, or without it ours
)

// stores starts the stores of a row when they are first used.
type stores struct {
	*bench
	needs   needs
	running [otherStore + 1]*store
}

func (all *stores) get(ctx context.Context, r role) (s *store, err error) {
	if all.running[r] != nil {
		return all.running[r], nil
	}
	if s, err = all.newStore(r); err != nil {
		return nil, err
	}
	all.running[r] = s
	if err = s.start(ctx); err == nil && s.isMinIO {
		time.Sleep(time.Second) // it accepts uploads while the rest of it is still starting
	}
	return s, err
}

func (all *stores) close() (err error) {
	for r, s := range all.running {
		if s != nil {
			err = errors.Join(err, s.close())
			all.running[r] = nil
		}
	}
	return err
}

// store is a server, or separate servers.
type store struct {
	*harness.Store
	isMinIO    bool
	s3         *meter.Load
	commandEnv []string        // leads our commands to the store
	restoreTo  []string        // the arguments with which a backup is restored to its folders
	prepared   map[string]bool // the buckets that trials share
	webhook    *webhook
}

// newStore returns a store that has not started.
func (all *stores) newStore(r role) (s *store, err error) {
	s = &store{isMinIO: r != ourStore && all.programs["minio"] != "", prepared: map[string]bool{}}
	program, folders := all.programs["ozone"], meter.Folders(1)
	if s.isMinIO {
		program = all.programs["minio"]
	}
	if all.setup == fourFolders && r != otherStore {
		folders = meter.Folders(4)
	}
	if all.setup == separate && r == ourStore {
		if s.Store, err = harness.New(harness.Options{Kind: harness.Separate, Bin: all.bin, Datanodes: 1}); err != nil {
			return nil, err
		}
		s.commandEnv = []string{"OZONE-SITE.XML_ozone.om.address=" + s.OMAddress}
		s.restoreTo = []string{"--om-dir", filepath.Join(s.Dir, s.OM.Name)}
	} else {
		if s.Store, err = meter.NewStore(program, folders); err != nil {
			return nil, err
		}
		s.restoreTo = []string{filepath.Join(s.Dir, folders)}
	}
	for _, p := range s.All() {
		p.Home = s.Dir // where "ozone server" announces itself to the commands
	}
	s.s3 = newClient(s.Endpoint)
	if err := s.provide(all.needs); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// newClient returns a client of the administrator. Its paths begin with a bucket.
func newClient(endpoint string) *meter.Load {
	client := meter.NewLoad(endpoint+"/", fillers)
	client.Sign = s3raw.SignAs(harness.RootUser, harness.RootPassword)
	return client
}

// start returns when the store has accepted an upload.
func (s *store) start(ctx context.Context) error {
	if err := s.Start(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, harness.ReadyTimeout)
	defer cancel()
	err := until(ctx, func() (bool, error) {
		if how, ended := s.OM.Ended(); ended {
			return false, fmt.Errorf("it ended: %v", how)
		}
		s.s3.Do(ctx, http.MethodPut, "first", nil) // the upload shows whether the bucket exists
		return s.s3.Put(ctx, "first/key", []byte("x")) == nil, nil
	})
	if err != nil {
		return fmt.Errorf("the store accepts no upload: %w\n%s", err, s.OM.Tail(2<<10))
	}
	return nil
}

func (s *store) close() error {
	s.s3.HTTP.CloseIdleConnections()
	err := s.Close()
	if s.webhook != nil {
		s.webhook.Close()
	}
	return err
}

// pids returns the running servers. A nil store has none.
func (s *store) pids() (pids []int) {
	if s == nil {
		return nil
	}
	for _, p := range s.All() {
		if p.Running() {
			pids = append(pids, p.PID())
		}
	}
	return pids
}

// withKeys puts the administrator's keys into a URL.
func withKeys(url string) string {
	return strings.Replace(url, "://", "://"+harness.RootUser+":"+harness.RootPassword+"@", 1)
}
