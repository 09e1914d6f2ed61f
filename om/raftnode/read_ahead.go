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

// eachRequest decodes the requests of a log entry, and calls apply for each, in order and on the caller's goroutine.
// release is the version of this om, which must support the feature level that the entry was written with. After an
// error, tx must not be committed.
//
// A large entry is split into chunks. While the first chunk is applied, other goroutines decode the later chunks and
// prefetch their rows.
func eachRequest(tx *table.Txn, release ompb.Release, entry []byte, apply func(*ompb.Request)) error {
	featureLevel, bodies, err := splitEntry(release, entry)
	if err != nil {
		return err
	}
	tx.Expect(usualReads*len(bodies), usualWrites*len(bodies)) // only a hint for preallocation

	// Each chunk gets a function that returns its requests. The first chunk is needed at once, so it is not worth a
	// goroutine.
	firstChunk := bodies[:min(len(bodies), aheadRequests)]
	decodeFirstChunk := func() ([]*ompb.Request, error) { return decodeRequests(release, featureLevel, firstChunk) }
	decoders := []decoding{decodeFirstChunk}
	for chunk := range slices.Chunk(bodies[len(firstChunk):], aheadRequests) {
		awaitChunk := readAhead(tx, release, featureLevel, chunk)
		defer func() { _, _ = awaitChunk() }() // no goroutine may outlive tx, even after an error or a panic
		decoders = append(decoders, awaitChunk)
	}

	for _, decode := range decoders {
		requests, err := decode()
		if err != nil {
			return err
		}
		for _, req := range requests {
			apply(req)
		}
	}
	return nil
}

// decoding returns some consecutive requests of an entry.
type decoding func() ([]*ompb.Request, error)

// readAhead starts a goroutine that decodes requests and loads their rows into the cache of tx, so that applying them
// will not have to wait for the disk. The returned function waits for that goroutine, and returns the requests. It may
// be called more than once.
//
// level is the feature level in force. release, the running version of om, may know fields of a higher level. Decoding
// drops those fields, because older oms ignore them.
func readAhead(tx *table.Txn, release ompb.Release, level uint32, bodies [][]byte) decoding {
	var requests []*ompb.Request
	var err error
	wait := tx.ReadAhead(func(view *table.Txn) {
		requests, err = decodeAndPrefetch(view, release, level, bodies)
	})
	return sync.OnceValues(func() ([]*ompb.Request, error) {
		wait()
		return requests, err
	})
}

// decodeAndPrefetch decodes requests, and warms the cache of view with the rows that they will need.
func decodeAndPrefetch(view *table.Txn, release ompb.Release, level uint32, bodies [][]byte) ([]*ompb.Request, error) {
	var requests []*ompb.Request
	// badger panics on a damaged file. Turn that into an error, so that a starting om can report the damage.
	err := recoverFaults(func() (decodeErr error) {
		if requests, decodeErr = decodeRequests(release, level, bodies); decodeErr != nil {
			return decodeErr
		}
		for _, req := range requests {
			state.ReadAhead(view, req)
		}
		return nil
	})
	return requests, err
}
