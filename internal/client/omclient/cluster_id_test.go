package omclient

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// foreignOM leads another cluster. It must never get a request.
func foreignOM(t *testing.T) *fakeOM {
	om := startOM(t, failing(ozerr.KeyNotFound, ""))
	om.setGroup(inCluster("CID-2"))
	t.Cleanup(func() {
		if calls := om.calls(); calls > 0 {
			t.Errorf("the om of another cluster got %d requests, want none", calls)
		}
	})
	return om
}

// An om of another cluster comes first in the list. The client uses the cluster of most oms.
func TestOMOfAnotherCluster(t *testing.T) {
	leader := startOM(t, ok)
	follower := startOM(t, failing(ozerr.NotLeader, ""))
	mustAnswer(t, newClient(t, Options{}, foreignOM(t).addr, follower.addr, leader.addr))
}

// With one om of each of two clusters, the client uses neither of them.
func TestUndecidedCluster(t *testing.T) {
	t.Parallel()
	c := newClient(t, Options{Budget: budget}, foreignOM(t).addr, startOM(t, ok).addr)
	_, err := c.Submit(context.Background(), request())
	if !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("Submit: got %v, want %v", err, ozerr.Unavailable)
	} else if !strings.Contains(err.Error(), "belong to different clusters") {
		t.Errorf("Submit: got %v, want an error with %q", err, "belong to different clusters")
	}
}

// A server waits until most oms answer, because the only one that does may be of another store.
func TestMajorityOfOMs(t *testing.T) {
	t.Parallel()
	silent := startOM(t, ok)
	silent.setGroup(func() *ompb.GroupInfo { return nil })
	c := newClient(t, Options{Budget: budget, Majority: true}, foreignOM(t).addr, silent.addr, silent.addr)
	if _, err := c.Submit(context.Background(), request()); !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("Submit: got %v, want %v", err, ozerr.Unavailable)
	} else if !strings.Contains(err.Error(), "2 of the 3 configured metadata servers") {
		t.Errorf("Submit: got %v, want an error with %q", err, "2 of the 3 configured metadata servers")
	}
	alone := startOM(t, ok)
	alone.setGroup(func() *ompb.GroupInfo { return &ompb.GroupInfo{ClusterId: "CID-1", Recovery: 1} })
	mustAnswer(t, newClient(t, Options{Majority: true}, alone.addr, silent.addr, silent.addr))
}

// A client that has joined a cluster uses no other, even if no om of its own answers.
func TestJoinedCluster(t *testing.T) {
	t.Parallel()
	c := newClient(t, Options{Budget: budget}, foreignOM(t).addr)
	c.Join("CID-1")
	_, err := c.Submit(context.Background(), request())
	if !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("Submit: got %v, want %v", err, ozerr.Unavailable)
	} else if !strings.Contains(err.Error(), "belongs to cluster CID-2, not to CID-1") {
		t.Errorf("Submit: got %v, want an error with %q", err, "belongs to cluster CID-2, not to CID-1")
	}
}

// The client follows the only om that answers. When the others are back, it uses their cluster.
func TestClusterIsConfirmed(t *testing.T) {
	first, second, third := startOM(t, ok), startOM(t, ok), startOM(t, ok)
	first.setGroup(inCluster("CID-2"))
	for _, om := range []*fakeOM{second, third} {
		om.setGroup(func() *ompb.GroupInfo { return nil }) // no cluster yet
	}
	c := newClient(t, Options{}, first.addr, second.addr, third.addr)
	mustAnswer(t, c)
	for _, om := range []*fakeOM{second, third} {
		om.setGroup(inCluster("CID-1"))
	}
	c.choice.Load().askedAt = time.Time{} // long ago
	untilCluster(t, c, "CID-1")
	before := first.calls()
	mustAnswer(t, c)
	if calls := first.calls(); calls != before {
		t.Errorf("the om of another cluster got %d more requests, want none", calls-before)
	}
}

// All oms lost their metadata and form a new cluster, which refuses requests. A client that starts now belongs to
// it, but changes to the old one when that is restored. A cluster that has served the client is never left.
func TestClusterThatNeverServed(t *testing.T) {
	t.Parallel()
	om := startOM(t, failing(ozerr.Unavailable, ""))
	c := newClient(t, Options{Budget: budget}, om.addr)
	longAgo := func() {
		old := *c.choice.Load()
		old.chosenAt, old.askedAt = time.Time{}, time.Time{}
		c.choice.Store(&old)
	}
	if _, err := c.Submit(context.Background(), request()); !errors.Is(err, ozerr.Unavailable) {
		t.Fatal(err)
	}
	longAgo()
	om.setGroup(inCluster("CID-2"))
	om.set(ok)
	untilCluster(t, c, "CID-2")
	mustAnswer(t, c)

	longAgo()
	mustAnswer(t, c)
	om.setGroup(inCluster("CID-3"))
	longAgo()
	switch id, err := c.Cluster(t.Context()); {
	case err != nil:
		t.Errorf("Cluster: %v", err)
	case id != "CID-2":
		t.Errorf("got cluster %s, want CID-2, which has served the client", id)
	case !c.choice.Load().final:
		t.Error("the choice of the cluster is not final")
	}
}

// While two of three oms are down, the third one, of another cluster, does not win the client over.
func TestMajorityIsNotOverruled(t *testing.T) {
	c := newClient(t, Options{}, foreignOM(t).addr, startOM(t, ok).addr, startOM(t, ok).addr)
	mustAnswer(t, c)
	c.choose(&choice{cluster: "CID-2"}) // the response of the only om that is running
	if id, err := c.Cluster(t.Context()); err != nil {
		t.Errorf("Cluster: got %v, want no error", err)
	} else if id != "CID-1" {
		t.Errorf("the client's cluster: got %q, want %q", id, "CID-1")
	}
	mustAnswer(t, c)
}

func untilCluster(t *testing.T, c *Client, want string) {
	t.Helper()
	testenv.Eventually(t, "the client changes to "+want, func() bool {
		id, err := c.Cluster(t.Context())
		return err == nil && id == want
	})
}
