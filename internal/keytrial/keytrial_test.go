package keytrial

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// answer lets a gateway answer the next question. The gateway unwraps all data keys but one.
func answer(trials *Trials, gateway string, unreadable *ompb.DataKey) {
	question := trials.Exchange(&ompb.AnnounceGateway{Name: gateway})
	reply := &ompb.KeyTrialAnswer{Id: question.GetId(), Errors: make([]string, len(question.GetKeys()))}
	if i := slices.Index(question.GetKeys(), unreadable); i >= 0 {
		reply.Errors[i] = "wrong key"
	}
	trials.Exchange(&ompb.AnnounceGateway{Name: gateway, Answer: reply})
}

func TestTrialFindsTheOneKeyThatOneGatewayLacks(t *testing.T) {
	for name, unreadable := range map[string]*ompb.DataKey{
		"a namesake of a key": {KeyId: "k", KeyChecksum: "other"},
		"a key in Vault":      {KeyId: "k", KeyChecksum: "remote", Wrapped: []byte("vault:v2:x")},
	} {
		synctest.Test(t, func(t *testing.T) {
			samples := ompb.KeySamples{}
			samples.Add(unreadable)
			for i := range 2 * keysPerTrial {
				samples.Add(&ompb.DataKey{KeyId: fmt.Sprint(i)})
				samples.Add(&ompb.DataKey{KeyId: "k", KeyChecksum: "sum"})
			}
			trials, polls := new(Trials), 0
			failures, err := Try(t.Context(), samples, func(question *ompb.KeyTrial) (*ompb.KeyTrialResult, error) {
				answer(trials, "good", nil)
				switch polls++; polls % 10 {
				case 3: // an election
					trials = new(Trials)
				case 7:
					answer(trials, "slow", unreadable)
				}
				return trials.Poll(question, []*ompb.AnnounceGateway{{Name: "good"}, {Name: "slow"}}), nil
			})
			switch {
			case err != nil:
				t.Errorf("%s: %v", name, err)
			case len(failures) != 1:
				t.Errorf("%s: got the failures %v, want one", name, failures)
			case failures[0].Key != unreadable:
				t.Errorf("%s: the key %v has failed, want %v", name, failures[0].Key, unreadable)
			case !slices.Equal(failures[0].Gateways, []string{"slow"}):
				t.Errorf("%s: the key has failed on %v, want [slow]", name, failures[0].Gateways)
			}
		})
	}
}

func TestTrialWithoutAnAnswerDoesNotPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		samples, trials := ompb.KeySamples{}, new(Trials)
		samples.Add(&ompb.DataKey{KeyId: "k"})
		var running []*ompb.AnnounceGateway
		poll := func(question *ompb.KeyTrial) (*ompb.KeyTrialResult, error) {
			return trials.Poll(question, running), nil
		}
		if _, err := Try(t.Context(), samples, poll); !errors.Is(err, ErrNoGateway) {
			t.Errorf("without a gateway: %v", err)
		}
		running = []*ompb.AnnounceGateway{{Name: "silent"}}
		if failures, err := Try(t.Context(), samples, poll); err != nil {
			t.Errorf("with a silent gateway: got %v, want no error", err)
		} else if len(failures) != 1 {
			t.Errorf("with a silent gateway: got the failures %v, want one", failures)
		}
	})
}

// Two gateways use different Vaults, whose keys have the same name. Each gateway can read only its own objects.
func TestTrialNamesEveryGatewayThatFails(t *testing.T) {
	samples, trials := ompb.KeySamples{}, new(Trials)
	older := &ompb.DataKey{KeyId: "k", Wrapped: []byte("vault:v1:x"), KeyChecksum: "1"}
	newer := &ompb.DataKey{KeyId: "k", Wrapped: []byte("vault:v1:y"), KeyChecksum: "2"}
	samples.Add(older)
	samples.Add(newer)
	failures, err := Try(t.Context(), samples, func(question *ompb.KeyTrial) (*ompb.KeyTrialResult, error) {
		answer(trials, "a", older)
		answer(trials, "b", newer)
		return trials.Poll(question, []*ompb.AnnounceGateway{{Name: "a"}, {Name: "b"}}), nil
	})
	if err != nil {
		t.Errorf("Try: got %v, want no error", err)
	} else if len(failures) != 2 {
		t.Errorf("got the failures %v, want two", failures)
	}
}
