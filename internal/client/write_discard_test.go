package client

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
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
