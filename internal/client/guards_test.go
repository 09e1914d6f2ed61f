package client

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestEveryByteOfAnAnswerIsVerified damages each byte of an answer in turn, without and with its checksum.
func TestEveryByteOfAnAnswerIsVerified(t *testing.T) {
	const unit = 16
	data := testBytes(4*unit+5, 1)
	block := &commonpb.Block{BlockLength: uint64(len(data)), Crc32C: crc32c.Sum(data)}
	for _, known := range []*blockChecksums{nil, {unit: unit, sums: crc32c.Units(nil, data, unit)}} {
		for _, start := range []uint64{0, unit, 4 * unit} {
			p := piece{block: block, from: start, to: block.BlockLength}
			accepts := func(sent, summed []byte) bool {
				_, _, err := p.verify(&dnpb.ReadResponse{BlockLength: p.to, Unit: unit, PayloadOffset: start,
					Checksums: crc32c.Units(nil, summed, unit)}, sent[start:], known)
				return err == nil
			}
			if !accepts(data, data) {
				t.Fatalf("the right bytes from %d on are refused", start)
			}
			for at := start; at < p.to; at++ {
				wrong := slices.Clone(data)
				wrong[at] ^= 1
				if accepts(wrong, data) {
					t.Errorf("a wrong byte %d of an answer from %d on is accepted with the original checksums", at, start)
				} else if accepts(wrong, wrong) {
					t.Errorf("a wrong byte %d of an answer from %d on is accepted with checksums that match it", at, start)
				}
			}
		}
	}
}

// forgedPieces has datanodes of which some answer with their pieces of another block of the same length.
type forgedPieces struct {
	*stripeWorld
	forged int // a bit for each shard
	other  *commonpb.BlockID
}

type forgingNode struct {
	Blocks
	forgedPieces
}

func (f forgedPieces) Node(n *commonpb.Node) Blocks { return forgingNode{f.stripeWorld.Node(n), f} }

func (n forgingNode) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	if n.forged>>dnpb.Shard(req.Shard).Number()&1 == 1 {
		req = proto.CloneOf(req)
		req.Block = n.other
		return n.stripeWorld.Node(n.holders(n.other)[dnpb.Shard(req.Shard).Number()].Node).Read(ctx, req, buf)
	}
	return n.Blocks.Read(ctx, req, buf)
}

func (w *stripeWorld) holders(id *commonpb.BlockID) (all []Holder) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, n := range w.containers[id.Container].nodes {
		all = append(all, Holder{n, i})
	}
	return all
}

// TestPiecesOfAnotherBlockAreNeverReturned: such pieces agree with their checksums and their trailers. One of them does
// no harm, and more of them lead at most to an error.
func TestPiecesOfAnotherBlockAreNeverReturned(t *testing.T) {
	data := testBytes(3*checksumUnit+7, 1)
	inStripeWorld(t, 4, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		mustPut(t, c, "k", data)
		mustPut(t, c, "other", testBytes(len(data), 2))
		block, other, scheme := w.keys["k"].Blocks[0], w.keys["other"].Blocks[0], Scheme{Data: 2, Parity: 2}
		for forged := range 1 << scheme.Shards() {
			reader, harmless := New(w, forgedPieces{w, forged, other.Id}, DefaultConfig()), forged&(forged-1) == 0
			for _, part := range [][2]int{{0, len(data)}, {0, 2 * checksumUnit}, {checksumUnit, len(data)}} {
				got := make([]byte, part[1]-part[0])
				err := reader.ReadStripes(block, scheme, w.holders(block.Id)).ReadAt(t.Context(), got, uint64(part[0]))
				if err == nil && !bytes.Equal(got, data[part[0]:part[1]]) {
					t.Errorf("the bytes %v with the forged shards %04b are wrong, want the right ones or an error", part, forged)
				}
				if err != nil && harmless {
					t.Errorf("the bytes %v with the harmless forged shards %04b: got %v, want no error", part, forged, err)
				}
			}
			unlisted := &commonpb.Block{Id: block.Id}
			err := reader.ReadStripes(unlisted, scheme, w.holders(block.Id)).Describe(t.Context())
			if harmless {
				switch {
				case err != nil:
					t.Errorf("forged shards %04b: Describe: %v", forged, err)
				case unlisted.Crc32C != block.Crc32C:
					t.Errorf("forged shards %04b: got checksum %x, want %x", forged, unlisted.Crc32C, block.Crc32C)
				case unlisted.BlockLength != block.BlockLength:
					t.Errorf("forged shards %04b: got length %d, want %d", forged, unlisted.BlockLength, block.BlockLength)
				}
			}
			_ = reader.Close()
		}
	})
}

