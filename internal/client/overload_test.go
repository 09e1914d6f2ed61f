package client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func withLittleMemory(cfg *Config) { cfg.Memory = 32 * mib }

func asUser(t *testing.T, name string) context.Context {
	return WithOrigin(WithCaller(t.Context(), name), Origin{})
}

// wantNothingHeld checks that all transfers have given their memory back.
func wantNothingHeld(t *testing.T, c *Client) {
	t.Helper()
	synctest.Wait()
	load := c.Load()
	if load.Uploads.Used != 0 {
		t.Errorf("memory in use for uploads: got %v, want 0", load.Uploads.Used)
	}
	if load.InTransit.Used != 0 {
		t.Errorf("memory in use for data in transit: got %v, want 0", load.InTransit.Used)
	}
}

// Write shares the link with Read.
func (l narrowLink) Write(ctx context.Context, req *dnpb.WriteRequest, data []byte) error {
	l.transfer(uint64(len(data)))
	return l.Blocks.Write(ctx, req, data)
}

// oneNarrowLink slows down only the first datanode.
type oneNarrowLink struct{ narrowLinks }

func (l *oneNarrowLink) Node(n *commonpb.Node) Blocks {
	if n.Id == "node0" {
		return l.narrowLinks.Node(n)
	}
	return l.Nodes.Node(n)
}

// The slow datanode has a backlog of half a minute or more. It keeps all its copies, and no block is cut short.
func TestASlowDatanodeOnlySlowsUploadsDown(t *testing.T) {
	testenv.Long(t)
	const uploads = 10
	data := testBytes(3*mib, 1)
	for _, nodes := range []int{3, 4} { // replicas and stripes
		for _, configure := range []func(*Config){nil, withLittleMemory} {
			inStripeWorld(t, nodes, configure, func(t *testing.T, w *stripeWorld, direct *Client) {
				c := New(w, &oneNarrowLink{narrowLinks{Nodes: w, rate: mib / 4}}, direct.cfg)
				defer c.Close()
				var all sync.WaitGroup
				for i := range uploads {
					all.Go(func() {
						if _, err := c.PutObject(t.Context(), keyNamed(fmt.Sprint(i)), bytes.NewReader(data), PutOptions{}); err != nil {
							t.Error(err)
						}
					})
				}
				all.Wait()
				for i := range uploads {
					if got := w.spare(t, direct, fmt.Sprint(i)); len(got) != 1 {
						t.Errorf("got blocks with %v spare copies, want one block", got)
					} else if got[0] != 2 {
						t.Errorf("spare copies of the block: got %v, want 2", got[0])
					}
				}
				if reasons := w.reasons(); reasons != "" {
					t.Errorf("want no report, got %s", reasons)
				}
				wantNothingHeld(t, c)
			})
		}
	}
}

// The pause is longer than the time for which a datanode keeps an idle block.
func TestASlowUploadIsOneBlock(t *testing.T) {
	data := testBytes(5*mib, 5)
	inStripeWorld(t, 4, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		body := trickle{bytes.NewReader(data), func() {
			time.Sleep(25 * time.Second)
			for _, set := range w.sets {
				if err := set.Maintain(t.Context(), time.Now()); err != nil {
					t.Error(err)
				}
			}
		}}
		if _, err := c.PutObject(t.Context(), key, body, PutOptions{}); err != nil {
			t.Fatal(err)
		}
		mustHave(t, c, key.Key, data)
		if len(w.keys[key.Key].Blocks) != 1 {
			t.Errorf("want one block, got %d", len(w.keys[key.Key].Blocks))
		}
	})
}

