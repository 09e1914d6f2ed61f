package datakeys

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// countRest is the pause after a count, as a multiple of its duration, in addition to shortestRest.
	countRest    = 200
	shortestRest = 2 * time.Second
	// questionsKept is how long the question of a caller that no longer polls is remembered.
	questionsKept = time.Minute
)

// Count says what needed each encryption key at one time.
type Count struct {
	Keys []*ompb.KeyUse
	At   time.Time

	basis string // see basisOf
}

// Counter keeps a leader's Count. A count reads the rows of all objects, so it runs only on request, when the
// keys of the gateways have changed, and while mayBeRotating is true. The zero value is ready.
type Counter struct {
	mu          sync.Mutex
	lastCount   Count
	nextCountAt time.Time // of the next regular count
	questions   map[string]question
	keyrings    []string // those of the gateways when the last count began

	begun, finished, wanted int // numbers of counts
}

type question struct {
	count  int // the number of the first count that answers it
	polled time.Time
}

// Poll asks for a fresh count without blocking. The caller repeats the call with the same id until ok is true, and then
// has a count that began after its first call. Counts are numbered in the order in which they begin.
func (c *Counter) Poll(id string) (_ Count, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.questions == nil {
		c.questions = map[string]question{}
	}
	maps.DeleteFunc(c.questions, func(_ string, q question) bool { return time.Since(q.polled) > questionsKept })
	q, isKnown := c.questions[id]
	if !isKnown {
		q.count = c.begun + 1 // a count that is running may have read a state from before the question
	}
	q.polled = time.Now()
	c.questions[id] = q
	c.wanted = max(c.wanted, q.count)
	return c.lastCount, c.finished >= q.count
}

// Last returns the last count while a rotation of keys may be going on. At other times, counts do not repeat and the
// last one may be stale, so the result has only the keys that are recorded as unused.
func (c *Counter) Last(tx *table.Txn, gateways []*ompb.AnnounceGateway) (last Count) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if mayBeRotating(tx, gateways) {
		return c.lastCount
	}
	for _, key := range table.Backup.Get(tx, nil).GetKeys() {
		if key.UnusedSinceNs != 0 && !encrypts(gateways, key) {
			last.Keys = append(last.Keys, key)
		}
	}
	return last
}

// Lacking returns a line for each key that objects need, and that a running gateway lacks. Until this leader has made a
// count, objects may need every key that is recorded as being in use.
func (c *Counter) Lacking(tx *table.Txn, gateways []*ompb.AnnounceGateway) (lines []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := c.lastCount.Keys
	isCounted := !c.lastCount.At.IsZero()
	if !isCounted {
		keys = table.Backup.Get(tx, nil).GetKeys()
	}
	for _, key := range keys {
		mayBeNeeded := key.Total() > 0 || !isCounted
		if without := gatewaysWithout(gateways, key); without != nil && mayBeNeeded {
			lines = append(lines,
				fmt.Sprintf("key %s on %s (checksum %s)", key.KeyId, strings.Join(without, ", "), key.KeyChecksum))
		}
	}
	return lines
}

// mayBeRotating reports whether a rotation of encryption keys may be going on. The signs are that a gateway can have
// several keys, has a key that is not recorded as being in use, or lacks one that is.
func mayBeRotating(tx *table.Txn, gateways []*ompb.AnnounceGateway) bool {
	recorded := table.Backup.Get(tx, nil).GetKeys()
	isNew := func(fingerprint string) bool {
		return canRecord(tx) && !slices.ContainsFunc(recorded, func(key *ompb.KeyUse) bool {
			return key.Fingerprint() == fingerprint && key.UnusedSinceNs == 0
		})
	}
	for _, gateway := range gateways {
		mayHaveSeveral := gateway.HasVault || len(gateway.EncryptionKeys) > 1
		if mayHaveSeveral || slices.ContainsFunc(gateway.EncryptionKeys, isNew) {
			return true
		}
	}
	return slices.ContainsFunc(recorded, func(key *ompb.KeyUse) bool { return gatewaysWithout(gateways, key) != nil })
}

