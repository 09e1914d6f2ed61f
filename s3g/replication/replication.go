// Package replication sends the changes of buckets to other stores, and manages the rules and targets for that.
// om records which changes each target lacks. DESIGN.md explains how both sites come to be equal.
package replication

import (
	"context"
	"crypto/x509"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// anyOwner, as the expected owner in a call to the store, accepts a bucket whoever owns it.
const anyOwner = ""

// findTargetsEvery is the interval at which a gateway asks for new targets.
const findTargetsEvery = 2 * time.Second

// Service sends changes to targets. Each gateway runs a Service, and job leases assign each target to one gateway.
type Service struct {
	Store       storage.Store
	Encryption  *encryption.Service
	Memory      memory.Budget     // of the gateway
	Authorities *x509.CertPool    // that may sign the certificate of a target; nil: the system's
	Transport   http.RoundTripper // nil: the network
	Log         zerolog.Logger
}

// Run keeps one goroutine running for each target that has work, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { s.answerTests(ctx) })
	running := map[string]context.CancelFunc{}
	for range ticks.Every(ctx, findTargetsEvery) {
		targets, err := s.Store.ListTargets(ctx, client.BucketRef{}) // of all buckets
		// While om does not respond, the goroutines are left alone. They stop sending when their leases expire.
		if err != nil {
			continue
		}
		// The goroutine of each listed target moves from running to wanted, or is started.
		wanted := map[string]context.CancelFunc{}
		for _, t := range targets {
			wanted[t.Job] = running[t.Job]
			if wanted[t.Job] == nil {
				work, stop := context.WithCancel(ctx)
				wanted[t.Job] = stop
				workers.Go(func() { s.serve(work, t) })
			}
			delete(running, t.Job)
		}
		for _, stop := range running { // these targets are no longer listed
			stop()
		}
		running = wanted
	}
}

// serve sends to a target whenever this gateway has the lease, until ctx ends.
func (s *Service) serve(ctx context.Context, t client.Target) {
	for {
		q := &queue{sender: &sender{Service: s}}
		q.target.Store(&t)
		err := s.Store.RunWithLease(ctx, t.Job, q.report, q.run)
		if errors.Is(err, client.ErrJobLeaseLost) {
			s.Log.Info().Str("job", t.Job).Msg("replication pauses, because its lease could not be renewed")
		}
		if !ticks.Sleep(ctx, findTargetsEvery) {
			return
		}
	}
}
