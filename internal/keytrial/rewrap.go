package keytrial

import (
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pollRewrap chooses the gateway that carries out a step of a rewrap, and returns its answer or a failure. It returns
// nil as long as the answer may still come.
func (t *trial) pollRewrap(running []*ompb.AnnounceGateway) *ompb.RewrapProgress {
	if reason := objection(running); reason != "" {
		return &ompb.RewrapProgress{Error: reason}
	}
	if t.progress == nil && time.Since(t.began) > answerTimeout {
		return &ompb.RewrapProgress{Error: "no gateway has answered, and only gateways have the encryption keys"}
	}
	if len(running) > 0 {
		// Exchange hands the step to this gateway at its next announcement, and stores the answer in t.progress.
		t.worker = idOf(running[0])
	}
	return t.progress
}

// objection says why some gateway could not read a rewrapped object, now or after a restart, or why it would go on
// encrypting with an old key. The result is "" if nothing speaks against a rewrap.
func objection(running []*ompb.AnnounceGateway) string {
	for _, gateway := range running {
		first := running[0]
		if !slices.Equal(gateway.EncryptionKeys, first.EncryptionKeys) || gateway.HasVault != first.HasVault {
			return fmt.Sprintf("the gateways %s and %s differ in their encryption keys: "+
				"restart all gateways with the same keys in the same order", first.Title(), gateway.Title())
		}
		if gateway.KeyFileChanged {
			return fmt.Sprintf("the key file of the gateway %s lacks a key that is in use: put the key back",
				gateway.Title())
		}
	}
	return ""
}
