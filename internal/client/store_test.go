package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// inWorld runs f in a synctest bubble with virtual time. At its end, no goroutine may be left.
func inWorld(t *testing.T, w *world, f func(t *testing.T, c *Client)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w.ended = make(chan struct{}) // of this bubble
		c, end := w.client()
		defer end()
		f(t, c)
	})
}

func mustPut(t *testing.T, c *Client, name string, data []byte) {
	t.Helper()
	if _, err := c.PutObject(t.Context(), keyNamed(name), bytes.NewReader(data), PutOptions{}); err != nil {
		t.Fatalf("put %s: %v", name, err)
	}
}

func get(c *Client, name string, off, n int64) ([]byte, error) {
	o, err := c.GetObject(context.Background(), keyNamed(name), "")
	if err != nil {
		return nil, err
	}
	r := c.ReadObject(context.Background(), o, off, n)
	defer r.Close()
	return io.ReadAll(struct{ io.Reader }{r}) // not WriteTo
}

func mustHave(t *testing.T, c *Client, name string, want []byte) {
	t.Helper()
	got, err := get(c, name, 0, -1)
	if err != nil {
		t.Fatalf("get %s: got %v, want no error", name, err)
	}
	if !bytes.Equal(got, want) {
		t.Fatalf("get %s: got %d bytes that differ from the %d wanted", name, len(got), len(want))
	}
}

func TestSizesRoundTrip(t *testing.T) {
	for _, n := range []int{0, 1, 15, 16, 31, 32, 33, 63, 64, 65, 128, 129, 999, 1000, 1001, 2000, 2500} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			w := newWorld(4, 3, 2)
			inWorld(t, w, func(t *testing.T, c *Client) {
				data := testBytes(n, 1)
				var finishedAt int64 = -1
				o, err := c.PutObject(t.Context(), key, iotest.HalfReader(bytes.NewReader(data)), PutOptions{
					Finish: func(size int64) (Digests, error) {
						finishedAt = size
						return Digests{ETag: "e"}, nil
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				switch {
				case finishedAt != int64(n):
					t.Fatalf("size passed to Finish: got %v, want %v", finishedAt, int64(n))
				case o.Size != int64(n):
					t.Fatalf("size: got %v, want %v", o.Size, int64(n))
				case o.ETag != "e":
					t.Fatalf("ETag: got %q, want %q", o.ETag, "e")
				case o.Replication != "THREE":
					t.Fatalf("replication: got %q, want %q", o.Replication, "THREE")
				}
				mustHave(t, c, "k", data)
				for _, part := range [][2]int64{{0, 1}, {int64(n) / 2, 3}, {int64(n) - 1, 1}, {17, 200}, {int64(n), 5}, {0, 0}} {
					off, length := max(part[0], 0), part[1]
					got, err := get(c, "k", off, length)
					want := data[min(off, int64(n)):min(off+length, int64(n))]
					if err != nil {
						t.Fatalf("range %v: got %v, want no error", part, err)
					}
					if !bytes.Equal(got, want) {
						t.Fatalf("range %v: got %d bytes that differ from the %d wanted", part, len(got), len(want))
					}
				}
			})
		})
	}
}

// Objects are written and read with the real sizes of chunks and checksum units.
func TestRealSizesRoundTrip(t *testing.T) {
	w := newWorld(3, 3, 2)
	w.blockSize, w.unit = 3<<20, checksumUnit
	synctest.Test(t, func(t *testing.T) {
		w.ended = make(chan struct{})
		c := New(w, w, DefaultConfig())
		defer c.Close()
		data := testBytes(7<<20+12345, 3)
		mustPut(t, c, "k", data)
		mustHave(t, c, "k", data)
		got, err := get(c, "k", 4<<20+77, 300_000)
		if err != nil {
			t.Fatalf("range: got %v, want no error", err)
		}
		if !bytes.Equal(got, data[4<<20+77:][:300_000]) {
			t.Fatalf("range: got %d bytes that differ from the 300000 wanted", len(got))
		}
		mustPut(t, c, "small", data[:100_000])
		mustHave(t, c, "small", data[:100_000])
	})
}

