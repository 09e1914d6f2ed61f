package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestWaitsForOMWhileItsDiskWorks(t *testing.T) {
	for _, works := range []time.Duration{0, time.Minute, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			c, began := &Client{cfg: DefaultConfig()}, time.Now()
			c.cfg.OMProgress = func() time.Time { return began.Add(min(time.Since(began), works)) }
			ctx, cancel := c.omContext(t.Context())
			defer cancel()
			derived, stop := context.WithCancel(ctx)
			defer stop()
			<-derived.Done()
			want := min(works+15*time.Second, 10*time.Minute)
			if took := time.Since(began); took != want {
				t.Errorf("the context ended after %v, want %v", took, want)
			}
			if err := derived.Err(); err != context.DeadlineExceeded {
				t.Errorf("the context ended with %v, want a timeout", err)
			}
		})
	}
}