// A repair gives a block up after BlockNotFound or ChecksumMismatch. So a datanode that is only away decides the error.
func TestABlockIsNotLostWhileAShardIsAway(t *testing.T) {
	data := testBytes(checksumUnit, 1)
	inStripeWorld(t, 4, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		mustPut(t, c, "k", data)
		block := w.keys["k"].Blocks[0]
		for i := range 4 * 3 {
			faults := map[int]fault{0: missing, 1: missing, 2: missing, 3: missing}
			faults[i%4], faults[(i%4+1+i/4)%4] = healthy, failBefore
			w.fail(faults)
			r := c.ReadStripes(block, Scheme{Data: 2, Parity: 2}, w.holders(block.Id))
			for _, err := range []error{r.ReadAt(t.Context(), make([]byte, len(data)), 0), r.Describe(t.Context())} {
				if ozerr.CodeOf(err) != ozerr.Unavailable {
					t.Errorf("with the faults %v: %v", faults, err)
				}
			}
		}
	})
}

// After these errors, a delayed copy of the request may still commit the blocks.
func TestBlocksStayWhileTheirCommitIsUncertain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3, 3, 2)
		c, end := w.client()
		defer end()
		for _, code := range []ozerr.Code{ozerr.Timeout, ozerr.Unavailable, ozerr.NotLeader, ozerr.Canceled, ozerr.Internal} {
			w.omFault = func(req *ompb.Request) error {
				if req.GetCommitKey() != nil || req.GetCommitPart() != nil {
					return ozerr.New(code, "the outcome is unknown")
				}
				return nil
			}
			_, ofKey := c.PutObject(t.Context(), key, strings.NewReader("data"), PutOptions{})
			_, ofPart := c.PutPart(t.Context(), UploadRef{KeyRef: key, ID: "id"}, 1, strings.NewReader("data"), PutOptions{})
			synctest.Wait()
			switch {
			case ofKey == nil:
				t.Errorf("PutObject has succeeded despite %s", code)
			case ofPart == nil:
				t.Errorf("PutPart has succeeded despite %s", code)
			case len(w.released) > 0:
				t.Errorf("after %s, the blocks %v are released, want none", code, w.released)
			}
		}
	})
}

func TestReadersRemindOMOfAllTheirBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3, 3, 2)
		c, end := w.client()
		defer end()
		const kept = time.Minute
		last := time.Now()
		w.omFault = func(req *ompb.Request) error {
			if len(req.GetKeepBlocks().GetBlocks()) == 2 && time.Since(last) <= kept/3 {
				last = time.Now()
			}
			return ozerr.New(ozerr.Unavailable, "a failure does not end the reminders")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*kept)
		defer cancel()
		c.KeepBlocks(ctx, []*commonpb.Block{{Id: &commonpb.BlockID{Local: 1}}, {Id: &commonpb.BlockID{Local: 2}}}, kept)
		<-ctx.Done()
		if time.Since(last) > kept/3 {
			t.Errorf("the last reminder in time was %v ago", time.Since(last))
		}
	})
}