func TestWriteToAndReady(t *testing.T) {
	inWorld(t, newWorld(3, 3, 2), func(t *testing.T, c *Client) {
		data := testBytes(700, 1)
		mustPut(t, c, "k", data)
		o, _ := c.GetObject(t.Context(), key, "")
		r := c.ReadObject(t.Context(), o, 10, -1)
		if err := r.Ready(); err != nil {
			t.Fatal(err)
		}
		var first [5]byte
		_, _ = io.ReadFull(r, first[:])
		var rest bytes.Buffer
		n, err := r.WriteTo(&rest)
		switch {
		case err != nil:
			t.Fatalf("WriteTo: %v", err)
		case n != 685:
			t.Fatalf("bytes written: got %d, want 685", n)
		case !bytes.Equal(append(first[:], rest.Bytes()...), data[10:]):
			t.Fatal("the bytes of Read and WriteTo differ from the object")
		}
		_ = r.Close()
		if _, err := r.Read(first[:]); err == nil {
			t.Fatal("a closed reader reads")
		}
	})
}

func TestReaderClosedEarlyAndCanceled(t *testing.T) {
	inWorld(t, newWorld(3, 3, 2), func(t *testing.T, c *Client) {
		mustPut(t, c, "k", testBytes(5000, 1))
		o, _ := c.GetObject(t.Context(), key, "")
		r := c.ReadObject(t.Context(), o, 0, -1)
		_ = r.Ready()
		_ = r.Close()

		ctx, cancel := context.WithCancel(t.Context())
		r = c.ReadObject(ctx, o, 0, -1)
		_ = r.Ready()
		cancel()
		if got, err := io.ReadAll(r); !errors.Is(err, ozerr.Canceled) {
			t.Fatalf("%d bytes and %v from a canceled read", len(got), err)
		}
		_ = r.Close()
	})
}

func TestBodyErrorStoresNothing(t *testing.T) {
	broken := errors.New("client went away")
	for _, n := range []int{0, 10, 64, 70, 1500} {
		for _, end := range []error{broken, io.ErrUnexpectedEOF} {
			t.Run(fmt.Sprint(n, end), func(t *testing.T) {
				inWorld(t, newWorld(3, 3, 2), func(t *testing.T, c *Client) {
					mustPut(t, c, "k", []byte("old"))
					body := io.MultiReader(bytes.NewReader(testBytes(n, 1)), iotest.ErrReader(end))
					finished := false
					_, err := c.PutObject(t.Context(), key, body, PutOptions{Finish: func(int64) (Digests, error) {
						finished = true
						return Digests{}, nil
					}})
					if err != end {
						t.Fatalf("PutObject: got %v, want %v", err, end)
					}
					if finished {
						t.Fatal("Finish was called although the body failed")
					}
					mustHave(t, c, "k", []byte("old"))
				})
			})
		}
	}
}

func TestFinishErrorStoresNothing(t *testing.T) {
	inWorld(t, newWorld(3, 3, 2), func(t *testing.T, c *Client) {
		bad := ozerr.New(ozerr.BadDigest, "md5 differs")
		_, err := c.PutObject(t.Context(), key, strings.NewReader("x"), PutOptions{Finish: func(int64) (Digests, error) { return Digests{}, bad }})
		if !errors.Is(err, ozerr.BadDigest) {
			t.Fatal(err)
		}
		if _, err = get(c, "k", 0, -1); !errors.Is(err, ozerr.KeyNotFound) {
			t.Fatal(err)
		}
	})
}

func TestMissingBucketIsToldBeforeTheBodyIsRead(t *testing.T) {
	inWorld(t, newWorld(3, 3, 2), func(t *testing.T, c *Client) {
		ref := KeyRef{BucketRef: S3Bucket("none"), Key: "k"}
		_, err := c.PutObject(t.Context(), ref, iotest.ErrReader(errors.New("was read")), PutOptions{})
		if !errors.Is(err, ozerr.BucketNotFound) {
			t.Fatal(err)
		}
	})
}

