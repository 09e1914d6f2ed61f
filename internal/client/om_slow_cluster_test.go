package client

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// startSlowOM starts an om that needs two minutes for each change. Its disk makes progress for the given time. If that
// is negative, the om does not tell.
func startSlowOM(t *testing.T, network *simnet.Network, name string, works time.Duration) string {
	s, began := rpc.NewServer(zerolog.Nop()), time.Now()
	s.Unary("om.Submit", func(ctx context.Context, r *ompb.Request) (*ompb.Response, error) {
		if r.GetGetGroup() == nil && !ticks.Sleep(ctx, 2*time.Minute) {
			return nil, ozerr.Ended(ctx, "waiting for the log")
		}
		return &ompb.Response{Result: &ompb.Response_Group{Group: &ompb.GroupInfo{ClusterId: "CID-1"}}}, nil
	})
	if works >= 0 {
		s.Unary("om.SlowProgress", func(context.Context, *emptypb.Empty) (*durationpb.Duration, error) {
			return durationpb.New(max(0, time.Since(began)-works)), nil
		})
	}
	l, err := network.Process(name).Listen(name + ":1000")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	t.Cleanup(func() {
		_ = s.Close()
		serving.Wait()
	})
	return name + ":1000"
}

func TestRequestWaitsForRemoteOMsWhileTheirDisksWork(t *testing.T) {
	for name, tc := range map[string]struct {
		works []time.Duration // the leader first
		want  time.Duration
	}{
		"one slow om":    {[]time.Duration{time.Hour}, 2 * time.Minute},
		"slow followers": {[]time.Duration{0, time.Hour, time.Hour}, 2 * time.Minute},
		"hanging disk":   {[]time.Duration{0}, 15 * time.Second},
		"disk stops":     {[]time.Duration{time.Minute}, 75 * time.Second},
		"no progress":    {[]time.Duration{-1}, 15 * time.Second},
	} {
		simnet.Run(t, func(t *testing.T) {
			network := simnet.New()
			var addresses []string
			for i, works := range tc.works {
				addresses = append(addresses, startSlowOM(t, network, string(rune('a'+i)), works))
			}
			om, err := omclient.New(addresses, omclient.Options{RPC: rpc.ClientOptions{Dial: network.Process("g").Dial}})
			if err != nil {
				t.Fatal(err)
			}
			defer om.Close()
			c, began := New(om, nil, DefaultConfig()), time.Now()
			defer c.Close()
			_, err = c.submitOnce(t.Context(), ompb.New(&ompb.CreateVolume{}))
			took := time.Since(began).Round(time.Second)
			switch {
			case took != tc.want:
				t.Errorf("%s: got %v after %v, want the end after %v", name, err, took, tc.want)
			case (err == nil) != (took == 2*time.Minute):
				t.Errorf("%s: got %v after %v, want success exactly if it takes two minutes", name, err, took)
			case err != nil && ozerr.CodeOf(err) != ozerr.Timeout:
				t.Errorf("%s: got %v, want a timeout", name, err)
			}
		})
	}
}

// A command that has spent time on finding the leader has less patience left than one attempt takes.
func TestImpatientRequestLearnsOfProgressInTime(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		network := simnet.New()
		om, err := omclient.New([]string{startSlowOM(t, network, "a", time.Hour)},
			omclient.Options{RPC: rpc.ClientOptions{Dial: network.Process("g").Dial}})
		if err != nil {
			t.Fatal(err)
		}
		defer om.Close()
		cfg := DefaultConfig()
		cfg.OMTimeout = 3 * time.Second
		c := New(om, nil, cfg)
		defer c.Close()
		if _, err := c.submitOnce(t.Context(), ompb.New(&ompb.CreateVolume{})); err != nil {
			t.Error(err)
		}
	})
}

// overtakenLeader is replaced before it answers the first request. The new leader, om2, answers the others.
type overtakenLeader struct{ requests int }

func (o *overtakenLeader) Submit(context.Context, *ompb.Request) (*ompb.Response, error) {
	if o.requests++; o.requests == 1 {
		return nil, &ozerr.Error{Code: ozerr.Unavailable, Detail: "om2:1000"}
	}
	return &ompb.Response{Result: &ompb.Response_Group{Group: &ompb.GroupInfo{Id: "om2"}}}, nil
}

func TestNewLeaderConfirmsTheTransfer(t *testing.T) {
	om := new(overtakenLeader)
	c := New(om, nil, DefaultConfig())
	defer c.Close()
	if err := c.TransferLeadership(t.Context(), "om2"); err != nil {
		t.Errorf("TransferLeadership: got %v, want no error", err)
	}
	if om.requests != 2 {
		t.Errorf("requests: got %v, want 2", om.requests)
	}
}
