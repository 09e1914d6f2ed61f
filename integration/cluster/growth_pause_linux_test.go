package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

var growthKeys = flag.Int64("growth.keys", 0, "objects in the store of TestGrowthPause, which is skipped without any")

// TestGrowthPause measures for how long S3 is away when a server grows into a cluster, with default settings. The time
// runs from the signal that stops the server until every machine has read an old object and stored a new one.
func TestGrowthPause(t *testing.T) {
	testenv.Long(t)
	if *growthKeys == 0 {
		t.Skip("a benchmark; needs -growth.keys")
	}
	if harness.InOwnMounts(t) {
		return
	}
	for _, disks := range []int{1, 4} {
		t.Run(fmt.Sprint(disks, " disks"), func(t *testing.T) {
			pause := growthPause(t, disks)
			t.Logf("with %d objects, S3 is back after %.1f s", *growthKeys, pause.Seconds())
			if pause > time.Minute {
				t.Errorf("S3 has paused for %s, want at most the minute that docs/tutorials/cluster.md promises", pause)
			}
		})
	}
}

func growthPause(t *testing.T, disks int) time.Duration {
	c := newServerCluster(t)
	c.diskBytes = 8 << 30
	server, others := c.addMachine(disks), []*serverMachine{c.addMachine(2), c.addMachine(2)}
	server.start(server.Folders())
	c.wantServing(server)
	body := make([]byte, 100)
	server.fill(*growthKeys, body)

	began := time.Now()
	server.stop()
	for _, m := range append(others, server) {
		m.start(c.line())
	}
	for _, m := range c.all {
		load := m.load()
		testenv.EventuallyWithin(t, 10*time.Minute, m.Name+" serves S3", func() (any, bool) {
			err := errors.Join(load.Get(t.Context(), fmt.Sprint(*growthKeys), int64(len(body))),
				load.Put(t.Context(), m.Name, body))
			return err, err == nil
		})
	}
	return time.Since(began)
}

func (m *serverMachine) load() *meter.Load {
	return meter.NewLoad("http://"+m.Host+":9000/bucket/", 64)
}

// fill creates a public bucket, with objects whose keys are the numbers from 1 to count.
func (m *serverMachine) fill(count int64, body []byte) {
	m.await("mc mb store/bucket")
	m.await("mc anonymous set public store/bucket")
	load := m.load()
	_, err := load.Rate(m.t.Context(), 24*time.Hour, func(_ context.Context, n int64) error {
		if n > count {
			return io.EOF
		}
		return load.Put(m.t.Context(), fmt.Sprint(n), body) // the end of the keys must not cancel the last uploads
	})
	if !errors.Is(err, io.EOF) {
		m.t.Fatal(err)
	}
}
