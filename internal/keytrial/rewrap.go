package keytrial

import (
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pollRewrap drives one step of a rewrap, in which a single gateway re-encrypts a batch of the objects' data keys with
// the current encryption key. It returns that gateway's progress report or a failure, and nil while the report is
// outstanding.
func (t *trial) pollRewrap(running []*ompb.AnnounceGateway) *ompb.KeyTrialResult {
	failure := func(reason string) *ompb.KeyTrialResult {
		return &ompb.KeyTrialResult{Rewrap: &ompb.RewrapProgress{Error: reason}}
	}
	// Check this first, so that an unsafe rewrap is stopped even if its current step has succeeded.
	if reason := whyRewrapIsUnsafe(running); reason != "" {
		return failure(reason)
	}
	if t.rewrapProgress != nil {
		return &ompb.KeyTrialResult{Rewrap: t.rewrapProgress}
	}
	if time.Since(t.began) > answerTimeout {
		return failure("no gateway has answered, and only gateways have the encryption keys")
	}

	// Choose the gateway anew at each poll, so that another takes over if it has stopped. The chosen gateway picks up
	// the step when it next contacts om, and its report later appears in t.rewrapProgress.
	if len(running) > 0 {
		t.worker = idOf(running[0])
	}
	return nil
}

// whyRewrapIsUnsafe checks whether the gateways are ready for a rewrap, which re-encrypts the data keys of all objects
// with the current encryption key. It returns a message for the operator if they are not, and "" if they are.
func whyRewrapIsUnsafe(running []*ompb.AnnounceGateway) string {
	if len(running) == 0 {
		return ""
	}
	first := running[0]
	for _, gateway := range running {
		// A gateway with other keys could not read the rewrapped objects, or would go on encrypting with an old key.
		if !slices.Equal(gateway.EncryptionKeys, first.EncryptionKeys) || gateway.HasVault != first.HasVault {
			return fmt.Sprintf("the gateways %s and %s differ in their encryption keys: "+
				"restart all gateways with the same keys in the same order", first.Title(), gateway.Title())
		}
		// KeyFileChanged means that a key was removed from the file after the gateway had loaded it. The gateway would
		// lose that key at its next restart.
		if gateway.KeyFileChanged {
			return fmt.Sprintf("the key file of the gateway %s lacks a key that is in use: put the key back",
				gateway.Title())
		}
	}
	return ""
}