func TestPutPart(t *testing.T) {
	w := newWorld(3, 3, 2)
	inWorld(t, w, func(t *testing.T, c *Client) {
		ref := UploadRef{KeyRef: key, ID: "u"}
		p, err := c.PutPart(t.Context(), ref, 7, bytes.NewReader(testBytes(300, 1)), PutOptions{
			Finish: func(int64) (Digests, error) { return Digests{ETag: "e7"}, nil },
		})
		switch {
		case err != nil:
			t.Fatalf("PutPart: %v", err)
		case p.Number != 7:
			t.Fatalf("number: got %d, want 7", p.Number)
		case p.Size != 300:
			t.Fatalf("size: got %d, want 300", p.Size)
		case p.ETag != "e7":
			t.Fatalf("ETag: got %q, want %q", p.ETag, "e7")
		case w.parts["u7"] == nil:
			t.Fatal("om has not received the part")
		}
	})
}

// One datanode has each fault in all writes. The writes still succeed, in bounded time.
func TestOneBadReplicaOnWrite(t *testing.T) {
	for _, f := range writeFaults {
		for _, n := range []int{10, 64, 700, 2500} {
			t.Run(fmt.Sprint(f, "/", n), func(t *testing.T) {
				w := newWorld(4, 3, 2)
				w.setFaults(func(node int, write bool) fault {
					if node == 1 && write {
						return f
					}
					return healthy
				})
				inWorld(t, w, func(t *testing.T, c *Client) {
					start := time.Now()
					data := testBytes(n, 1)
					for i := range 3 {
						mustPut(t, c, fmt.Sprint("k", i), data)
						mustHave(t, c, fmt.Sprint("k", i), data)
					}
					limit := 40 * time.Second
					if f == slow || f == slower {
						limit = 600 * time.Second // a late response is not a fault
					}
					if d := time.Since(start); d > limit {
						t.Errorf("three writes took %v", d)
					}
					if f == failBefore && !strings.Contains(w.reasons(), "node1 close=true") {
						t.Errorf("om heard only:\n%s", w.reasons())
					}
				})
			})
		}
	}
}

// If a replica is lost during a write, the object continues in another block.
func TestReplicaLostMidway(t *testing.T) {
	for _, f := range writeFaults {
		t.Run(fmt.Sprint(f), func(t *testing.T) {
			w := newWorld(4, 3, 2)
			writes := 0
			w.setFaults(func(node int, write bool) fault {
				if write && node == 2 {
					if writes++; writes > 3 {
						return f
					}
				}
				return healthy
			})
			inWorld(t, w, func(t *testing.T, c *Client) {
				data := testBytes(900, 1)
				mustPut(t, c, "k", data)
				if blocks := w.keys["k"].Blocks; (f == slow || f == slower) != (len(blocks) == 1) {
					t.Fatalf("written into %d blocks with the fault %v, want one block exactly if the node is merely slow", len(blocks), f)
				}
				mustHave(t, c, "k", data)
			})
		})
	}
}

// If a container closes during a write, the object continues in another block.
func TestContainerClosesMidway(t *testing.T) {
	w := newWorld(3, 3, 2)
	calls := 0
	w.setFaults(func(_ int, write bool) fault {
		if calls++; write && calls > 9 && calls <= 12 { // all three replicas, fourth chunk
			return closedHere
		}
		return healthy
	})
	inWorld(t, w, func(t *testing.T, c *Client) {
		data := testBytes(900, 1)
		mustPut(t, c, "k", data)
		if n := len(w.keys["k"].Blocks); n != 2 {
			t.Fatalf("%d blocks", n)
		}
		mustHave(t, c, "k", data)
		if reasons := w.reasons(); reasons != "" {
			t.Fatalf("replicas were reported as bad: %s; want no reports", reasons)
		}
		if c.health.failed.has("node0") {
			t.Fatal("node0 counts as failed, want it healthy")
		}
	})
}

