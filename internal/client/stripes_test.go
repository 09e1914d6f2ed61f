package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// stripeWorld has a fake om that leases stripes with two parity shards on all nodes that the client does not
// exclude, and real container stores. The faults are those of the world.
type stripeWorld struct {
	*world
	sets    []*store.Set
	schemes map[uint64]Scheme // by container
	written atomic.Int64      // bytes that the nodes have accepted
	read    atomic.Int64
}

const mib = 1 << 20

func inStripeWorld(t *testing.T, nodes int, change func(*Config), f func(*testing.T, *stripeWorld, *Client)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &stripeWorld{world: newWorld(nodes, 3, 2), schemes: map[uint64]Scheme{}}
		w.blockSize, w.holds = 256*mib, func(*commonpb.Node, *commonpb.Block) bool { return true }
		for range nodes {
			opt := store.DefaultOptions()
			opt.MinFree = 0
			set, err := store.Open([]store.Disk{{Dir: "/d", FS: vfstest.NewMem(0)}}, opt)
			if err != nil {
				t.Fatal(err)
			}
			defer set.Close(context.Background())
			w.sets = append(w.sets, set)
		}
		cfg := DefaultConfig()
		if change != nil {
			change(&cfg)
		}
		c := New(w, w, cfg)
		defer c.Close()
		defer close(w.ended)
		f(t, w, c)
	})
}

func (w *stripeWorld) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if op := req.GetAllocateBlocks(); op != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		scheme := Scheme{Data: len(w.nodes) - len(op.ExcludeNodes) - 2, Parity: 2}
		if op.Small || scheme.Data < 2 {
			scheme = Scheme{}
		}
		w.factor = max(scheme.Shards(), 3)
		resp, err := w.allocate(op)
		for _, l := range resp.GetLeases().GetLeases() {
			l.Encoding, l.MinReplicas, w.schemes[l.Id.Container] = scheme.Encoding(), uint32(max(scheme.Data+1, 2)), scheme
		}
		return resp, err
	}
	resp, err := w.world.Submit(ctx, req)
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, where := range resp.GetKey().GetLocations() {
		where.Encoding = w.schemes[id].Encoding()
	}
	if c := resp.GetContainer(); c != nil {
		c.Encoding = w.schemes[c.Id].Encoding()
	}
	return resp, err
}

type stripeNode struct {
	*fakeNode
	in *stripeWorld
}

func (w *stripeWorld) Node(n *commonpb.Node) Blocks {
	return stripeNode{w.world.Node(n).(*fakeNode), w}
}

func (n stripeNode) Write(ctx context.Context, req *dnpb.WriteRequest, data []byte) error {
	f := n.fault(true)
	if f == noSpace && req.Commit && req.Offset > 0 { // the store has space for that
		f = healthy
	}
	if ok, err := n.suffer(ctx, f); !ok {
		return err
	}
	err := n.in.sets[n.index].Write(ctx, req, data)
	if err == nil && f == failAfter {
		return ozerr.New(ozerr.Unavailable, "the response was lost")
	}
	n.in.written.Add(int64(len(data)))
	return err
}

func (n stripeNode) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	f := n.fault(false)
	if f == slower { // it writes to its buffer long after the client has given up
		time.Sleep(2 * time.Second)
		clear(buf)
	}
	if ok, err := n.suffer(ctx, f); !ok {
		return nil, nil, err
	}
	resp, payload, err := readStore(ctx, n.in.sets[n.index], req)
	if err != nil {
		return nil, nil, err
	}
	n.in.read.Add(int64(len(payload)))
	payload = append(buf[:0], payload...)
	if f == flipPayload || f == flipStored {
		for i := 0; i < len(payload); i += 1000 {
			payload[i] ^= 1
		}
	}
	if f == flipStored {
		resp.Checksums = crc32c.Units(nil, payload, checksumUnit)
	}
	return resp, payload, nil
}

// fail gives reads of some nodes a fault each, and lets the client forget earlier ones.
func (w *stripeWorld) fail(faults map[int]fault) {
	w.setFaults(func(node int, _ bool) fault { return faults[node] })
	time.Sleep(time.Minute)
}

