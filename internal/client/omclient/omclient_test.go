package omclient

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeOM answers with the result of its say function, and GetGroup with that of its group function.
type fakeOM struct {
	addr  string
	slow  atomic.Bool // whether it reports the progress of a slow disk
	mu    sync.Mutex
	group func() *ompb.GroupInfo
	say   func(*ompb.Request) (*ompb.Response, error)
	got   []*ompb.Request // without GetGroup
}

// inCluster is the response to GetGroup of an om that knows no leader.
func inCluster(id string) func() *ompb.GroupInfo {
	return func() *ompb.GroupInfo { return &ompb.GroupInfo{ClusterId: id} }
}

func startOM(t *testing.T, say func(*ompb.Request) (*ompb.Response, error)) *fakeOM {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	om := &fakeOM{addr: l.Addr().String(), group: inCluster("CID-1"), say: say}
	s := rpc.NewServer(zerolog.Nop())
	s.Grace = 0
	s.Unary("om.Submit", func(_ context.Context, r *ompb.Request) (*ompb.Response, error) {
		om.mu.Lock()
		defer om.mu.Unlock()
		if r.GetGetGroup() != nil {
			return &ompb.Response{Result: &ompb.Response_Group{Group: om.group()}}, nil
		}
		om.got = append(om.got, r)
		return om.say(r)
	})
	s.Unary("om.Heartbeat", func(_ context.Context, h *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: h.Version}, nil
	})
	s.Unary("om.SlowProgress", func(context.Context, *emptypb.Empty) (*durationpb.Duration, error) {
		if !om.slow.Load() {
			return nil, errors.New("no progress")
		}
		return durationpb.New(0), nil
	})
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = s.Serve(l)
	}()
	t.Cleanup(func() {
		_ = s.Close()
		<-served
	})
	return om
}

func (o *fakeOM) set(say func(*ompb.Request) (*ompb.Response, error)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.say = say
}

func (o *fakeOM) setGroup(group func() *ompb.GroupInfo) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.group = group
}

func (o *fakeOM) calls() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.got)
}

func ok(*ompb.Request) (*ompb.Response, error) {
	return &ompb.Response{Result: &ompb.Response_Volume{Volume: &ompb.VolumeInfo{Name: "v"}}}, nil
}

func failing(code ozerr.Code, detail string) func(*ompb.Request) (*ompb.Response, error) {
	return func(*ompb.Request) (*ompb.Response, error) {
		return nil, &ozerr.Error{Code: code, Message: "no", Detail: detail}
	}
}

// budget is the time after which requests end that cannot succeed. On a busy machine, oms may need much of it for
// their responses.
const budget = 2 * time.Second