// canRecord reports whether the upgrade to a release that knows RecordKeyUses is finalized.
func canRecord(tx *table.Txn) bool { return state.FeatureLevel(tx) >= 2 }

// CountIfDue counts the objects that need each encryption key, if that is due, and records which keys are in use. Calls
// must not overlap.
func (c *Counter) CountIfDue(ctx context.Context, node *raftnode.Node, gateways []*ompb.AnnounceGateway) error {
	rotating, err := raftnode.Read(node, func(tx *table.Txn) bool { return mayBeRotating(tx, gateways) })
	if err != nil || !c.beginIfDue(rotating, keyringsOf(gateways)) {
		return err
	}
	if err := node.ReadIndex(ctx); err != nil {
		return err
	}
	result := c.lastCount // only this function writes it
	var record *ompb.RecordKeyUses
	err = node.View(func(tx *table.Txn) (err error) {
		result.At = time.Now()
		// The basis consists of the raft index and the gateways' keys. If neither has changed, the last count still
		// holds.
		if basis := basisOf(tx, gateways); basis != result.basis {
			result.Keys, err = count(ctx, tx, gateways, result.At)
			result.basis = basis
			record = newRecord(tx, result.Keys)
		}
		return err
	})
	// A count reads all objects, so the pause grows with its duration.
	rest := shortestRest + countRest*time.Since(result.At)
	if err == nil && record != nil {
		_, err = node.Change(ctx, ompb.New(record))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nextCountAt = time.Now().Add(rest)
	if err == nil {
		c.lastCount = result
		// Counts are numbered, and callers of Poll wait for this number.
		c.finished = c.begun
	}
	return err
}

// basisOf returns a text with all that a count depends on, so that an idle store reads nothing.
func basisOf(tx *table.Txn, gateways []*ompb.AnnounceGateway) string {
	basis := []any{tx.Index()}
	for _, gateway := range gateways {
		basis = append(basis, gateway.EncryptionKeys)
	}
	return fmt.Sprint(basis)
}

// keyringsOf returns the different lists of keys that gateways have, sorted.
func keyringsOf(gateways []*ompb.AnnounceGateway) (keyrings []string) {
	for _, gateway := range gateways {
		keyrings = append(keyrings, fmt.Sprint(gateway.EncryptionKeys))
	}
	slices.Sort(keyrings)
	return slices.Compact(keyrings)
}

// beginIfDue reports whether a count is due, and then gives it the next number, c.begun. rotating says that a rotation
// of keys may be going on, during which counts repeat regularly. keyrings are the gateways' lists of keys.
func (c *Counter) beginIfDue(rotating bool, keyrings []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	keysDiffer := len(keyrings) > 0 && !slices.Equal(keyrings, c.keyrings)
	isAskedFor := c.wanted > c.finished // a caller of Poll waits
	isOutdated := c.begun > 0 && keysDiffer
	isScheduled := rotating && !time.Now().Before(c.nextCountAt)
	isNeeded := isAskedFor || isOutdated
	if !isNeeded && !isScheduled {
		return false
	}
	c.begun++
	c.keyrings = keyrings
	return true
}

// newRecord returns the request that records as many of the keys as fit. It is nil if nothing has changed, or
// nothing can be recorded yet.
func newRecord(tx *table.Txn, keys []*ompb.KeyUse) *ompb.RecordKeyUses {
	const framingBytes = 4 // protobuf's tag and length of each key
	record := &ompb.RecordKeyUses{}
	size := 0
	for _, key := range keys {
		key = proto.CloneOf(key)
		// The record says which keys are in use, but not by how many objects.
		key.Objects = nil
		size += proto.Size(key) + framingBytes
		if size <= state.MaxKeyUsesBytes {
			record.Keys = append(record.Keys, key)
		}
	}
	stored := &ompb.RecordKeyUses{Keys: table.Backup.Get(tx, nil).GetKeys()}
	if !canRecord(tx) || proto.Equal(record, stored) {
		return nil
	}
	return record
}
