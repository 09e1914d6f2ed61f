package client

import (
	"sync"
	"testing"
)

// Calls never wait for an idle goroutine. Close ends all idle goroutines.
func TestStart(t *testing.T) {
	c := New(nil, nil, DefaultConfig())
	for range 3 {
		var running, ended sync.WaitGroup
		running.Add(2 * maxIdle)
		for range 2 * maxIdle {
			ended.Add(1)
			c.start(func() {
				defer ended.Done()
				running.Done()
				running.Wait() // until all calls have started
			})
		}
		ended.Wait()
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if n := c.idle.Load(); n != 0 {
		t.Errorf("%d goroutines are idle", n)
	}
}