// TestStripesAroundEveryBoundary reads whole objects and ranges with one shard lost and another damaged.
func TestStripesAroundEveryBoundary(t *testing.T) {
	testenv.Medium(t)
	all, rng := testBytes(7*mib, 1), rand.New(rand.NewPCG(testenv.Seed(t), 1))
	inStripeWorld(t, 5, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		for _, boundary := range []int{ompb.SmallBlock, checksumUnit, 3 * checksumUnit, mib, 3 * mib, 6 * mib} {
			for _, n := range []int{boundary - 1, boundary, boundary + 1} {
				w.fail(nil)
				mustPut(t, c, "k", all[:n])
				mustHave(t, c, "k", all[:n])
				nodes := rng.Perm(5)
				w.fail(map[int]fault{nodes[0]: failBefore, nodes[1]: []fault{flipPayload, flipStored}[n%2]})
				mustHave(t, c, "k", all[:n])
				for _, off := range []int{n - 1, rng.IntN(n)} {
					length := min(n-off, 1+rng.IntN(mib))
					got, err := get(c, "k", int64(off), int64(length))
					if err != nil {
						t.Fatalf("%d bytes from %d of %d: got %v, want no error", length, off, n, err)
					}
					if !bytes.Equal(got, all[off:][:length]) {
						t.Fatalf("from %d of %d: got %d bytes that differ from the %d wanted", off, n, len(got), length)
					}
				}
			}
		}
	})
}

func TestAnyTwoShardsMayBeLost(t *testing.T) {
	data := testBytes(4*mib+100_001, 2)
	inStripeWorld(t, 6, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		mustPut(t, c, "k", data)
		if factor := float64(w.written.Load()) / float64(len(data)); factor > 1.501 {
			t.Errorf("%.3f bytes were written for each byte", factor)
		}
		mustHave(t, c, "k", data)
		if w.read.Load() > int64(len(data))*11/10 {
			t.Errorf("%d bytes were read", w.read.Load())
		}
		faults := []fault{failBefore, hang, hangForever, missing, flipPayload, slower}
		for a := range 6 {
			for b := range a {
				w.fail(map[int]fault{a: faults[b], b: faults[(a+b)%6]})
				began := time.Now()
				mustHave(t, c, "k", data)
				if time.Since(began) > 3*c.cfg.HedgeAfter {
					t.Errorf("without nodes %d and %d, the read took %v", a, b, time.Since(began))
				}
			}
		}
		w.fail(map[int]fault{0: failBefore, 1: missing, 2: flipPayload})
		if _, err := get(c, "k", 0, -1); !errors.Is(err, ozerr.Unavailable) {
			t.Errorf("without three shards: %v", err)
		}
	})
}

// In this test, each call takes a second. So the durations count the calls that do not overlap.
func TestLongTransfersNeedFewRoundTrips(t *testing.T) {
	data := testBytes(24*mib-1, 3)
	inStripeWorld(t, 4, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		c.cfg.HedgeAfter = 9 * time.Second
		w.fail(map[int]fault{0: slow, 1: slow, 2: slow, 3: slow})
		began := time.Now()
		mustPut(t, c, "k", data)
		if time.Since(began) > 12*time.Second {
			t.Errorf("12 stripes were written in %v", time.Since(began))
		}
		began = time.Now()
		mustHave(t, c, "k", data)
		if time.Since(began) > 13*time.Second {
			t.Errorf("24 cells were read in %v", time.Since(began))
		}
		w.fail(map[int]fault{0: failBefore, 1: flipStored})
		if got, err := get(c, "k", mib+1, 20*mib); err != nil {
			t.Errorf("a long range without two shards: got %v, want no error", err)
		} else if !bytes.Equal(got, data[mib+1:][:20*mib]) {
			t.Errorf("a long range without two shards: got %d bytes that differ from the %d wanted", len(got), 20*mib)
		}
	})
}

// A wide stripe that was collected for one container becomes many narrow stripes in the next container.
func TestCollectedBytesMoveToANarrowScheme(t *testing.T) {
	data := testBytes(10*mib, 3)
	inStripeWorld(t, 12, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		down := map[int]fault{}
		for node := range 8 {
			down[node] = failBefore
		}
		w.fail(down)
		mustPut(t, c, "k", data)
		if got := w.spare(t, c, "k"); !slices.Equal(got, []int{2}) {
			t.Errorf("the blocks have %v spare pieces", got)
		}
		w.fail(nil)
		mustHave(t, c, "k", data)
	})
}

