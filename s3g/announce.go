package s3g

import (
	"cmp"
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/system/bootid"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
)

// announce tells om regularly, until ctx ends, that the gateway takes requests. "ozone admin ok-to-stop" needs to know
// that. om's reply may contain a trial: encrypted data keys that the gateway is asked to unwrap, to show that it has
// the master keys. announce answers those too.
func (s *Server) announce(ctx context.Context) {
	self := client.Announcement{
		Name: s.name(), IP: s.ip(), Machine: s.cfg.Machine, BootID: cmp.Or(s.cfg.BootID, bootid.Read()),
		Keys: s.cfg.ClusterKeys.Fingerprints(), HasVault: s.cfg.KMS != nil,
	}
	var answering errgroup.Group // runs beside the announcements, which a slow Vault must not delay
	answering.SetLimit(1)
	announceOnce := func() {
		if trial := s.sendAnnouncement(ctx, self); trial.ID != "" {
			// If an answer is still under way, this trial is dropped, and om repeats it.
			answering.TryGo(func() error {
				s.answerTrial(ctx, self, trial)
				return nil
			})
		}
	}
	announceOnce()
	for range ticks.Every(ctx, probeEvery) {
		announceOnce()
	}
	_ = answering.Wait() // never fails
}

// sendAnnouncement completes an announcement with the gateway's current state, and sends it to om.
//
// om may reply with a key trial: a list of data keys that the gateway should unwrap, to prove that it has the master
// keys. sendAnnouncement returns that trial, which is empty if om asks for none.
func (s *Server) sendAnnouncement(ctx context.Context, announcement client.Announcement) client.KeyTrial {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	// Report two kinds of trouble with master keys: keys that requests could not use, and a key file that has changed
	// so that a restart would lose a key.
	announcement.FailingKeys = s.gateway.encryption.MissingKeys()
	announcement.KeyFileChanged = s.gateway.encryption.FileLacksKeys()
	announcement.RootName, announcement.RootPasswordChanged = s.gateway.access.IAM.RootPasswordChange()
	announcement.Waits = s.waits()

	// A lost announcement does no harm. At worst om regards the gateway as unavailable until the next one arrives, and
	// om repeats a trial until it has the answer.
	trial, _ := s.store.AnnounceGateway(ctx, announcement)
	return trial
}

// answerTrial tries to unwrap each data key that om has sent in trial, and reports the errors to om. If om asks for it,
// answerTrial also performs one step of a rewrap, which wraps stored data keys anew. The answer travels in an
// announcement.
func (s *Server) answerTrial(ctx context.Context, self client.Announcement, trial client.KeyTrial) {
	answer := self
	answer.TrialID = trial.ID
	answer.TrialErrors = make([]string, len(trial.Keys))
	var trying sync.WaitGroup
	for i, key := range trial.Keys {
		trying.Go(func() {
			if err := s.cfg.MasterKeys.Try(ctx, key); err != nil {
				answer.TrialErrors[i] = encryption.Reason(err)
			}
		})
	}
	trying.Wait()
	if trial.RewrapFrom != nil {
		answer.Rewrap = s.store.RewrapStep(ctx, trial.RewrapFrom, s.cfg.MasterKeys.Rewrapper())
	}
	if ctx.Err() == nil { // the errors of a stopping gateway say nothing about the keys
		s.sendAnnouncement(ctx, answer)
	}
}
