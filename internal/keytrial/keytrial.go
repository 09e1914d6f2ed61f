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

// Try checks that every running gateway can use the store's encryption keys, and returns a failure for each key that
// some gateway cannot use. samples holds encrypted data keys of stored objects, which the gateways are asked to
// decrypt, in batches. poll must pass its argument to Trials.Poll on the leading om.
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

// Ask gives a question for the gateways an id, and polls the leading om until they have answered. Every poll carries
// the whole question, so after an election the new leader simply asks the gateways again.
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
	answers  map[gatewayID][]string // an error message for each key of the question; "" if the key works

	worker         gatewayID            // the only gateway that gets a step of a rewrap
	rewrapProgress *ompb.RewrapProgress // its answer
}

type gatewayID struct{ name, bootID string }

func idOf(gateway *ompb.AnnounceGateway) gatewayID { return gatewayID{gateway.Title(), gateway.BootId} }

// Exchange handles the periodic announcement of a gateway. om cannot call gateways, so its questions about encryption
// keys are piggybacked: a question goes out in the response to one announcement, and the answer comes back in a later
// announcement. Exchange records such an answer, and returns the gateway's next question, or nil if there is none.
func (all *Trials) Exchange(gateway *ompb.AnnounceGateway) *ompb.KeyTrial {
	all.mu.Lock()
	defer all.mu.Unlock()

	// Poll removes a question after answerTimeout. If a question is much older, nobody is polling for it any more.
	isAbandoned := func(_ string, pending *trial) bool { return time.Since(pending.began) > 2*answerTimeout }
	maps.DeleteFunc(all.byID, isAbandoned)

	if answered := all.byID[gateway.Answer.GetId()]; answered != nil {
		answered.recordAnswer(gateway)
	}
	for _, pending := range all.byID {
		if pending.needsAnswerFrom(idOf(gateway)) {
			return pending.question
		}
	}
	return nil
}

// recordAnswer stores the answer that a gateway has sent with its announcement. The gateway was asked either to test
// keys or to rewrap (re-encrypt) them, and the other half of its answer is empty.
func (t *trial) recordAnswer(gateway *ompb.AnnounceGateway) {
	keysToTest := t.question.Keys
	errorPerKey := gateway.Answer.GetErrors() // "" for a key that works
	if len(errorPerKey) != len(keysToTest) {
		return // the answer does not fit the question
	}
	t.answers[idOf(gateway)] = errorPerKey
	t.rewrapProgress = gateway.Answer.GetRewrap()
}

// needsAnswerFrom reports whether the question is meant for a gateway, and the gateway has not answered yet.
func (t *trial) needsAnswerFrom(gateway gatewayID) bool {
	// A test of keys goes to all gateways, but a request to re-encrypt data keys goes only to the chosen worker.
	if t.question.RewrapFrom != nil && gateway != t.worker {
		return false
	}
	_, hasAnswered := t.answers[gateway]
	return !hasAnswered
}

// Poll submits a question to the running gateways, and checks for the result without blocking. It returns nil while
// answers are outstanding. The caller repeats the call with the same question until it gets a result.
func (all *Trials) Poll(question *ompb.KeyTrial, running []*ompb.AnnounceGateway) *ompb.KeyTrialResult {
	all.mu.Lock()
	defer all.mu.Unlock()
	pending := all.findOrAdd(question)

	var result *ompb.KeyTrialResult
	if question.RewrapFrom == nil { // every gateway is to test some encryption keys
		result = pending.pollKeyTest(running)
	} else { // one gateway is to re-encrypt some data keys with the current encryption key
		result = pending.pollRewrap(running)
	}

	if result != nil {
		delete(all.byID, question.Id)
	}
	return result
}

// findOrAdd returns the trial that collects the answers to a question, and starts one if the question is new. The
// caller holds all.mu.
func (all *Trials) findOrAdd(question *ompb.KeyTrial) *trial {
	if known := all.byID[question.Id]; known != nil {
		return known
	}
	if all.byID == nil {
		all.byID = map[string]*trial{}
	}
	added := &trial{question: question, began: time.Now(), answers: map[gatewayID][]string{}}
	all.byID[question.Id] = added
	return added
}

// pollKeyTest returns the result of a test of encryption keys once every running gateway has answered or timed out.
// Until then it returns nil.
func (t *trial) pollKeyTest(running []*ompb.AnnounceGateway) *ompb.KeyTrialResult {
	for _, gateway := range running {
		if _, hasAnswered := t.answers[idOf(gateway)]; hasAnswered {
			continue
		}
		if time.Since(t.began) < answerTimeout {
			return nil
		}
		// The gateway has timed out. Record that as its error for every key.
		t.answers[idOf(gateway)] = slices.Repeat([]string{"the gateway has not answered"}, len(t.question.Keys))
	}
	return t.result(running)
}

// result lists each key that some gateway could not use, with those gateways and the first error.
func (t *trial) result(running []*ompb.AnnounceGateway) *ompb.KeyTrialResult {
	result := &ompb.KeyTrialResult{NoGateway: len(running) == 0}
	for i, key := range t.question.Keys {
		failure := &ompb.KeyFailure{Key: key}
		for _, gateway := range running {
			if why := t.answers[idOf(gateway)][i]; why != "" {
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
