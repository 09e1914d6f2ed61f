package erasure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// ErrTooFew is wrapped by the error for bytes that can be neither read nor calculated.
var ErrTooFew = errors.New("too few shards can be read")

// Patience is how long a read waits for a datanode before it asks others too.
type Patience time.Duration

const (
	// ForClient is much shorter than the time after which a client asks another datanode.
	ForClient = Patience(200 * time.Millisecond)
	// ForUpkeep does not add reads to disks that are only busy.
	ForUpkeep = Patience(5 * time.Second)
)

// fetch gets one range of a shard, of at most one step: from the datanode that holds it, or else calculated from
// the same range of k other shards.
type fetch struct {
	*Group
	want     int    // number of the shard
	dst      []byte // receives its bytes
	off      uint64 // in the shard
	verify   bool   // see dnpb.ReadShardRequest
	patience Patience

	unasked []int         // shards, in the order in which to ask for them
	running map[int]bool  // shards that were asked for; true: the response is late
	results chan result   // of these
	shards  [][]byte      // of the other shards that were read
	got     int           // their number
	buffers []*[step]byte // from the pool
	memory  int64         // taken from the semaphore
	failure error         // the first one
}

type result struct {
	shard int
	buf   []byte
	err   error
}

// run fills dst. It leaves no call running.
func (f *fetch) run(ctx context.Context) error {
	f.unasked, f.running = f.order(), map[int]bool{}
	f.results, f.shards = make(chan result, len(f.nodes)), make([][]byte, len(f.nodes))
	defer f.release()
	ctx, cancel := context.WithCancel(ctx)
	direct, err := f.collect(ctx)
	cancel()
	for shard, late := range f.running {
		if <-f.results; late && err == nil {
			f.coder.avoidNode(f.nodes[shard].GetId(), avoidSlow)
		}
	}
	if direct || err != nil {
		return err
	}
	required := make([]bool, len(f.nodes))
	f.shards[f.want], required[f.want] = f.dst[:0], true
	return f.code.ReconstructSome(f.shards, required)
}

// order returns the shards whose datanodes are known: the wanted one, the one of this datanode, the others from a
// random one on, to distribute the load, and last those of datanodes to avoid. The random one is the same for all
// reads of a container here, so k files are read in order, and what the kernel reads ahead is used.
func (f *fetch) order() []int {
	var ranks [4][]int
	first := int((f.coder.random + f.container) % uint64(len(f.nodes)))
	for i := range f.nodes {
		shard, rank := (first+i)%len(f.nodes), 2
		switch id := f.nodes[shard].GetId(); {
		case id == "":
			continue
		case f.coder.avoids(id):
			rank = 3
		case shard == f.want:
			rank = 0
		case id == f.coder.cluster.ID():
			rank = 1
		}
		ranks[rank] = append(ranks[rank], shard)
	}
	return slices.Concat(ranks[:]...)
}

// collect reads until it has the wanted shard, which direct reports, or k others.
func (f *fetch) collect(ctx context.Context) (direct bool, err error) {
	timer := time.NewTimer(time.Duration(f.patience))
	defer timer.Stop()
	for f.got < f.data {
		for !f.expectsEnough() && len(f.unasked) > 0 {
			if err := f.askNext(ctx); err != nil {
				return false, err
			}
		}
		if len(f.running) == 0 {
			return false, f.tooFew()
		}
		select {
		case r := <-f.results:
			delete(f.running, r.shard)
			switch {
			case r.err == nil && r.shard == f.want:
				return true, nil
			case r.err == nil:
				f.shards[r.shard] = r.buf
				f.got++
			case f.failure == nil:
				f.failure = r.err
			}
		case <-timer.C:
			for shard := range f.running {
				f.running[shard] = true
			}
			timer.Reset(time.Duration(f.patience))
		case <-ctx.Done():
			return false, ozerr.Ended(ctx, "reading shards")
		}
	}
	return false, nil
}

// expectsEnough reports whether the responses that are not late will be enough.
func (f *fetch) expectsEnough() bool {
	expected := f.got
	for shard, late := range f.running {
		switch {
		case late:
		case shard == f.want:
			return true
		default:
			expected++
		}
	}
	return expected >= f.data
}

func (f *fetch) askNext(ctx context.Context) error {
	shard, buf := f.unasked[0], f.dst
	if shard != f.want {
		var err error
		if buf, err = f.buffer(ctx); err != nil {
			return err
		}
	}
	f.unasked, f.running[shard] = f.unasked[1:], false
	go func() {
		f.results <- result{shard, buf, f.readShard(ctx, shard, buf, shardfile.HeaderSize+f.off, f.verify)}
	}()
	return nil
}

// smallFetch is the size up to which a fetch neither uses the pool nor waits for memory.
const smallFetch = 16 << 10

// buffer returns memory for another shard. The first call waits until there is enough for all, or fetches could
// wait for each other.
func (f *fetch) buffer(ctx context.Context) ([]byte, error) {
	if len(f.dst) <= smallFetch {
		return make([]byte, len(f.dst)), nil
	}
	if f.memory == 0 {
		need := int64(len(f.nodes)-1) * step
		if err := f.coder.memory.Acquire(ctx, need); err != nil {
			return nil, ozerr.Ended(ctx, "waiting for memory")
		}
		f.memory = need
	}
	mem := f.coder.buffers.Get().(*[step]byte)
	f.buffers = append(f.buffers, mem)
	return mem[:len(f.dst)], nil
}

func (f *fetch) release() {
	for _, mem := range f.buffers {
		f.coder.buffers.Put(mem)
	}
	f.coder.memory.Release(f.memory)
}

func (f *fetch) tooFew() error {
	err := fmt.Errorf("%w: shard %d of container %d needs %d others, and %d answered", ErrTooFew, f.want, f.container,
		f.data, f.got)
	if f.failure != nil {
		err = fmt.Errorf("%w (%s)", err, f.failure.Error()) // without its code, which is about one shard
	}
	return err
}
