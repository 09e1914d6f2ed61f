package client

import (
	"cmp"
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

// shardRead is one call of readOrDecode.
type shardRead struct {
	shardRange
	c              *Client
	asked          int          // holders
	running        map[int]bool // by index of the holder; true: the answer is late, and may be replaced
	calls          []*call      // by index of the holder
	got            []*chunk     // by shard
	answers        chan shardAnswer
	failure        error
	usedLateAnswer bool // if so, the datanodes that have not answered are not unusually slow
}

// readOrDecode returns the range, from its own shard if possible. If that read fails or is late (see
// call.untilLate), it also reads other shards. The caller must release the chunk.
// Each call has its own memory, so a late one cannot change the result.
// The error is BlockNotFound or ChecksumMismatch only if another attempt with these holders is futile.
func (c *Client) readOrDecode(ctx context.Context, r shardRange) (*chunk, error) {
	r.Holders = c.bestFirst(r)
	s := &shardRead{
		shardRange: r, c: c, running: map[int]bool{}, got: make([]*chunk, r.Scheme.Shards()),
		answers: make(chan shardAnswer, len(r.Holders)), calls: make([]*call, len(r.Holders)),
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()             // ends the other reads
	own, err := s.collect(ctx) // own is nil if the range must be decoded from the other shards in s.got
	ranges := make([][]byte, len(s.got))
	for i, ch := range s.got {
		if ch != nil {
			ranges[i] = ch.data
			defer ch.release()
		}
	}
	if err != nil {
		return nil, err
	}
	// Later reads avoid the datanodes that are still late, unless the others were no quicker.
	for i, late := range s.running {
		if late && !s.usedLateAnswer {
			c.health.nodeSlow(r.Holders[i].Node.GetId())
		}
	}
	if own != nil {
		own.hold() // for the caller, because the deferred calls release all chunks
		return own, nil
	}
	decoded := c.chunks.get(r.Length)
	decoded.data = decoded.mem
	if err := stripe.Decode(r.Scheme, ranges, r.Want, decoded.data); err != nil {
		return nil, ozerr.Wrap(ozerr.Internal, err, "decoding")
	}
	return decoded, nil
}

// bestFirst returns the holders in the order in which to ask them: those of the wanted shard, then the others. Slow
// ones come last, if the rest are enough.
func (c *Client) bestFirst(r shardRange) []Holder {
	slow := func(h Holder) bool { return c.health.isSlow(h.Node) }
	quick := len(slices.DeleteFunc(slices.Clone(r.Holders), slow))
	canDecodeQuickly := quick >= r.Scheme.Data
	rank := func(h Holder) (n int) { // 0: wanted, 1: other, 2: wanted but slow, 3: other and slow
		if h.Number != r.Want {
			n++
		}
		avoidable := h.Number != r.Want || canDecodeQuickly
		if slow(h) && avoidable {
			n += 2
		}
		return n
	}
	return slices.SortedStableFunc(slices.Values(r.Holders), func(a, b Holder) int { return rank(a) - rank(b) })
}

func (s *shardRead) isWanted(h Holder) bool { return s.Want == anyShard || s.Want == h.Number }

// collect reads shards, and returns the wanted one. It returns nil if it first gets enough others to decode that shard.
func (s *shardRead) collect(ctx context.Context) (own *chunk, err error) {
	hedge := time.NewTimer(s.c.cfg.HedgeAfter)
	defer hedge.Stop()
	for !s.canDecode() {
		// Ask further holders, at the start and whenever a read has failed or is late.
		for !s.expectsEnough() && s.asked < len(s.Holders) {
			s.askNext(ctx)
			hedge.Reset(s.c.cfg.HedgeAfter)
		}
		if len(s.running) == 0 {
			return nil, s.tooFew()
		}
		select {
		case a := <-s.answers:
			hasWantedShard := s.take(a)
			if hasWantedShard {
				return a.chunk, nil
			}
		case <-hedge.C:
			untilNextCheck := s.markLate()
			hedge.Reset(untilNextCheck)
		case <-ctx.Done():
			return nil, ozerr.Ended(ctx, "reading")
		}
	}
	return nil, nil
}

// markLate marks the running reads that are late, and returns when to look again.
func (s *shardRead) markLate() time.Duration {
	next := s.c.cfg.HedgeAfter
	for i := range s.running {
		if wait := s.calls[i].untilLate(); wait > 0 {
			next = min(next, wait)
		} else {
			s.running[i] = true
		}
	}
	return next
}

// canDecode reports whether enough shards have arrived to decode the range.
func (s *shardRead) canDecode() bool {
	arrived := 0
	for _, ch := range s.got {
		if ch != nil {
			arrived++
		}
	}
	return arrived >= s.Scheme.Data
}

// expectsEnough reports whether the range can be had without asking a further holder. It counts the shards that have
// arrived, and those whose reads are running and not late.
func (s *shardRead) expectsEnough() bool {
	have := map[int]bool{}
	for number, ch := range s.got {
		if ch != nil {
			have[number] = true
		}
	}
	for i, late := range s.running {
		if !late {
			if s.isWanted(s.Holders[i]) { // the wanted shard needs no decoding, so it is enough alone
				return true
			}
			have[s.Holders[i].Number] = true
		}
	}
	return len(have) >= s.Scheme.Data
}

// askNext starts a read from the next holder, unless its shard has arrived already. The result goes to s.answers.
func (s *shardRead) askNext(ctx context.Context) {
	index := s.asked
	h := s.Holders[s.asked]
	s.asked++
	if s.got[h.Number] != nil {
		return
	}
	s.running[index] = false // not late yet
	s.calls[index] = s.c.newCall(h.Node, reading, s.BufferSize)
	begun := time.Now()
	var ch *chunk
	read := func(ctx context.Context) (err error) {
		ch = s.c.chunks.get(s.BufferSize)
		if err = s.Read(ctx, h, ch); err != nil {
			ch.release()
		}
		return err
	}
	s.calls[index].start(ctx, read, func(err error) {
		if err == nil {
			s.answers <- shardAnswer{index: index, chunk: ch, took: time.Since(begun)}
			return
		}
		if ctx.Err() == nil { // otherwise the read was canceled, and the datanode is not to blame
			if code := ozerr.CodeOf(err); code == ozerr.Unavailable || code == ozerr.Timeout {
				s.c.health.nodeFailed(h.Node.GetId())
			}
			if s.Failed != nil {
				s.Failed(h, err)
			}
		}
		s.answers <- shardAnswer{index: index, err: err}
	})
}

// take records an answer, and reports whether it has the wanted shard.
func (s *shardRead) take(a shardAnswer) bool {
	h := s.Holders[a.index]
	delete(s.running, a.index)
	if a.err == nil {
		s.c.health.nodeWorks(h.Node.GetId())
		s.got[h.Number] = a.chunk
		s.usedLateAnswer = s.usedLateAnswer || a.took >= s.c.cfg.HedgeAfter
		return s.isWanted(h)
	}
	// Keep the most hopeful error, so that the caller gives up only if every failure is final.
	if s.failure == nil || retryChance(a.err) > retryChance(s.failure) {
		s.failure = readError(h.Node, a.err)
	}
	return false
}

// retryChance ranks errors by the chance that another attempt succeeds.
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

func (s *shardRead) tooFew() error {
	err := cmp.Or(s.failure, error(ozerr.New(ozerr.BlockNotFound, "%d datanodes have one", len(s.Holders))))
	return ozerr.Wrap(ozerr.CodeOf(err), err, "fewer than %d shards can be read", s.Scheme.Data)
}