// spare returns how many pieces of each block of an object could be lost.
func (w *stripeWorld) spare(t *testing.T, c *Client, name string) (spare []int) {
	o, err := c.GetObject(t.Context(), keyNamed(name), "")
	if err != nil {
		t.Fatal(err)
	}
	checks, err := c.VerifyReplicas(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	locations, err := o.Locations(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range locations {
		good := slices.DeleteFunc(slices.Clone(checks), func(r ReplicaCheck) bool { return r.Local != l.Local || r.Err != nil })
		spare = append(spare, len(good)-max(l.Scheme.Data, 1))
	}
	return spare
}

// TestAShardFailsAWrite: a block begins only on all its shards. Later it can lose one, but not for lack of space.
func TestAShardFailsAWrite(t *testing.T) {
	testenv.Medium(t)
	data := testBytes(5*mib+5, 3) // two full stripes of 2+2, and a short one
	for _, test := range []struct {
		fault fault
		from  int // the first of node 0's writes that fails
		spare []int
	}{
		{failBefore, 1, []int{2}}, {hang, 1, []int{2}}, {noSpace, 1, []int{2}},
		{failBefore, 2, []int{1, 2}}, {hangForever, 2, []int{1, 2}}, {noSpace, 2, []int{2, 2}}, {failBefore, 3, []int{1}},
	} {
		inStripeWorld(t, 4, nil, func(t *testing.T, w *stripeWorld, c *Client) {
			writes := 0
			w.setFaults(func(node int, write bool) fault {
				if node == 0 && write {
					if writes++; writes >= test.from {
						return test.fault
					}
				}
				return healthy
			})
			mustPut(t, c, "k", data)
			if !strings.Contains(w.reasons(), "close=true") {
				t.Errorf("%v: om does not know of the failure", test)
			}
			mustHave(t, c, "k", data)
			if got := w.spare(t, c, "k"); !slices.Equal(got, test.spare) {
				t.Errorf("%v: the blocks have %v spare pieces\n%s", test, got, w.reasons())
			}
		})
	}
}

// TestRandomFaultsOfShards: a PUT fails, or each of its blocks has a piece to spare.
func TestRandomFaultsOfShards(t *testing.T) {
	all, stored := testBytes(8*mib, 4), 0
	for seed := range testenv.Seeds(t, testenv.Cases(30)) {
		nodes, configure := 5, func(*Config) {}
		if seed%2 == 1 { // the cells are copied from several chunks
			nodes, configure = 4, func(cfg *Config) { cfg.ChunkSize = checksumUnit }
		}
		inStripeWorld(t, nodes, configure, func(t *testing.T, w *stripeWorld, c *Client) {
			rng := rand.New(rand.NewPCG(seed, 0))
			data := all[:1+rng.IntN(len(all))]
			w.setFaults(func(int, bool) fault {
				if rng.IntN(7) > 0 {
					return healthy
				}
				return append(writeFaults, noSpace)[rng.IntN(len(writeFaults)+1)]
			})
			if _, err := c.PutObject(t.Context(), key, bytes.NewReader(data), PutOptions{}); err != nil {
				return
			}
			stored++
			w.fail(map[int]fault{rng.IntN(nodes): missing})
			mustHave(t, c, key.Key, data)
		})
	}
	if stored < testenv.Cases(30)/3 {
		t.Errorf("only %d objects were stored", stored)
	}
}

// trickle is a body that takes a pause before each 64 KiB.
type trickle struct {
	io.Reader
	pause func()
}

func (r trickle) Read(p []byte) (int, error) {
	r.pause()
	return r.Reader.Read(p[:min(len(p), 64<<10)])
}

// TestASlowUploadAcrossAClose: at 20 KB/s, a stripe or a chunk takes longer than a closing container waits.
func TestASlowUploadAcrossAClose(t *testing.T) {
	t.Run("stripes", func(t *testing.T) { uploadSlowlyAcrossAClose(t, 4, testBytes(7*mib, 5)) })
	t.Run("replicas", func(t *testing.T) { uploadSlowlyAcrossAClose(t, 3, testBytes(4*mib, 5)) })
}

func uploadSlowlyAcrossAClose(t *testing.T, nodes int, data []byte) {
	inStripeWorld(t, nodes, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		body := trickle{bytes.NewReader(data), func() {
			time.Sleep(3 * time.Second)
			for _, set := range w.sets {
				reports, _, _ := set.Reports(0)
				for _, r := range reports {
					_ = set.CloseContainer(t.Context(), r.Id) // it may have to wait
				}
			}
		}}
		if _, err := c.PutObject(t.Context(), key, body, PutOptions{}); err != nil {
			t.Fatal(err)
		}
		mustHave(t, c, key.Key, data)
		if got := w.spare(t, c, key.Key); !slices.Equal(got, []int{2, 2, 2, 2}) {
			t.Errorf("the blocks have %v spare pieces", got)
		}
	})
}
