package client

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// A sender chooses when its body ends. A failed upload must give back all its blocks before that, including the
// unfinished one.
func TestFailedUploadIsReleasedBeforeItsBodyEnds(t *testing.T) {
	w := newWorld(3, 3, 2)
	w.blockSize = 1024
	inWorld(t, w, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithCancel(t.Context())
		body, sender := io.Pipe()
		result := make(chan error)
		go func() {
			_, err := c.PutObject(ctx, key, body, PutOptions{})
			result <- err
		}()
		if _, err := sender.Write(testBytes(2800, 1)); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		cancel()
		synctest.Wait()
		if len(w.released) != 3 {
			t.Errorf("%d of 3 blocks were released", len(w.released))
		}
		sender.Close()
		if <-result == nil {
			t.Error("the canceled upload has succeeded")
		}
	})
}

// A client that hangs up after its last byte cancels a commit that some replicas have already made. They are healthy.
func TestCanceledCommitBlamesNoReplica(t *testing.T) {
	w := newWorld(3, 3, 3)
	w.blockSize = 1 << 20
	isCommitted := func(n *fakeNode) bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, b := range n.blocks {
			if b.committed {
				return true
			}
		}
		return false
	}
	w.faultOf = func(node int, _ bool) fault {
		if node == 0 { // it keeps each write waiting after the others have stored it
			return slow
		}
		return healthy
	}
	inWorld(t, w, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error)
		go func() {
			_, err := c.PutObject(ctx, key, bytes.NewReader(testBytes(2800, 1)), PutOptions{})
			result <- err
		}()
		for !isCommitted(w.nodes[1]) {
			time.Sleep(100 * time.Millisecond) // of simulated time
		}
		cancel()
		if <-result == nil {
			t.Error("the canceled upload has succeeded")
		}
		synctest.Sleep(time.Minute)
		if len(w.reports) != 0 {
			t.Errorf("got the reports %v, want none", w.reports)
		}
		if len(w.released) != 1 {
			t.Errorf("got %d released blocks, want 1", len(w.released))
		}
	})
}