// The order to close a container reaches its replicas at different times. A block that begins in
// the meantime is written to another container, on all replicas.
func TestContainerClosesBeforeTheFirstChunk(t *testing.T) {
	for _, size := range []int{10, 900} {
		for _, containers := range []int{1, 6} { // more than there are attempts
			w := newWorld(3, 3, 2)
			writes := 0
			w.setFaults(func(node int, write bool) fault {
				if write && node == 1 {
					if writes++; writes <= containers {
						return closedHere
					}
				}
				return healthy
			})
			inWorld(t, w, func(t *testing.T, c *Client) {
				data := testBytes(size, 1)
				mustPut(t, c, "k", data)
				blocks := w.keys["k"].Blocks
				for _, n := range w.nodes {
					if len(blocks) != 1 {
						t.Errorf("blocks: got %v, want 1", len(blocks))
					} else if !n.holds(blocks[0]) {
						t.Errorf("%s lacks the block", n.node.Id)
					}
				}
				if reasons := w.reasons(); reasons != "" {
					t.Fatalf("replicas were reported as bad: %s; want no reports", reasons)
				}
				if c.health.failed.has("node1") {
					t.Fatal("node1 counts as failed, want it healthy")
				}
				mustHave(t, c, "k", data)
			})
		}
	}
}

// With too few datanodes, a write fails in bounded time and changes nothing. A write with one
// replica succeeds if one datanode works.
func TestTooFewReplicas(t *testing.T) {
	for _, f := range []fault{failBefore, failAfter, hang, hangForever} {
		for _, n := range []int{10, 500} {
			t.Run(fmt.Sprint(f, "/", n), func(t *testing.T) {
				w := newWorld(3, 3, 2)
				inWorld(t, w, func(t *testing.T, c *Client) {
					mustPut(t, c, "k", []byte("old"))
					w.setFaults(func(node int, write bool) fault {
						if write && node > 0 {
							return f
						}
						return healthy
					})
					start := time.Now()
					_, err := c.PutObject(t.Context(), key, bytes.NewReader(testBytes(n, 1)), PutOptions{})
					if !errors.Is(err, ozerr.Unavailable) {
						t.Fatal(err)
					}
					if !errors.Is(err, ozerr.DatanodesDown) {
						t.Errorf("got %v, want the reason %s", err, ozerr.DatanodesDown)
					}
					if d := time.Since(start); d > time.Minute {
						t.Errorf("it took %v", d)
					}
					mustHave(t, c, "k", []byte("old"))
					w.setFaults(nil)
					mustPut(t, c, "k", []byte("new"))
				})
			})
		}
	}
}

// A full datanode is no reason for fewer replicas: the write goes to others, or fails.
func TestFullReplicaOnWrite(t *testing.T) {
	for nodes, want := range map[int]ozerr.Code{3: ozerr.DiskFull, 4: ""} {
		w := newWorld(nodes, 3, 2)
		w.setFaults(func(node int, write bool) fault {
			if write && node == 1 {
				return noSpace
			}
			return healthy
		})
		inWorld(t, w, func(t *testing.T, c *Client) {
			for _, size := range []int{10, 2500, 10} {
				_, err := c.PutObject(t.Context(), key, bytes.NewReader(testBytes(size, 1)), PutOptions{})
				if ozerr.CodeOf(err) != want {
					t.Errorf("%d bytes on %d datanodes: %v", size, nodes, err)
				}
			}
		})
	}
}

func TestSingleReplicaMovesToAnotherNode(t *testing.T) {
	w := newWorld(2, 1, 1)
	w.setFaults(func(node int, write bool) fault {
		if node == 1 && write {
			return failBefore
		}
		return healthy
	})
	inWorld(t, w, func(t *testing.T, c *Client) {
		for i := range 10 {
			mustPut(t, c, fmt.Sprint(i), testBytes(50, byte(i)))
		}
	})
}

// The only datanode fails and comes back. Writes work again at once, although the client still
// remembers the failure.
func TestOnlyNodeComesBack(t *testing.T) {
	w := newWorld(1, 1, 1)
	inWorld(t, w, func(t *testing.T, c *Client) {
		w.setFaults(func(int, bool) fault { return failBefore })
		if _, err := c.PutObject(t.Context(), key, strings.NewReader("x"), PutOptions{}); !errors.Is(err, ozerr.Unavailable) {
			t.Fatal(err)
		}
		w.setFaults(nil)
		mustPut(t, c, "k", []byte("x"))
	})
}