func newClient(t *testing.T, o Options, addrs ...string) *Client {
	t.Helper()
	o.MinBackoff = time.Millisecond
	o.MaxBackoff = 20 * time.Millisecond
	c, err := New(addrs, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func request() *ompb.Request {
	return &ompb.Request{ClientId: "c", Sequence: 7, Op: &ompb.Request_CreateVolume{CreateVolume: &ompb.CreateVolume{Volume: "v"}}}
}

func mustAnswer(t *testing.T, c *Client) {
	t.Helper()
	resp, err := c.Submit(t.Context(), request())
	if err != nil {
		t.Fatalf("Submit: got %v, want no error", err)
	}
	if got := resp.GetVolume().GetName(); got != "v" {
		t.Fatalf("got the volume %q, want v", got)
	}
}

func TestFollowsTheLeader(t *testing.T) {
	leader := startOM(t, ok)
	hinting := startOM(t, failing(ozerr.NotLeader, leader.addr))
	c := newClient(t, Options{}, hinting.addr, leader.addr)
	mustAnswer(t, c)
	mustAnswer(t, c)
	if calls := hinting.calls(); calls != 1 {
		t.Fatalf("the hinting om got %d calls, want 1", calls)
	}
	if calls := leader.calls(); calls != 2 {
		t.Fatalf("the leader got %d calls, want 2", calls)
	}
}

func TestFollowsHintsToUnknownOMs(t *testing.T) {
	leader := startOM(t, ok)
	hinting := startOM(t, failing(ozerr.NotLeader, leader.addr))
	c := newClient(t, Options{}, hinting.addr)
	mustAnswer(t, c)
	if n := len(c.OMs()); n != 1 {
		t.Fatalf("%d oms", n)
	}
}

// The detail Busy is a reason, not the address of an om.
func TestOverloadIsNoHint(t *testing.T) {
	t.Parallel()
	om := startOM(t, failing(ozerr.Unavailable, ozerr.Busy))
	c := newClient(t, Options{Budget: budget}, om.addr)
	if _, err := c.Submit(context.Background(), request()); !errors.Is(err, ozerr.Unavailable) {
		t.Fatal(err)
	}
	if len(c.all) != 1 {
		t.Errorf("the client learnt of an om at %q", c.all[1].addr)
	}
}

func TestNoHintTriesTheOthers(t *testing.T) {
	silent := startOM(t, failing(ozerr.NotLeader, ""))
	leader := startOM(t, ok)
	mustAnswer(t, newClient(t, Options{}, silent.addr, leader.addr))
}

// deadOM returns an address at which nothing listens.
func deadOM(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
	return l.Addr().String()
}

// A dead om has not taken the request, so another one gets it, even if it must not be repeated.
func TestDeadOMIsPassedOver(t *testing.T) {
	leader := startOM(t, ok)
	mustAnswer(t, newClient(t, Options{}, deadOM(t), leader.addr))
	r := request()
	r.ClientId = ""
	if _, err := newClient(t, Options{}, deadOM(t), leader.addr).Submit(t.Context(), r); err != nil {
		t.Error(err)
	}
}

// Without a leader, the error has the reason that the living om gave, not that others are dead.
func TestReasonForNoLeader(t *testing.T) {
	t.Parallel()
	alive := startOM(t, func(*ompb.Request) (*ompb.Response, error) {
		return nil, ozerr.New(ozerr.NotLeader, "2 of 3 oms must run")
	})
	c := newClient(t, Options{Budget: budget}, alive.addr, deadOM(t), deadOM(t))
	if _, err := c.Submit(context.Background(), request()); err == nil || err.Error() != "UNAVAILABLE 2 of 3 oms must run" {
		t.Errorf("got %v, want the error %q", err, "UNAVAILABLE 2 of 3 oms must run")
	}
}

// An om that accepts connections but does not answer delays a request by one AttemptTimeout.
func TestFrozenOMIsPassedOver(t *testing.T) {
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	leader := startOM(t, ok)
	mustAnswer(t, newClient(t, Options{AttemptTimeout: 50 * time.Millisecond}, frozen.Addr().String(), leader.addr))
}

func TestRetriesKeepTheName(t *testing.T) {
	om := startOM(t, nil)
	left := 3
	om.set(func(r *ompb.Request) (*ompb.Response, error) {
		if left--; left >= 0 {
			return nil, ozerr.New(ozerr.Unavailable, "no quorum")
		}
		return ok(r)
	})
	mustAnswer(t, newClient(t, Options{}, om.addr))
	if om.calls() != 4 {
		t.Fatalf("%d calls", om.calls())
	}
	for _, r := range om.got {
		if r.ClientId != "c" {
			t.Fatalf("the retry's client id: got %q, want %q", r.ClientId, "c")
		}
		if r.Sequence != 7 {
			t.Fatalf("the retry's sequence number: got %v, want 7", r.Sequence)
		}
	}
}

func TestErrorsOfTheRequestAreNotRetried(t *testing.T) {
	om := startOM(t, failing(ozerr.VolumeAlreadyExists, ""))
	c := newClient(t, Options{}, om.addr)
	if _, err := c.Submit(t.Context(), request()); !errors.Is(err, ozerr.VolumeAlreadyExists) {
		t.Fatal(err)
	}
	om.set(func(*ompb.Request) (*ompb.Response, error) {
		return &ompb.Response{Error: ozerr.ToProto(ozerr.New(ozerr.VolumeNotEmpty, "x"))}, nil
	})
	if _, err := c.Submit(t.Context(), request()); !errors.Is(err, ozerr.VolumeNotEmpty) {
		t.Fatal(err)
	}
	if om.calls() != 2 {
		t.Fatalf("%d calls", om.calls())
	}
}

// A change without a client id could take effect twice. So it is sent once, unless om has refused it.
func TestUnnamedChangesAreNotRepeated(t *testing.T) {
	om := startOM(t, failing(ozerr.Unavailable, ""))
	c := newClient(t, Options{}, om.addr)
	r := request()
	r.ClientId = ""
	if _, err := c.Submit(t.Context(), r); !errors.Is(err, ozerr.Unavailable) {
		t.Fatal(err)
	}
	if om.calls() != 1 {
		t.Fatalf("%d calls", om.calls())
	}
}

func TestBudgetAndContextBoundTheRetries(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, code := range []ozerr.Code{ozerr.Unavailable, ozerr.NotLeader} {
		om := startOM(t, failing(code, ""))
		c := newClient(t, Options{Budget: budget}, om.addr)
		if _, err := c.Submit(context.Background(), request()); !errors.Is(err, ozerr.Unavailable) {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), budget/2)
		if _, err := c.Submit(ctx, request()); !errors.Is(err, ozerr.Unavailable) {
			t.Fatal(err)
		}
		cancel()
		ctx, cancel = context.WithCancel(context.Background())
		time.AfterFunc(30*time.Millisecond, cancel)
		if _, err := c.Submit(ctx, request()); !errors.Is(err, ozerr.Canceled) {
			t.Fatal(err)
		}
	}
}

func TestHeartbeat(t *testing.T) {
	a, b := startOM(t, ok), startOM(t, ok)
	c := newClient(t, Options{}, a.addr, b.addr)
	for _, om := range c.OMs() {
		response, err := om.Heartbeat(t.Context(), &dnpb.Heartbeat{Version: "1"})
		if err != nil {
			t.Fatalf("the heartbeat to %s: got %v, want no error", om.Addr(), err)
		}
		if response.ClusterId != "1" {
			t.Fatalf("the cluster id of %s: got %q, want %q", om.Addr(), response.ClusterId, "1")
		}
	}
}

func TestNoAddress(t *testing.T) {
	if _, err := New(nil, Options{}); !errors.Is(err, ozerr.InvalidArgument) {
		t.Fatal(err)
	}
}
