package omclient

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// frozenOM accepts requests, but answers only GetGroup until thaw is called, like an om whose disk hangs.
func frozenOM(t *testing.T) (addr string, thaw func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	release, served := make(chan struct{}), make(chan struct{})
	s := rpc.NewServer(zerolog.Nop())
	s.Unary("om.Submit", func(ctx context.Context, r *ompb.Request) (*ompb.Response, error) {
		if r.GetGetGroup() != nil {
			return &ompb.Response{Result: &ompb.Response_Group{Group: inCluster("CID-1")()}}, nil
		}
		select {
		case <-release:
			return ok(r)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
	go func() {
		defer close(served)
		_ = s.Serve(l)
	}()
	thaw = sync.OnceFunc(func() { close(release) })
	t.Cleanup(func() {
		thaw()
		_ = s.Close()
		<-served
	})
	return l.Addr().String(), thaw
}

// following is the response to GetGroup of an om that knows the leader at this address.
func following(term uint64, leader string) func() *ompb.GroupInfo {
	return func() *ompb.GroupInfo {
		return &ompb.GroupInfo{ClusterId: "CID-1", Leader: "l", Term: term, Members: []*ompb.Role{{Id: "l", Address: leader}}}
	}
}

// If the leader is frozen, an attempt ends as soon as the others follow another leader. It does
// not wait for AttemptTimeout.
func TestFrozenLeaderIsLeft(t *testing.T) {
	frozen, _ := frozenOM(t)
	next := startOM(t, ok)
	next.setGroup(following(3, next.addr))
	behind := startOM(t, failing(ozerr.NotLeader, frozen)) // does not know the new leader yet
	behind.setGroup(following(2, frozen))
	c := newClient(t, Options{AttemptTimeout: time.Hour, SuspectAfter: 20 * time.Millisecond}, frozen, behind.addr, next.addr)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	resp, err := c.Submit(ctx, request())
	if err != nil {
		t.Fatalf("Submit: got %v, want no error", err)
	}
	if got := resp.GetVolume().GetName(); got != "v" {
		t.Fatalf("got the volume %q, want v", got)
	}
}

// A request that must not be repeated ends with Unavailable, because its outcome is unknown.
func TestFrozenLeaderAndNoSequence(t *testing.T) {
	frozen, _ := frozenOM(t)
	other := startOM(t, failing(ozerr.NotLeader, ""))
	other.setGroup(following(3, other.addr))
	c := newClient(t, Options{AttemptTimeout: time.Hour, SuspectAfter: 20 * time.Millisecond}, frozen, other.addr)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	req := request()
	req.ClientId = ""
	if _, err := c.Submit(ctx, req); !errors.Is(err, ozerr.Unavailable) {
		t.Fatalf("got %v", err)
	}
}

// The client waits for an om that is slow but still the leader.
func TestSlowLeaderIsWaitedFor(t *testing.T) {
	slow, thaw := frozenOM(t)
	asked := make(chan struct{}, 1000)
	other := startOM(t, ok)
	other.setGroup(func() *ompb.GroupInfo {
		asked <- struct{}{}
		return following(1, slow)()
	})
	c := newClient(t, Options{AttemptTimeout: time.Hour, SuspectAfter: 5 * time.Millisecond}, slow, other.addr)
	go func() {
		for range 4 { // for the cluster, when the client connects, and twice for the leader
			<-asked
		}
		thaw()
	}()
	mustAnswer(t, c)
	if calls := other.calls(); calls > 0 {
		t.Errorf("the request was sent elsewhere too: got %d calls there, want none", calls)
	}
}
