package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client/stripe"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// Holder is a datanode with a shard of a container.
type Holder struct {
	Node   *commonpb.Node
	Number int
}

// anyShard is the shardRange.Want for bytes that are the same in all shards.
const anyShard = -1

// shardRange is a range of a data shard. The same range of any Scheme.Data other shards is enough to compute it.
type shardRange struct {
	Scheme     Scheme
	Holders    []Holder // a shard may have none, or several
	Want       int      // the number of the shard
	BufferSize int      // bytes that Read needs
	Length     int      // bytes of the range
	// Read sets the data of a chunk to the verified range of a holder's shard, in the chunk's memory if possible.
	Read func(ctx context.Context, h Holder, into *chunk) error
	// Failed, if not nil, is called for each error of Read.
	Failed func(Holder, error)
}

// shardAnswer is the result of shardRange.Read for the holder with an index.
type shardAnswer struct {
	index int
	chunk *chunk
	took  time.Duration
	err   error
}

// timeliness says whether a running read is still expected to answer soon.
type timeliness uint8

const (
	readOnTime timeliness = iota
	readLate              // the read continues, but another holder may be asked in its stead
)

// shardRead is one call of readOrDecode.
type shardRead struct {
	shardRange
	c              *Client
	asked          int                // holders
	running        map[int]timeliness // the unanswered reads, by index of the holder
	calls          []*call            // by index of the holder
	received       []*chunk           // by shard
	answers        chan shardAnswer
	failure        error
	usedLateAnswer bool // if so, the datanodes that have not answered are not unusually slow
}