func TestOMDown(t *testing.T) {
	w := newWorld(3, 3, 2)
	inWorld(t, w, func(t *testing.T, c *Client) {
		down := ozerr.New(ozerr.Unavailable, "om is down")
		for _, op := range []string{"GetBucket", "AllocateBlocks", "CommitKey"} {
			w.omFault = func(r *ompb.Request) error {
				if strings.Contains(fmt.Sprintf("%T", r.Op), op) {
					return down
				}
				return nil
			}
			if _, err := c.PutObject(t.Context(), keyNamed(op), strings.NewReader("x"), PutOptions{}); !errors.Is(err, ozerr.Unavailable) {
				t.Fatalf("%s: %v", op, err)
			}
		}
		w.omFault = nil
		mustPut(t, c, "k", []byte("x"))
	})
}

// If an object is not created, its complete blocks are given back, unless om may still create it.
func TestRefusedObjectsTakeNoSpace(t *testing.T) {
	bad := errors.New("bad")
	answers := func(err error) func(*ompb.Request) error {
		return func(r *ompb.Request) error {
			if r.GetCommitKey() != nil || r.GetCommitPart() != nil {
				return err
			}
			return nil
		}
	}
	for _, c := range []struct {
		name   string
		body   io.Reader
		finish func(int64) (Digests, error)
		om     error
		want   int // bytes
	}{
		{"stored", bytes.NewReader(testBytes(2500, 1)), nil, nil, 0},
		{"wrong bytes", bytes.NewReader(testBytes(2500, 1)), func(int64) (Digests, error) { return Digests{}, bad }, nil, 2500},
		{"the client is gone", io.MultiReader(bytes.NewReader(testBytes(2500, 1)), iotest.ErrReader(bad)), nil, nil, 2496},
		{"a condition fails", bytes.NewReader(testBytes(2500, 1)), nil, ozerr.New(ozerr.PreconditionFailed, "it is there"), 2500},
		{"a lock forbids it", bytes.NewReader(testBytes(2500, 1)), nil, ozerr.New(ozerr.KeyLocked, "held"), 2500},
		{"a bad id", bytes.NewReader(testBytes(2500, 1)), nil, ozerr.New(ozerr.InvalidArgument, "no id"), 2500},
		{"not allowed", bytes.NewReader(testBytes(2500, 1)), nil, ozerr.New(ozerr.PermissionDenied, "no"), 2500},
		{"too late", bytes.NewReader(testBytes(2500, 1)), nil, ozerr.New(ozerr.Timeout, "outcome unknown"), 0},
		{"no answer", bytes.NewReader(testBytes(2500, 1)), nil, ozerr.New(ozerr.Unavailable, "outcome unknown"), 0},
		{"empty", bytes.NewReader(nil), nil, ozerr.New(ozerr.PreconditionFailed, "it is there"), 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(3, 3, 2)
			w.blockSize = 1024
			inWorld(t, w, func(t *testing.T, client *Client) {
				w.omFault = answers(c.om)
				_, err := client.PutObject(t.Context(), key, c.body, PutOptions{Finish: c.finish})
				if (err == nil) != (c.name == "stored") {
					t.Fatal(err)
				}
				synctest.Wait() // the client reports them in the background
				got := 0
				for _, b := range w.released {
					got += int(b.BlockLength)
				}
				if got != c.want {
					t.Errorf("blocks of %d bytes were released, want %d", got, c.want)
				}
			})
		})
	}
}

