package om

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// If too many events wait for a target that is down, the oldest are dropped. The newest are delivered
// when it is back. Events for a target that is no longer configured are limited too.
func TestEventsAreBounded(t *testing.T) {
	testenv.Medium(t)
	var up atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !up.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer hook.Close()
	c, _ := testConfig(t, t.TempDir())
	c.Events.Targets, c.Events.Backlog = []string{"hook=webhook:" + hook.URL, "gone=webhook:" + hook.URL}, 10
	s := openServer(t, c)
	defer func() { closeServer(t, s) }()
	ref := makeBucket(t, s)
	var config notification.Config
	for _, target := range []string{"hook", "gone"} {
		config.Targets = append(config.Targets, &notification.Rule{Id: target, Arn: "arn:ozone:s3:::" + target, Events: []string{"s3:ObjectCreated:*"}})
	}
	content, err := notification.Encode(&config)
	if err != nil {
		t.Fatal(err)
	}
	submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_SetBucket{SetBucket: &ompb.SetBucket{Ref: ref,
		Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: "notification", Content: content}}}}})
	put := func(from, to int) {
		for i := from; i < to; i++ {
			submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: ref, Key: fmt.Sprintf("k%02d", i)}}})
		}
	}
	waiting := func(target string) (keys []string) {
		err := s.node.View(func(tx *table.Txn) error {
			for _, e := range state.Events(tx, target, 0, 0) {
				keys = append(keys, e.Key)
			}
			return tx.Err()
		})
		if err != nil {
			t.Fatal(err)
		}
		return keys
	}
	put(0, 30)
	for _, target := range []string{"hook", "gone"} {
		until(t, nil, "the bound of "+target, func() bool {
			keys := waiting(target)
			return len(keys) == 10 && keys[0] == "k20" && keys[9] == "k29"
		})
	}
	status := advice.Status{Problems: func() ([]*ompb.Problem, error) {
		return submit(t, s, ompb.New(&ompb.GetStatus{})).GetStatus().GetProblems(), nil
	}}
	until(t, nil, "the status names the dropped events", func() bool {
		return strings.Contains(fmt.Sprint(status.Problems()), "20 for the notification target hook")
	})

	closeServer(t, s)
	c.Events.Targets = c.Events.Targets[:1]
	s = openServer(t, c)
	up.Store(true)
	until(t, nil, "delivery", func() bool { return len(waiting("hook")) == 0 })
	if keys := waiting("gone"); len(keys) != 10 {
		t.Errorf("%d events wait for a target that is not configured", len(keys))
	}

	up.Store(false)
	put(30, 35)
	until(t, nil, "the metric of waiting events", func() bool { return eventsWaiting(t, s, "hook") == 5 && eventsWaiting(t, s, "gone") == 10 })
	up.Store(true)
	until(t, nil, "the metric after the delivery", func() bool { return eventsWaiting(t, s, "hook") == 0 })

	closeServer(t, s)
	up.Store(false)
	c.Events.Targets = append(c.Events.Targets, "gone=webhook:"+hook.URL)
	s = openServer(t, c)
	status.Follow(t, advice.Quotes{"delivery-failing": "Bring the target back"}, func() {
		up.Store(true)
	})

	up.Store(false)
	put(35, 36)
	status.Follow(t, advice.Quotes{"delivery-failing": "NAME=file:"}, func() {
		closeServer(t, s)
		c.Events.Targets = []string{"hook=file:" + t.TempDir() + "/events", "gone=file:" + t.TempDir() + "/events"}
		s = openServer(t, c)
		until(t, nil, "the events of retired targets", func() bool { return len(waiting("hook"))+len(waiting("gone")) == 0 })
	})
}

// eventsWaiting returns the metric of the events that wait for a target, -1 if there is none.
func eventsWaiting(t *testing.T, s *Server, target string) float64 {
	t.Helper()
	families, err := s.metrics.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "ozone_om_events_waiting" && m.GetLabel()[0].GetValue() == target {
				return m.GetGauge().GetValue()
			}
		}
	}
	return -1
}
