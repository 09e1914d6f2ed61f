package s3g

import (
	"context"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/system/bootid"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// announce tells om regularly that this gateway takes requests, for "ozone admin ok-to-stop", until ctx ends.
func (s *Server) announce(ctx context.Context) {
	self := client.Announcement{Name: s.name(), IP: s.ip(), Machine: s.cfg.Machine, BootID: bootid.Read(),
		Keys: s.cfg.ClusterKeys.Fingerprints(), HasVault: s.cfg.KMS != nil}
	var answering errgroup.Group // runs beside the announcements, which a slow Vault must not delay
	answering.SetLimit(1)
	send := func() {
		if trial := s.sendAnnouncement(ctx, self); trial.ID != "" {
			answering.TryGo(func() error { s.answerKeyTrial(ctx, self, trial); return nil })
		}
	}
	send()
	for range ticks.Every(ctx, probeEvery) {
		send()
	}
	_ = answering.Wait() // never fails
}

// sendAnnouncement ignores errors: om does not count on a gateway that it does not hear, and it repeats a trial until
// it has the answer.
func (s *Server) sendAnnouncement(ctx context.Context, a client.Announcement) client.KeyTrial {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	trial, _ := s.store.AnnounceGateway(ctx, a)
	return trial
}

// answerKeyTrial tells om which data keys of a trial this gateway can unwrap.
func (s *Server) answerKeyTrial(ctx context.Context, answer client.Announcement, trial client.KeyTrial) {
	answer.TrialID, answer.TrialErrors = trial.ID, make([]string, len(trial.Keys))
	var trying sync.WaitGroup
	for i, key := range trial.Keys {
		trying.Go(func() {
			if err := s.cfg.MasterKeys.Try(ctx, key); err != nil {
				answer.TrialErrors[i] = strings.TrimPrefix(err.Error(), "sse: ")
			}
		})
	}
	trying.Wait()
	if ctx.Err() == nil {
		s.sendAnnouncement(ctx, answer)
	}
}