// A caller that gives up just before or during a commit that om refuses leaves no blocks behind.
func TestCanceledCommitLeavesNoBlocks(t *testing.T) {
	for name, after := range map[string]time.Duration{"before": time.Second, "during": 3 * time.Second} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(3, 3, 2)
			w.committing = 2 * time.Second
			inWorld(t, w, func(t *testing.T, c *Client) {
				w.omFault = func(req *ompb.Request) error {
					if req.GetCommitKey() != nil {
						return ozerr.New(ozerr.QuotaExceeded, "the bucket is full")
					}
					return nil
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer time.AfterFunc(after, cancel).Stop()
				slowly := func(int64) (Digests, error) { time.Sleep(2 * time.Second); return Digests{}, nil }
				_, err := c.PutObject(ctx, keyNamed("key"), bytes.NewReader(testBytes(20, 1)), PutOptions{Finish: slowly})
				synctest.Wait()
				if err == nil {
					t.Error("the canceled upload succeeded, want an error")
				}
				if len(w.released) != 1 {
					t.Errorf("%d blocks were released after the error %v, want 1", len(w.released), err)
				}
			})
		})
	}
}

func TestCanceledWriteBlamesNobody(t *testing.T) {
	w := newWorld(3, 3, 2)
	w.setFaults(func(int, bool) fault { return hang })
	inWorld(t, w, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.PutObject(ctx, key, strings.NewReader("x"), PutOptions{})
		if !errors.Is(err, ozerr.Timeout) {
			t.Fatal(err)
		}
		if reasons := w.reasons(); reasons != "" {
			t.Fatalf("replicas were reported as bad: %s; want no reports", reasons)
		}
		if c.health.failed.has("node0") {
			t.Fatal("node0 counts as failed, want it healthy")
		}
	})
}

// All replicas except one have each fault. Reads at any offset return the right bytes.
func TestBadReplicasOnRead(t *testing.T) {
	for _, f := range readFaults {
		t.Run(fmt.Sprint(f), func(t *testing.T) {
			w := newWorld(3, 3, 2)
			inWorld(t, w, func(t *testing.T, c *Client) {
				data := testBytes(2500, 1)
				mustPut(t, c, "k", data)
				mustPut(t, c, "s", data[:10])
				start := time.Now()
				w.setFaults(func(node int, write bool) fault {
					if node != 1 && !write {
						return f
					}
					return healthy
				})
				mustHave(t, c, "k", data)
				mustHave(t, c, "s", data[:10])
				for off := int64(0); off < 2500; off += 301 {
					got, err := get(c, "k", off, 200)
					if err != nil {
						t.Fatalf("at %d: got %v, want no error", off, err)
					}
					if want := data[off:min(off+200, 2500)]; !bytes.Equal(got, want) {
						t.Fatalf("at %d: got %x, want %x", off, got, want)
					}
				}
				if d := time.Since(start); d > time.Minute {
					t.Errorf("it took %v", d)
				}
				if f == flipPayload || f == flipStored || f == missing {
					if !strings.Contains(w.reasons(), "node0 close=false") {
						t.Errorf("om heard only:\n%s", w.reasons())
					}
				}
			})
		})
	}
}

// If all replicas are bad, a read returns an error, not io.EOF.
func TestAllReplicasBadOnRead(t *testing.T) {
	for _, f := range readFaults {
		if f == slow || f == slower {
			continue
		}
		t.Run(fmt.Sprint(f), func(t *testing.T) {
			w := newWorld(3, 3, 2)
			inWorld(t, w, func(t *testing.T, c *Client) {
				data := testBytes(2500, 1)
				mustPut(t, c, "k", data)
				reads := 0
				w.setFaults(func(int, bool) fault {
					if reads++; reads > 5 {
						return f
					}
					return healthy
				})
				start := time.Now()
				got, err := get(c, "k", 0, -1)
				if err == nil {
					t.Fatalf("read %d bytes, want an error", len(got))
				}
				if !bytes.Equal(got, data[:len(got)]) {
					t.Fatalf("the %d bytes before the error %v differ from the start of the object", len(got), err)
				}
				if d := time.Since(start); d > time.Minute {
					t.Errorf("it took %v", d)
				}
			})
		})
	}
}

