// Package keytrial finds out whether the gateways can decrypt the objects of a store. om has no encryption keys, so it
// asks every gateway to unwrap some data keys, which also tests the gateway's access to Vault. The steps of a rewrap
// reach a gateway in the same way.
package keytrial

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	keysPerTrial = 64
	pollEvery    = 100 * time.Millisecond
	// answerTimeout is how long a running gateway may take to answer. A call of Vault ends after ten seconds.
	answerTimeout = 30 * time.Second
)

// ErrNoGateway is the error of Try if no gateway runs.
var ErrNoGateway = errors.New("no gateway runs, so it is unknown whether the encrypted objects can be read")

// Try has every running gateway unwrap the samples, and returns the failures of the encryption keys that some gateway
// cannot use. poll calls Trials.Poll on the leader. After an election, the new leader begins the current trial again.
func Try(ctx context.Context, samples ompb.KeySamples,
	poll func(*ompb.KeyTrial) (*ompb.KeyTrialResult, error)) (failures []*ompb.KeyFailure, _ error) {
	for keys := range slices.Chunk(samples.List(), keysPerTrial) {
		result, err := Ask(ctx, &ompb.KeyTrial{Keys: keys}, poll)
		if err != nil {
			return nil, err
		}
		if result.NoGateway {
			return nil, ErrNoGateway
		}
		failures = append(failures, result.Failures...)
	}
	return failures, nil
}

// Ask gives a question an id, and polls until the gateways have answered.
func Ask(ctx context.Context, question *ompb.KeyTrial,
	poll func(*ompb.KeyTrial) (*ompb.KeyTrialResult, error)) (*ompb.KeyTrialResult, error) {
	question.Id = rand.Text()
	result, err := poll(question)
	for err == nil && result == nil {
		if !ticks.Sleep(ctx, pollEvery) {
			break
		}
		result, err = poll(question)
	}
	return result, cmp.Or(err, ctx.Err())
}

// Trials holds a leader's questions to the gateways. om cannot call a gateway, so the questions and answers travel with
// the announcements of the gateways. The zero value is ready.
type Trials struct {
	mu   sync.Mutex
	byID map[string]*trial
}

type trial struct {
	question *ompb.KeyTrial
	began    time.Time
	errors   map[gatewayID][]string // as in ompb.KeyTrialAnswer

	worker   gatewayID            // the only gateway that gets a step of a rewrap
	progress *ompb.RewrapProgress // its answer
}

type gatewayID struct{ name, bootID string }

func idOf(gateway *ompb.AnnounceGateway) gatewayID { return gatewayID{gateway.Title(), gateway.BootId} }

// Exchange takes the answer in an announcement, if any. It returns a question that the gateway has yet to answer, or
// nil.
func (all *Trials) Exchange(gateway *ompb.AnnounceGateway) *ompb.KeyTrial {
	all.mu.Lock()
	defer all.mu.Unlock()
	// Poll ends a trial after answerTimeout, so a much older trial has been abandoned by its caller.
	maps.DeleteFunc(all.byID, func(_ string, t *trial) bool { return time.Since(t.began) > 2*answerTimeout })
	// A valid answer has one text for each key of the question, which is empty if the key works.
	if t := all.byID[gateway.Answer.GetId()]; t != nil && len(gateway.Answer.GetErrors()) == len(t.question.Keys) {
		t.errors[idOf(gateway)] = gateway.Answer.GetErrors()
		t.progress = gateway.Answer.GetRewrap()
	}
	for _, t := range all.byID {
		// All gateways try the keys, but only one carries out a step of a rewrap.
		asked := t.question.RewrapFrom == nil || t.worker == idOf(gateway)
		if _, answered := t.errors[idOf(gateway)]; asked && !answered {
			return t.question
		}
	}
	return nil
}

// Poll registers a question for the gateways, unless it is known, and returns the result once they have answered. The
// question asks them to try encryption keys, or is a step of a rewrap. The result is nil as long as a running gateway
// may still answer.
func (all *Trials) Poll(question *ompb.KeyTrial, running []*ompb.AnnounceGateway) *ompb.KeyTrialResult {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byID == nil {
		all.byID = map[string]*trial{}
	}
	t := all.byID[question.Id]
	if t == nil {
		t = &trial{question: question, began: time.Now(), errors: map[gatewayID][]string{}}
		all.byID[question.Id] = t
	}
	if question.RewrapFrom != nil {
		progress := t.pollRewrap(running)
		if progress == nil {
			return nil
		}
		delete(all.byID, question.Id)
		return &ompb.KeyTrialResult{Rewrap: progress}
	}
	for _, gateway := range running {
		if _, answered := t.errors[idOf(gateway)]; answered {
			continue
		}
		if time.Since(t.began) < answerTimeout {
			return nil
		}
		// An answer has one text for each key, so a silent gateway fails for all keys.
		t.errors[idOf(gateway)] = slices.Repeat([]string{"the gateway has not answered"}, len(t.question.Keys))
	}
	delete(all.byID, question.Id)
	return t.result(running)
}

// result lists each key that some gateway could not use, with those gateways and the first error.
func (t *trial) result(running []*ompb.AnnounceGateway) *ompb.KeyTrialResult {
	result := &ompb.KeyTrialResult{NoGateway: len(running) == 0}
	for i, key := range t.question.Keys {
		failure := &ompb.KeyFailure{Key: key}
		for _, gateway := range running {
			if why := t.errors[idOf(gateway)][i]; why != "" {
				failure.Gateways = append(failure.Gateways, gateway.Title())
				failure.Error = cmp.Or(failure.Error, why)
			}
		}
		if failure.Error != "" {
			result.Failures = append(result.Failures, failure)
		}
	}
	return result
}