// readOrDecode returns a range of one shard of an erasure-coded block. It reads the range from that shard if possible.
// If that read fails or is late, it reads the same range of other shards, and reconstructs the bytes from them. The
// caller must release the chunk.
//
// The error is BlockNotFound or ChecksumMismatch only if another attempt with the same datanodes would be futile.
func (c *Client) readOrDecode(ctx context.Context, wanted shardRange) (*chunk, error) {
	wanted.Holders = c.bestFirst(wanted)
	read := &shardRead{
		shardRange: wanted,
		c:          c,
		running:    map[int]timeliness{},
		received:   make([]*chunk, wanted.Scheme.Shards()),
		answers:    make(chan shardAnswer, len(wanted.Holders)),
		calls:      make([]*call, len(wanted.Holders)),
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the reads that are no longer needed

	wantedShard, err := read.collect(ctx)
	defer read.releaseReceived()
	if err != nil {
		return nil, err
	}
	read.noteSlowHolders()

	if wantedShard == nil { // enough other shards arrived first
		return read.decode()
	}
	wantedShard.hold() // the caller's reference, which outlives releaseReceived
	return wantedShard, nil
}

// releaseReceived releases the buffers of all shards that have arrived.
func (s *shardRead) releaseReceived() {
	for _, buffer := range s.received {
		if buffer != nil {
			buffer.release()
		}
	}
}

// noteSlowHolders marks the datanodes whose answers are still overdue as slow, so that later reads avoid them.
func (s *shardRead) noteSlowHolders() {
	if s.usedLateAnswer {
		return // a datanode that did answer was late too, so the others are not unusually slow
	}
	for holderIndex, state := range s.running {
		if state == readLate {
			s.c.health.nodeSlow(s.Holders[holderIndex].Node.GetId())
		}
	}
}

// decode reconstructs the wanted range from the other shards that have arrived. The caller must release the chunk.
func (s *shardRead) decode() (*chunk, error) {
	shards := make([][]byte, len(s.received)) // nil for a missing shard
	for i, buffer := range s.received {
		if buffer != nil {
			shards[i] = buffer.data
		}
	}
	decoded := s.c.chunks.get(s.Length)
	decoded.data = decoded.mem
	if err := stripe.Decode(s.Scheme, shards, s.Want, decoded.data); err != nil {
		return nil, ozerr.Wrap(ozerr.Internal, err, "decoding")
	}
	return decoded, nil
}

// bestFirst returns the datanodes that hold the shards of a block, in the order in which to ask them for a range. A
// holder of the wanted shard comes first, because its bytes need no decoding. But if that holder is slow, and there are
// enough quick holders to decode the range, the quick holders are preferred.
func (c *Client) bestFirst(request shardRange) []Holder {
	quickHolders := 0
	for _, holder := range request.Holders {
		if !c.health.isSlow(holder.Node) {
			quickHolders++
		}
	}
	canDecodeQuickly := quickHolders >= request.Scheme.Data

	const ( // the ranks, best first
		wantedShard = iota
		otherShard
		slowWantedShard
		slowOtherShard
	)
	rank := func(holder Holder) int {
		isSlow := c.health.isSlow(holder.Node)
		if hasWantedShard := holder.Number == request.Want; hasWantedShard {
			if isSlow && canDecodeQuickly {
				return slowWantedShard
			}
			return wantedShard
		}
		if isSlow {
			return slowOtherShard
		}
		return otherShard
	}
	return slices.SortedStableFunc(slices.Values(request.Holders), func(a, b Holder) int { return rank(a) - rank(b) })
}

func (s *shardRead) isWanted(h Holder) bool { return s.Want == anyShard || s.Want == h.Number }

// collect reads shards until one of two things happens. If the wanted shard arrives, collect returns it. If enough
// other shards arrive first, collect returns nil without an error, and the caller must decode the wanted shard from
// s.received.
func (s *shardRead) collect(ctx context.Context) (wantedShard *chunk, err error) {
	hedge := time.NewTimer(s.c.cfg.HedgeAfter)
	defer hedge.Stop()
	for !s.canDecode() {
		// Start more reads until those under way should suffice. Reads that have failed or are overdue do not count.
		for !s.expectsEnough() && s.asked < len(s.Holders) {
			s.askNext(ctx)
			hedge.Reset(s.c.cfg.HedgeAfter)
		}
		if len(s.running) == 0 {
			return nil, s.tooFew()
		}
		select {
		case answer := <-s.answers:
			hasWantedShard := s.take(answer)
			if hasWantedShard {
				return answer.chunk, nil
			}
		case <-hedge.C:
			untilNextCheck := s.markLate()
			hedge.Reset(untilNextCheck)
		case <-ctx.Done():
			return nil, ozerr.Ended(ctx, "reading")
		}
	}
	return nil, nil // enough shards to decode
}

// markLate marks the running reads that have become overdue, so that collect asks other datanodes as well. It returns
// how long to wait before the next check.
func (s *shardRead) markLate() time.Duration {
	untilNextCheck := s.c.cfg.HedgeAfter
	for holderIndex := range s.running { // the map has only the reads that are still unanswered
		if timeLeft := s.calls[holderIndex].untilLate(); timeLeft > 0 {
			untilNextCheck = min(untilNextCheck, timeLeft)
		} else {
			s.running[holderIndex] = readLate
		}
	}
	return untilNextCheck
}

// canDecode reports whether enough shards have arrived to decode the range.
func (s *shardRead) canDecode() bool {
	arrived := 0
	for _, ch := range s.received {
		if ch != nil {
			arrived++
		}
	}
	return arrived >= s.Scheme.Data
}

// expectsEnough reports whether the reads started so far are likely to deliver the wanted shard, either directly or
// through enough other shards to reconstruct it. It is called only while the wanted shard itself has not arrived.
func (s *shardRead) expectsEnough() bool {
	expectedShards := map[int]bool{} // a set, because two datanodes may have the same shard
	for shard, buffer := range s.received {
		if buffer != nil {
			expectedShards[shard] = true
		}
	}

	for i, state := range s.running {
		if state == readLate {
			continue // an overdue read may never finish
		}
		datanode := s.Holders[i]
		if s.isWanted(datanode) {
			return true // the wanted shard is on its way
		}
		expectedShards[datanode.Number] = true
	}

	neededToReconstruct := s.Scheme.Data
	return len(expectedShards) >= neededToReconstruct
}

// askNext moves on to the next datanode in s.Holders. If that datanode's shard is still missing, askNext starts reading
// it in the background. Every read that is started sends one result to s.answers.
func (s *shardRead) askNext(ctx context.Context) {
	index := s.asked
	holder := s.Holders[index]
	s.asked++
	if s.received[holder.Number] != nil {
		return // another datanode has already delivered the same shard
	}
	s.running[index] = readOnTime // until markLate finds the read overdue
	s.calls[index] = s.c.newCall(holder.Node, reading, s.BufferSize)

	begun := time.Now()
	var buffer *chunk // every read has its own, so that a late answer cannot overwrite bytes that are in use
	read := func(ctx context.Context) error {
		buffer = s.c.chunks.get(s.BufferSize)
		err := s.Read(ctx, holder, buffer)
		if err != nil {
			buffer.release()
		}
		return err
	}
	onDone := func(err error) {
		if err == nil {
			s.answers <- shardAnswer{index: index, chunk: buffer, took: time.Since(begun)}
			return
		}
		if ctx.Err() == nil { // a canceled read is not the datanode's fault
			s.blame(holder, err)
		}
		s.answers <- shardAnswer{index: index, err: err}
	}
	s.calls[index].start(ctx, read, onDone)
}

// blame passes a failed read to the optional callback s.Failed. If the datanode did not respond, blame also marks it as
// failed, so that later calls avoid it.
func (s *shardRead) blame(holder Holder, err error) {
	if code := ozerr.CodeOf(err); code == ozerr.Unavailable || code == ozerr.Timeout {
		s.c.health.nodeFailed(holder.Node.GetId())
	}
	if s.Failed != nil {
		s.Failed(holder, err)
	}
}

// take records an answer, and reports whether it has the wanted shard.
func (s *shardRead) take(answer shardAnswer) bool {
	holder := s.Holders[answer.index]
	delete(s.running, answer.index)
	if answer.err == nil {
		s.c.health.nodeWorks(holder.Node.GetId())
		s.received[holder.Number] = answer.chunk
		if answer.took >= s.c.cfg.HedgeAfter {
			// Even a successful read was late, so lateness is normal right now. Remember that, so that the datanodes
			// that have yet to answer are not marked as slow.
			s.usedLateAnswer = true
		}
		return s.isWanted(holder)
	}
	// Keep the most hopeful error, so that the caller gives up only if every failure is final.
	if s.failure == nil || retryChance(answer.err) > retryChance(s.failure) {
		s.failure = readError(holder.Node, answer.err)
	}
	return false
}

// retryChance ranks an error by the chance that another attempt succeeds: from 0 for data that is missing or damaged,
// to 3 for an almost certain success. Only the order of the results matters.
func retryChance(err error) int {
	switch {
	case errors.Is(err, ozerr.BlockTokenRefused): // a new token cures it
		return 3
	case errors.Is(err, ozerr.Unavailable), errors.Is(err, ozerr.Timeout):
		return 2
	case errors.Is(err, ozerr.BlockNotFound), errors.Is(err, ozerr.ChecksumMismatch):
		return 0
	}
	return 1
}

// isMissingOrCorrupt reports whether a read failed because the stored bytes are gone or damaged. These are the only
// errors for which a retry has no chance.
func isMissingOrCorrupt(err error) bool { return err != nil && retryChance(err) == 0 }

// tooFew returns the error for a read that has asked all datanodes without getting enough shards.
func (s *shardRead) tooFew() error {
	cause := s.failure
	if cause == nil { // no read has failed, so too few datanodes had a shard in the first place
		cause = ozerr.New(ozerr.BlockNotFound, "%d datanodes have one", len(s.Holders))
	}
	return ozerr.Wrap(ozerr.CodeOf(cause), cause, "fewer than %d shards can be read", s.Scheme.Data)
}
