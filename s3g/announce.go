package s3g

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/system/bootid"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Announcer tells om that a gateway takes requests, for "ozone admin ok-to-stop", and answers om's trials of encryption
// keys. A Server has one. A program that uses Handler must run its own.
type Announcer struct {
	Store storage.Cluster
	Keys  encryption.MasterKeys
	Self  client.Announcement // Run adds what concerns the keys

	encryption *encryption.Service // knows the problems of the keys; may be nil
	waits      func() client.Waits // may be nil
	iam        *iam.Service        // knows the root credentials; may be nil
}

func (s *Server) announcer() Announcer {
	self := client.Announcement{Name: s.name(), IP: s.ip(), Machine: s.cfg.Machine, BootID: bootid.Read()}
	return Announcer{s.store, s.cfg.MasterKeys, self, s.gateway.encryption, s.waits, s.gateway.access.IAM}
}

// Run announces the gateway regularly until ctx ends.
func (a Announcer) Run(ctx context.Context) {
	a.Self.Keys, a.Self.HasVault = a.Keys.ClusterKeys.Fingerprints(), a.Keys.KMS != nil
	var answering errgroup.Group // runs beside the announcements, which a slow Vault must not delay
	answering.SetLimit(1)
	announce := func() {
		if trial := a.send(ctx, a.Self); trial.ID != "" {
			answering.TryGo(func() error { a.answer(ctx, trial); return nil })
		}
	}
	announce()
	for range ticks.Every(ctx, probeEvery) {
		announce()
	}
	_ = answering.Wait() // never fails
}

// send ignores errors: om does not count on a gateway that it does not hear, and it repeats a trial until
// it has the answer.
func (a Announcer) send(ctx context.Context, announcement client.Announcement) client.KeyTrial {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if a.encryption != nil {
		announcement.FailingKeys = a.encryption.MissingKeys()
		announcement.KeyFileChanged = a.encryption.FileLacksKeys()
	}
	if a.iam != nil {
		announcement.RootName, announcement.RootPasswordChanged = a.iam.RootPasswordChange()
	}
	if a.waits != nil {
		announcement.Waits = a.waits()
	}
	trial, _ := a.Store.AnnounceGateway(ctx, announcement)
	return trial
}

// answer tells om which data keys of a trial this gateway can unwrap, or makes a step of a rewrap.
func (a Announcer) answer(ctx context.Context, trial client.KeyTrial) {
	answer := a.Self
	answer.TrialID, answer.TrialErrors = trial.ID, make([]string, len(trial.Keys))
	var trying sync.WaitGroup
	for i, key := range trial.Keys {
		trying.Go(func() {
			if err := a.Keys.Try(ctx, key); err != nil {
				answer.TrialErrors[i] = encryption.Reason(err)
			}
		})
	}
	trying.Wait()
	if trial.RewrapFrom != nil {
		answer.Rewrap = a.Store.RewrapStep(ctx, trial.RewrapFrom, a.Keys.Rewrapper())
	}
	if ctx.Err() == nil {
		a.send(ctx, answer)
	}
}
