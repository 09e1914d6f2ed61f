package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// statusThrough returns the status as a client gets it.
func (c *cluster) statusThrough(operator *client.Client) advice.Status {
	return advice.Status{Patience: 20 * time.Minute, Problems: func() (all []*ompb.Problem, _ error) {
		status, err := operator.Status(c.ctx())
		for _, p := range status.Problems {
			all = append(all, &ompb.Problem{Kind: p.Kind, Title: p.Title, Action: p.Action, Items: p.Items})
		}
		return all, err
	}}
}

// follow waits for the quoted problems, runs the remedy, and waits until the problems have ended.
func (c *cluster) follow(quotes advice.Quotes, remedy func()) {
	c.t.Helper()
	c.statusThrough(c.admin).Follow(c.t, quotes, remedy)
}

// cure is follow for a remedy after which the store has no problem at all. So no other problem hides the quoted ones.
func (c *cluster) cure(quotes advice.Quotes, remedy func()) {
	c.t.Helper()
	c.follow(quotes, remedy)
	time.Sleep(20 * time.Second) // a problem that has only paused comes back
	c.await("the store has no problems", 20*time.Minute, func() error {
		status, err := c.admin.Status(c.ctx())
		for _, p := range status.Problems {
			if p.Kind != "unpatched-build" {
				return fmt.Errorf("it has %+v", p)
			}
		}
		return err
	})
	c.note("cured: %v", quotes)
}

// onlyWait is the remedy for a problem that ends by itself.
func onlyWait() {}

// withSite runs a test with one om and some datanodes, which have the object "early". The changes are applied first.
func withSite(t *testing.T, datanodes int, test func(*cluster), changes ...func(*cluster)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		c := newSite(t, datanodes, diskSize)
		for _, change := range changes {
			change(c)
		}
		c.startSite()
		c.stop("s3g1") // the tests need no gateway, and idle hours are cheaper without one
		c.createBucket(bucket.Bucket, "none", 0)
		c.put("early")
		test(c)
	})
}

// restartAfter stops servers for some time.
func (c *cluster) restartAfter(pause time.Duration, names ...string) {
	c.stop(names...)
	time.Sleep(pause)
	c.start(names...)
}

// alsoChangeOM adds a change to the settings with which the oms start.
func (c *cluster) alsoChangeOM(change func(*om.Config)) {
	earlier := c.changeOM
	c.changeOM = func(cfg *om.Config) {
		if earlier != nil {
			earlier(cfg)
		}
		change(cfg)
	}
}