func TestStalledUploadsDelayOnlyTheLargeUploadsOfTheirUser(t *testing.T) {
	testenv.Medium(t)
	data := testBytes(2*mib, 1)
	inStripeWorld(t, 3, withLittleMemory, func(t *testing.T, _ *stripeWorld, c *Client) {
		put := func(user string, body io.Reader, size int) error {
			_, err := c.PutObject(asUser(t, user), key, body, PutOptions{Size: int64(size)})
			return err
		}
		resume, results := make(chan struct{}), make(chan error)
		const stalled = 60
		for range stalled {
			go func() { results <- put("alice", trickle{bytes.NewReader(data), func() { <-resume }}, len(data)) }()
		}
		arrived := time.Now()
		time.Sleep(time.Minute) // the stalled uploads give up what they can
		began, waiting := time.Now(), c.Load().Uploads.Waiting
		for user, size := range map[string]int{"bob": len(data), "alice": 200_000} {
			if err := put(user, bytes.NewReader(data[:size]), size); err != nil {
				t.Errorf("the upload of %s: got %v, want no error", user, err)
			} else if took := time.Since(began); took > 0 {
				t.Errorf("%s was served after %v, want at once", user, took)
			}
		}
		for range max(waiting, 1) {
			if err := <-results; !isBusy(err) {
				t.Errorf("a waiting upload got %v, want it to be refused as busy in the end", err)
			} else if waited := time.Since(arrived); waited < fairqueue.Patience {
				t.Errorf("a waiting upload was refused after %v, want at least %v", waited, fairqueue.Patience)
			}
		}
		close(resume)
		for range stalled - waiting {
			if err := <-results; err != nil {
				t.Errorf("an upload that had begun: %v", err)
			}
		}
		wantNothingHeld(t, c)
	})
}

