package raftnode

import (
	"slices"
	"sync"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// aheadRequests is the number of requests that are worth a goroutine. An entry has up to maxEntryRequests.
const aheadRequests = 16

// The rows that a commit of a new key reads from badger, and that it writes.
const (
	usualReads  = 3
	usualWrites = 5
)

// eachRequest calls apply with the requests of an entry, in their order and on the caller's goroutine. While it applies
// the first ones, other goroutines decode the rest and read their rows. A small entry starts no goroutine. After an
// error, tx must not be committed.
func eachRequest(tx *table.Txn, release ompb.Release, entry []byte, apply func(*ompb.Request)) error {
	level, bodies, err := splitEntry(release, entry)
	if err != nil {
		return err
	}
	tx.Expect(usualReads*len(bodies), usualWrites*len(bodies))
	// The first group is needed at once, so this goroutine decodes it itself.
	first := min(len(bodies), aheadRequests)
	groups := []decoding{func() ([]*ompb.Request, error) { return decodeRequests(release, level, bodies[:first]) }}
	for group := range slices.Chunk(bodies[first:], aheadRequests) {
		wait := readAhead(tx, release, level, group)
		defer func() { _, _ = wait() }() // after an error or a panic, too, no goroutine may outlive tx
		groups = append(groups, wait)
	}
	for _, group := range groups {
		reqs, err := group()
		if err != nil {
			return err
		}
		for _, req := range reqs {
			apply(req)
		}
	}
	return nil
}

// decoding returns some consecutive requests of an entry.
type decoding func() ([]*ompb.Request, error)

// readAhead starts a goroutine that decodes requests and reads their rows. The returned function waits for that
// goroutine, and returns the requests. badger panics at a damaged file. Such a panic becomes an error, so that a replay
// at the start can report it.
func readAhead(tx *table.Txn, release ompb.Release, level uint32, bodies [][]byte) decoding {
	var reqs []*ompb.Request
	var err error
	wait := tx.ReadAhead(func(view *table.Txn) {
		err = recoverFaults(func() (err error) {
			reqs, err = decodeRequests(release, level, bodies)
			for _, req := range reqs {
				state.ReadAhead(view, req)
			}
			return err
		})
	})
	return sync.OnceValues(func() ([]*ompb.Request, error) {
		wait()
		return reqs, err
	})
}