// Objects may have slices of blocks, as after CopyKey or copied parts.
func TestSlicesOfBlocks(t *testing.T) {
	w := newWorld(3, 3, 2)
	inWorld(t, w, func(t *testing.T, c *Client) {
		data := testBytes(900, 1)
		mustPut(t, c, "k", data)
		b := w.keys["k"].Blocks[0]
		info := &ompb.KeyInfo{Key: "slices", Size: 350}
		for _, s := range [][2]uint64{{100, 200}, {0, 50}, {800, 100}} {
			info.Blocks = append(info.Blocks, sliceOf(b, s[0], s[1]))
		}
		w.keys["slices"] = info
		want := append(append(bytes.Clone(data[100:300]), data[:50]...), data[800:900]...)
		mustHave(t, c, "slices", want)
		got, err := get(c, "slices", 190, 100)
		if err != nil {
			t.Fatalf("range: got %v, want no error", err)
		}
		if !bytes.Equal(got, want[190:290]) {
			t.Fatalf("range: got %x, want %x", got, want[190:290])
		}
	})
}

func sliceOf(b *commonpb.Block, off, n uint64) *commonpb.Block {
	s := proto.CloneOf(b)
	s.Offset, s.Length = off, n
	return s
}

// Every mutating request has its own sequence number. All those below AckedBelow have been answered.
func TestRequestsAreNamed(t *testing.T) {
	w := newWorld(3, 3, 2)
	inWorld(t, w, func(t *testing.T, c *Client) {
		ctx := WithCaller(t.Context(), "alice")
		for range 3 {
			if _, err := c.PutObject(ctx, key, strings.NewReader("x"), PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait() // leases are fetched in the background
		var seen []uint64
		for _, r := range w.requests {
			if r.GetCommitKey() == nil {
				if r.ClientId != "" {
					t.Errorf("a read has the client id %q, want none: %v", r.ClientId, r)
				}
				if r.Sequence != 0 {
					t.Errorf("a read has the sequence number %d, want none: %v", r.Sequence, r)
				}
				continue
			}
			seen = append(seen, r.Sequence)
			switch {
			case r.User != "alice":
				t.Errorf("user: got %q, want %q", r.User, "alice")
			case r.ClientId != c.requestIDs.client:
				t.Errorf("client id: got %v, want %v", r.ClientId, c.requestIDs.client)
			case r.AckedBelow > r.Sequence:
				t.Errorf("got AckedBelow %d, want at most the sequence %d", r.AckedBelow, r.Sequence)
			}
		}
		if fmt.Sprint(seen) != "[1 2 3]" {
			t.Errorf("sequences %v", seen)
		}
	})
}

func TestSequencer(t *testing.T) {
	s := newSequencer()
	want := func(seq, acked uint64) {
		t.Helper()
		gotSeq, gotAcked := s.begin()
		if gotSeq != seq {
			t.Fatalf("the sequence number from begin: got %v, want %v", gotSeq, seq)
		}
		if gotAcked != acked {
			t.Fatalf("the acknowledged number from begin: got %v, want %v", gotAcked, acked)
		}
	}
	want(1, 1)
	want(2, 1)
	s.end(2)
	want(3, 1)
	s.end(1)
	want(4, 3)
	s.end(3)
	s.end(4)
	want(5, 5)
}

func TestLeasesAreFetchedInBatches(t *testing.T) {
	w := newWorld(3, 3, 2)
	inWorld(t, w, func(t *testing.T, c *Client) {
		for i := range 200 {
			mustPut(t, c, fmt.Sprint(i), []byte("x"))
		}
		if w.allocated > 12 {
			t.Errorf("om was asked %d times for 200 blocks", w.allocated)
		}
		time.Sleep(2 * time.Minute) // virtual: all leases expire
		before := w.allocated
		mustPut(t, c, "later", []byte("x"))
		if w.allocated == before {
			t.Error("an expired lease was used")
		}
	})
}

// A datanode that freezes delays only one write, until its silence counts as a failure.
func TestFrozenReplicaHoldsUpOnce(t *testing.T) {
	for _, f := range []fault{hang, hangForever} {
		for _, size := range []int{50, 2500} {
			w := newWorld(5, 3, 2)
			inWorld(t, w, func(t *testing.T, c *Client) {
				mustPut(t, c, "before", testBytes(100, 1))
				w.setFaults(func(node int, _ bool) fault {
					if node == 1 {
						return f
					}
					return healthy
				})
				began := time.Now()
				for i := range 20 {
					mustPut(t, c, fmt.Sprint(i), testBytes(size, byte(i)))
				}
				if took := time.Since(began); took > c.cfg.Silence+time.Second {
					t.Errorf("fault %d, %d bytes: all writes together took %v", f, size, took)
				}
				if reasons := w.reasons(); !strings.Contains(reasons, "node1 close=true") {
					t.Errorf("om got no report: %q", reasons)
				}
				for i := range 20 {
					mustHave(t, c, fmt.Sprint(i), testBytes(size, byte(i)))
				}
			})
		}
	}
}

// A block without all its replicas is acknowledged only after om has closed its container. Otherwise nothing would
// repair it for a week.
func TestLostReportOfABadReplica(t *testing.T) {
	w := newWorld(3, 3, 2)
	inWorld(t, w, func(t *testing.T, c *Client) {
		w.omFault = func(req *ompb.Request) error {
			if req.GetReportBadReplica() != nil {
				return ozerr.New(ozerr.Unavailable, "the report is lost")
			}
			return nil
		}
		w.setFaults(func(node int, _ bool) fault {
			if node == 1 {
				return hang
			}
			return healthy
		})
		if _, err := c.PutObject(t.Context(), keyNamed("k"), bytes.NewReader(testBytes(50, 1)), PutOptions{}); !errors.Is(err, ozerr.Unavailable) {
			t.Errorf("a write with two replicas, of which om knows nothing: %v", err)
		}
	})
}

// If the disk of the only replica hangs, a read fails in time, even if the datanode runs in the same
// process and its call does not return.
func TestOnlyReplicaHangs(t *testing.T) {
	for _, f := range []fault{hang, hangForever} {
		w := newWorld(1, 1, 1)
		inWorld(t, w, func(t *testing.T, c *Client) {
			mustPut(t, c, "k", testBytes(50, 1))
			w.setFaults(func(int, bool) fault { return f })
			began := time.Now()
			if _, err := get(c, "k", 0, -1); !errors.Is(err, ozerr.Unavailable) {
				t.Errorf("fault %d: %v", f, err)
			}
			if took := time.Since(began); took > readRounds*(c.cfg.Silence+time.Second) {
				t.Errorf("fault %d: the read took %v", f, took)
			}
			w.setFaults(nil)
			mustHave(t, c, "k", testBytes(50, 1))
		})
	}
}

func TestSlowClusterHasNoStragglers(t *testing.T) {
	w := newWorld(3, 3, 2)
	inWorld(t, w, func(t *testing.T, c *Client) {
		var calls atomic.Int64
		w.setFaults(func(_ int, write bool) fault {
			if write && calls.Add(1)%3 != 0 {
				return slow // two take one second, the third takes longer
			}
			return slower
		})
		mustPut(t, c, "k", testBytes(60, 1))
		w.setFaults(nil)
		mustHave(t, c, "k", testBytes(60, 1))
		if reasons := w.reasons(); reasons != "" {
			t.Errorf("reported: %q", reasons)
		}
	})
}

// One datanode has no space for the end of a block that the two others have committed, until some space is freed.
func TestFullReplicaAtTheEndOfABlock(t *testing.T) {
	w := newWorld(3, 3, 2)
	w.blockSize = 1 << 20
	var writes atomic.Int32
	w.setFaults(func(node int, write bool) fault {
		if write && node == 1 {
			if n := writes.Add(1); n == 2 || n == 3 {
				return noSpace
			}
		}
		return healthy
	})
	inWorld(t, w, func(t *testing.T, c *Client) {
		body := testBytes(c.cfg.ChunkSize+10, 1)
		if _, err := c.PutObject(t.Context(), key, bytes.NewReader(body), PutOptions{}); err != nil {
			t.Errorf("PutObject: got %v, want no error", err)
		}
		if got := writes.Load(); got != 4 {
			t.Errorf("got %d writes, want 4", got)
		}
	})
}