// The memory has space for the stripes of two uploads, and the slow ones take minutes.
func TestSlowSendersGiveWayToOtherUploadsOfTheirUser(t *testing.T) {
	testenv.Medium(t)
	data := testBytes(6*mib+1, 1)
	inStripeWorld(t, 6, withLittleMemory, func(t *testing.T, w *stripeWorld, c *Client) {
		var slow sync.WaitGroup
		quickAtFirst := []int{0, 0, 0, 100, checksumUnit, mib + 1, 4 * mib, 5*mib + 1}
		for i, n := range quickAtFirst {
			slow.Go(func() {
				body := io.MultiReader(bytes.NewReader(data[:n]),
					trickle{bytes.NewReader(data[n:]), func() { time.Sleep(2 * time.Second) }})
				if _, err := c.PutObject(t.Context(), keyNamed(fmt.Sprint(i)), body, PutOptions{}); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(70 * time.Second)
		began := time.Now()
		mustPut(t, c, "quick", data)
		if time.Since(began) > 2*time.Second {
			t.Errorf("a quick upload took %v", time.Since(began))
		}
		slow.Wait()
		for i := range quickAtFirst {
			mustHave(t, c, fmt.Sprint(i), data)
			if got := w.spare(t, c, fmt.Sprint(i)); len(got) > 2 {
				t.Errorf("got %d blocks, want at most two", len(got))
			} else if slices.Min(got) != 2 {
				t.Errorf("the blocks survive %v losses, want a minimum of two", got)
			}
		}
		wantNothingHeld(t, c)
	})
}

// The last sender becomes slow while nobody waits, so it keeps its stripe. A whole chunk would take it half a minute.
func TestASlowSenderReadsNoWholeChunkWhileMemoryIsShort(t *testing.T) {
	testenv.Medium(t)
	data := testBytes(4*mib, 1)
	inStripeWorld(t, 6, withLittleMemory, func(t *testing.T, _ *stripeWorld, c *Client) {
		var slow sync.WaitGroup
		for i, quickAtFirst := range []int{0, 0, 0, 0, 0, 0, mib + 1} {
			slow.Go(func() {
				body := io.MultiReader(bytes.NewReader(data[:quickAtFirst]),
					trickle{bytes.NewReader(data[quickAtFirst:]), func() { time.Sleep(2 * time.Second) }})
				if _, err := c.PutObject(t.Context(), keyNamed(fmt.Sprint(i)), body, PutOptions{}); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(10 * time.Millisecond) // of simulated time, for a fixed order
		}
		time.Sleep(75 * time.Second) // the last sender has just begun its last MiB
		began := time.Now()
		mustPut(t, c, "quick", data)
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("a quick upload took %v", took)
		}
		slow.Wait()
	})
}

// steadySender delivers 1.5 MiB/s, which is too quick for a slow sender.
type steadySender struct{ io.Reader }

func (s steadySender) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	time.Sleep(time.Duration(n) * time.Second / (3 * mib / 2))
	return n, err
}

// The memory has space for the stripes of two uploads, and each video takes 14 seconds.
func TestLongUploadsOfOneUserTakeTurns(t *testing.T) {
	testenv.Medium(t)
	const videos = 3
	data := testBytes(21*mib, 1)
	inStripeWorld(t, 6, withLittleMemory, func(t *testing.T, w *stripeWorld, c *Client) {
		var long sync.WaitGroup
		for i := range videos {
			long.Go(func() {
				body := steadySender{bytes.NewReader(data)}
				if _, err := c.PutObject(t.Context(), keyNamed(fmt.Sprint(i)), body, PutOptions{}); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(time.Second)
		began := time.Now()
		mustPut(t, c, "photo", data[:3*mib])
		if time.Since(began) > 6*time.Second {
			t.Errorf("the photo took %v", time.Since(began))
		}
		long.Wait()
		mustPut(t, c, "alone", data)
		for i := range videos {
			mustHave(t, c, fmt.Sprint(i), data)
			if got, want := w.spare(t, c, fmt.Sprint(i)), w.spare(t, c, "alone"); !slices.Equal(got, want) {
				t.Errorf("want blocks with the spare copies %v, as without pauses, got %v", want, got)
			}
		}
		wantNothingHeld(t, c)
	})
}

// pausingWriter compares what it receives, and stops for a minute at its first and its tenth write.
type pausingWriter struct {
	want   []byte
	writes int
}

func (w *pausingWriter) Write(p []byte) (int, error) {
	if w.writes++; w.writes == 1 || w.writes == 10 {
		time.Sleep(time.Minute)
	}
	if !bytes.HasPrefix(w.want, p) {
		return 0, fmt.Errorf("wrong bytes, %d before the end", len(w.want))
	}
	w.want = w.want[len(p):]
	return len(p), nil
}

// The pieces of the paused downloads would need several times the memory.
func TestPausedDownloadsGiveTheirMemoryBack(t *testing.T) {
	data := testBytes(2*mib+7, 1)
	for _, nodes := range []int{3, 4} {
		inStripeWorld(t, nodes, withLittleMemory, func(t *testing.T, _ *stripeWorld, c *Client) {
			mustPut(t, c, key.Key, data)
			o := mustGetObject(t, c)
			var paused sync.WaitGroup
			for off := range 30 {
				paused.Go(func() {
					r, to := c.ReadObject(t.Context(), o, int64(off), -1), &pausingWriter{want: data[off:]}
					defer r.Close()
					if _, err := r.WriteTo(to); err != nil {
						t.Errorf("a paused download: got %v, want no error", err)
					} else if len(to.want) > 0 {
						t.Errorf("a paused download ended with %d bytes left, want none", len(to.want))
					}
				})
			}
			synctest.Wait()
			began := time.Now()
			mustHave(t, c, key.Key, data)
			if time.Since(began) > 5*time.Second {
				t.Errorf("a quick download took %v", time.Since(began))
			}
			paused.Wait()
			wantNothingHeld(t, c)
		})
	}
}

// Calls that wait behind a silent datanode fail together, and not one window after the other.
func TestASilentDatanodeDelaysAllUploadsOnce(t *testing.T) {
	data := testBytes(mib, 1)
	inStripeWorld(t, 3, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		w.fail(map[int]fault{0: hangForever})
		began := time.Now()
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				if err := tryPut(t, c, data); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if time.Since(began) > c.cfg.Silence+time.Second {
			t.Errorf("the uploads took %v, want about %v", time.Since(began), c.cfg.Silence)
		}
	})
}