// Each answer has right bytes and right checksums, but not in the form that was asked for.
func TestMalformedAnswersOfADatanodeAreRefused(t *testing.T) {
	const unit, length = 16, 4*16 + 5
	data := testBytes(length, 1)
	sums := crc32c.Units(nil, data, unit)
	wanted := piece{block: &commonpb.Block{BlockLength: length, Crc32C: crc32c.Sum(data)}, from: unit + 1, to: 3 * unit}
	for name, c := range map[string]struct {
		start, end uint64
		change     func(*dnpb.ReadResponse)
		accepted   bool
	}{
		"the units of the piece": {start: unit, end: 3 * unit, accepted: true},
		"the whole block":        {start: 0, end: length, accepted: true},
		"begins too late":        {start: 2 * unit, end: 3 * unit},
		"ends too early":         {start: unit, end: 2 * unit},
		"begins within a unit":   {start: unit + 1, end: 3 * unit},
		"ends within a unit":     {start: unit, end: 3*unit + 1},
		"goes beyond the block":  {start: unit, end: 6 * unit},
		"has no unit":            {start: unit, end: 3 * unit, change: func(r *dnpb.ReadResponse) { r.Unit = 0 }},
		"is of a longer block":   {start: unit, end: 3 * unit, change: func(r *dnpb.ReadResponse) { r.BlockLength++ }},
		"has a further checksum": {start: unit, end: 3 * unit, change: func(r *dnpb.ReadResponse) {
			r.Checksums = append(slices.Clone(sums), 0)
		}},
	} {
		response := &dnpb.ReadResponse{BlockLength: length, Unit: unit, PayloadOffset: c.start, Checksums: sums}
		if c.change != nil {
			c.change(response)
		}
		payload := slices.Concat(data, make([]byte, 2*unit))[c.start:c.end]
		ofAnotherDatanode := &blockChecksums{unit: 2 * unit, sums: crc32c.Units(nil, data, 2*unit)}
		got, _, err := wanted.verify(response, payload, ofAnotherDatanode)
		expect(t, name+": counts as damage", ozerr.CodeOf(err) == ozerr.ChecksumMismatch, !c.accepted)
		expect(t, name+": returns the piece", bytes.Equal(got, data[wanted.from:wanted.to]), c.accepted)
	}
}

func TestObjectWithoutItsBlocksCannotBeRead(t *testing.T) {
	var listed Object
	listed.Size = 5
	reader := clientOf(t, nil).ReadObject(t.Context(), listed, 0, -1)
	defer reader.Close()
	if err := reader.Ready(); err == nil || !strings.Contains(err.Error(), "has blocks of 0") {
		t.Errorf("got error %v, want one about the missing blocks", err)
	}
}

func TestContainerHasMovedIfAReaderHasSomethingNewToTry(t *testing.T) {
	a := &commonpb.Node{Id: "a", Address: "1"}
	b := &commonpb.Node{Id: "b", Address: "2"}
	copies := func(nodes ...*commonpb.Node) *ompb.Replicas { return &ompb.Replicas{Nodes: nodes} }
	shards := func(nodes ...*commonpb.Node) *ompb.Replicas {
		return &ompb.Replicas{Nodes: nodes, Encoding: ompb.Scheme{Data: 2, Parity: 1}.Encoding()}
	}
	for name, c := range map[string]struct {
		old, current *ompb.Replicas
		want         bool
	}{
		"a copy was lost":         {copies(a, b), copies(a), false},
		"copies in another order": {copies(a, b), copies(b, a), false},
		"a further copy":          {copies(a), copies(a, b), true},
		"another address":         {copies(a), copies(&commonpb.Node{Id: "a", Address: "3"}), true},
		"another datanode there":  {copies(a), copies(&commonpb.Node{Id: "c", Address: "1"}), true},
		"encoded in place":        {copies(a, b), shards(a, b), true},
		"the same shards":         {shards(a, b), shards(a, b), false},
		"shards in another order": {shards(a, b), shards(b, a), true},
	} {
		expect(t, name, hasMoved(c.old, c.current), c.want)
	}
}
