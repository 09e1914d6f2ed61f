package client

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"testing"
	"time"
)

// holder is a body that reads its bytes again later.
type holder struct {
	io.Reader
	held  []heldBytes
	later func(heldBytes) // may be nil
}

type heldBytes struct {
	memory, want []byte
	release      func()
}

func (h *holder) ReadShared(p []byte, hold func() func()) (int, error) {
	n, err := h.Read(p)
	if n > 0 {
		h.held = append(h.held, heldBytes{p[:n], bytes.Clone(p[:n]), hold()})
		if h.later != nil {
			h.later(h.held[len(h.held)-1])
		}
	}
	return n, err
}

// TestSharedReader: memory that a body holds is not reused. If the body reports at the end that
// its bytes are wrong, the object is not created.
func TestSharedReader(t *testing.T) {
	errWrong := errors.New("wrong digest")
	for _, verdict := range []error{nil, errWrong} {
		inWorld(t, newWorld(4, 3, 2), func(t *testing.T, c *Client) {
			mustPut(t, c, "k", testBytes(10, 1))
			data := testBytes(1000, 2)
			var hashing sync.WaitGroup
			body := &holder{Reader: bytes.NewReader(data), later: func(h heldBytes) {
				hashing.Go(func() {
					time.Sleep(time.Second) // meanwhile, the chunk is written, and later chunks take memory from the pool
					if !bytes.Equal(h.memory, h.want) {
						t.Error("held memory has changed")
					}
					h.release()
				})
			}}
			_, err := c.PutObject(t.Context(), key, body, PutOptions{Finish: func(int64) (Digests, error) {
				hashing.Wait()
				return Digests{ETag: "e"}, verdict
			}})
			if !errors.Is(err, verdict) {
				t.Fatalf("PutObject: got %v, want %v", err, verdict)
			}
			if len(body.held) < 2 {
				t.Fatalf("%d reads were shared, want at least 2", len(body.held))
			}
			want := data
			if verdict != nil {
				want = testBytes(10, 1)
			}
			mustHave(t, c, "k", want)
		})
	}
}

// TestSharedReaderWithoutFinish: without Finish, the check of the bytes would be ignored. So the
// client calls Read, which returns a failed check as an error.
func TestSharedReaderWithoutFinish(t *testing.T) {
	inWorld(t, newWorld(4, 3, 2), func(t *testing.T, c *Client) {
		body := &holder{Reader: bytes.NewReader(testBytes(1000, 2))}
		if _, err := c.PutObject(t.Context(), key, body, PutOptions{}); err != nil {
			t.Fatalf("PutObject: got %v, want no error", err)
		}
		if len(body.held) > 0 {
			t.Fatalf("%d reads were shared, want none", len(body.held))
		}
	})
}
