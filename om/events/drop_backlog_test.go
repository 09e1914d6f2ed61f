package events_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/om/events"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// bareOM is om's state machine without a dispatcher. It has no datanodes, and so only empty objects.
type bareOM struct{ node *raftnode.Node }

func (o bareOM) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if create := req.GetCreateBucket(); create != nil {
		create.Replication = "ONE"
	}
	if req.Operation().GetKind() == ompb.Operation_CHANGE {
		return o.node.Change(ctx, req)
	}
	return o.node.Read(func(tx *table.Txn) *ompb.Response { return state.Read(tx, req) })
}

// Only the oldest events beyond the limit are dropped, also those of a target that is no longer configured. Each loss
// is counted.
func TestOnlyTheExcessOfABacklogIsDropped(t *testing.T) {
	node := nodetest.Open(t)
	f := &fixture{t: t, c: client.New(bareOM{node}, nil, client.DefaultConfig()), bucket: client.S3Bucket("bucket")}
	t.Cleanup(func() { _ = f.c.Close() })
	f.createBucket()
	f.notify("hook", "removed")
	cfg := events.DefaultConfig()
	cfg.Targets = []string{"hook=webhook:http://127.0.0.1:1/"}
	cfg.Backlog = 2
	registry := prometheus.NewRegistry()
	dispatcher, err := events.New(cfg, zerolog.Nop(), registry)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		put, want []string
		dropped   float64 // so far, of both targets
	}{
		{put: []string{"a"}, want: []string{"a"}},
		{put: []string{"b"}, want: []string{"a", "b"}},
		{put: []string{"c"}, want: []string{"b", "c"}, dropped: 2},
		{put: []string{"d", "e", "f"}, want: []string{"e", "f"}, dropped: 8},
	} {
		for _, key := range step.put {
			ref := client.KeyRef{BucketRef: f.bucket, Key: key}
			if _, err := f.c.PutObject(t.Context(), ref, strings.NewReader(""), client.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		if err := dispatcher.TrimBacklog(t.Context(), node); err != nil {
			t.Fatal(err)
		}
		for _, target := range []string{"hook", "removed"} {
			if got := waitingKeys(t, node, target); !slices.Equal(got, step.want) {
				t.Errorf("after %q, %s has the events %q, want %q", step.put, target, got, step.want)
			}
		}
		if got := droppedEvents(t, registry); got != step.dropped {
			t.Errorf("after %q: got %v dropped events, want %v", step.put, got, step.dropped)
		}
	}
}

func waitingKeys(t *testing.T, node *raftnode.Node, target string) []string {
	keys, err := node.Read(func(tx *table.Txn) (keys []string) {
		for _, event := range state.Events(tx, target, 0, 0) {
			keys = append(keys, event.Key)
		}
		return keys
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func droppedEvents(t *testing.T, registry *prometheus.Registry) (sum float64) {
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if strings.Contains(family.GetName(), "dropped") {
			for _, metric := range family.Metric {
				sum += metric.Counter.GetValue()
			}
		}
	}
	return sum
}
