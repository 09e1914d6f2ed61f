package client

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// failWritesFrom lets the writes of each node in the map fail from the given one on, counted from 1.
func (w *world) failWritesFrom(f fault, first map[int]int) {
	writes := map[int]int{}
	w.setFaults(func(node int, write bool) fault {
		if write && first[node] > 0 {
			if writes[node]++; writes[node] >= first[node] {
				return f
			}
		}
		return healthy
	})
}

// refuseReports is an om that takes no report of a bad replica, and has no other datanodes to offer.
func refuseReports(req *ompb.Request) error {
	if req.GetReportBadReplica() != nil || len(req.GetAllocateBlocks().GetExcludeNodes()) > 0 {
		return ozerr.New(ozerr.Unavailable, "not now")
	}
	return nil
}

func tryPut(t *testing.T, c *Client, data []byte) error {
	_, err := c.PutObject(t.Context(), key, bytes.NewReader(data), PutOptions{})
	return err
}

// The first write loses the replica. The later ones leave it out from the start, and share a container.
func TestNoWriteLacksAReplicaUnlessOMKnows(t *testing.T) {
	for _, f := range []fault{failBefore, hang} {
		w := newWorld(3, 3, 2)
		w.omFault = refuseReports
		w.failWritesFrom(f, map[int]int{0: 1})
		inWorld(t, w, func(t *testing.T, c *Client) {
			for i := range 4 {
				if tryPut(t, c, testBytes(20, 1)) == nil {
					t.Errorf("with fault %d, write %d is acknowledged", f, i)
				}
			}
		})
	}
}

func TestAReplicaThatIsLostAtAnyChunkMustBeReported(t *testing.T) {
	const chunks = 4
	for chunk := 1; chunk <= chunks; chunk++ {
		w := newWorld(6, 3, 2)
		w.omFault = func(req *ompb.Request) error {
			if req.GetAllocateBlocks() != nil {
				return nil
			}
			return refuseReports(req)
		}
		w.failWritesFrom(failBefore, map[int]int{1: chunk})
		inWorld(t, w, func(t *testing.T, c *Client) {
			if tryPut(t, c, testBytes(chunks*c.cfg.ChunkSize, 1)) == nil {
				t.Errorf("a write that has lost a replica at chunk %d is acknowledged", chunk)
			}
		})
	}
}

func TestNoWriteLacksAShardUnlessOMKnows(t *testing.T) {
	inStripeWorld(t, 4, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		w.omFault = refuseReports
		w.failWritesFrom(failBefore, map[int]int{0: 2})
		if tryPut(t, c, make([]byte, 2*mib+1)) == nil {
			t.Error("the write is acknowledged")
		}
	})
}

// The fake om answers with Internal if a block has too few replicas.
func TestTwoLostReplicasNeverLowerTheMinimum(t *testing.T) {
	for first := 1; first <= 4; first++ {
		for second := first; second <= 5; second++ {
			w := newWorld(6, 3, 2)
			w.failWritesFrom(failBefore, map[int]int{1: first, 2: second})
			inWorld(t, w, func(t *testing.T, c *Client) {
				data := testBytes(4*c.cfg.ChunkSize, 1)
				if err := tryPut(t, c, data); err == nil {
					mustHave(t, c, key.Key, data)
				} else if ozerr.CodeOf(err) != ozerr.Unavailable {
					t.Errorf("with failures from the writes %d and %d on: %v", first, second, err)
				}
			})
		}
	}
}

func TestABodyThatBreaksAtAnyByteIsNotStored(t *testing.T) {
	inWorld(t, newWorld(3, 3, 2), func(t *testing.T, c *Client) {
		for _, cause := range []error{io.ErrUnexpectedEOF, fmt.Errorf("the connection: %w", io.EOF)} {
			for n := range 3*c.cfg.ChunkSize + 2 {
				body := io.MultiReader(bytes.NewReader(testBytes(n, 1)), iotest.ErrReader(cause))
				if _, err := c.PutObject(t.Context(), key, body, PutOptions{}); !errors.Is(err, cause) {
					t.Fatalf("%q after %d bytes: %v", cause, n, err)
				}
			}
		}
	})
}

func TestASharedReaderHoldsChunksOfEverySize(t *testing.T) {
	c := new(Client)
	for _, size := range chunkSizes {
		body, ch := &holder{Reader: strings.NewReader("data")}, c.chunks.get(size)
		if _, err := c.newBodySource(body, 0).fill(ch, 0); err != nil {
			t.Fatal(err)
		}
		ch.release()
		if ch.refs.Load() != 1 {
			t.Errorf("a chunk of %d bytes has %d holders", size, ch.refs.Load())
		}
	}
}

// om forgets the responses to acknowledged requests, so it could not answer a repetition.
func TestAnOpenRequestIsNeverAcknowledged(t *testing.T) {
	s := newSequencer()
	open, _ := s.begin()
	for range 100_000 {
		later, acked := s.begin()
		s.end(later)
		if acked > open {
			t.Fatalf("request %d acknowledges all below %d", later, acked)
		}
	}
}

// countingSource is a body that counts its reads.
type countingSource struct {
	io.Reader
	fromStore bool
	reads     int
}

func (s *countingSource) FromStore() bool { return s.fromStore }

func (s *countingSource) ReadShared(p []byte, _ func() func()) (int, error) {
	s.reads++
	return s.Read(p)
}

func TestACopyReadsNothingBeforeItHasMemory(t *testing.T) {
	for fromStore, want := range map[bool]int{true: 0, false: 1} {
		body := &countingSource{Reader: bytes.NewReader(make([]byte, 2*mib)), fromStore: fromStore}
		if _, err := new(Client).newBodySource(body, 2*mib).readSmall(); err != nil {
			t.Fatal(err)
		}
		if body.reads != want {
			t.Errorf("with FromStore %t: got %d reads, want %d", fromStore, body.reads, want)
		}
	}
}
