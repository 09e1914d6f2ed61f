package om

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/events"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// submitAny sends the request to the leader and returns it.
func submitAny(t *testing.T, servers []*Server, req *ompb.Request) *Server {
	t.Helper()
	ctx := testContext(t)
	var leader *Server
	testenv.Eventually(t, "an om leads", func() bool {
		for _, leader = range servers {
			_, err := leader.Submit(ctx, req)
			if err == nil {
				return true
			}
			if c := ozerr.CodeOf(err); c != ozerr.NotLeader && c != ozerr.Unavailable {
				t.Fatalf("%s answers %v", leader.cfg.ID, err)
			}
		}
		return false
	})
	return leader
}

// The next leader delivers all events that the last one could not deliver. Repetitions aside, they
// arrive in order.
func TestEventsSurviveAFailOver(t *testing.T) {
	testenv.Medium(t)
	var mu sync.Mutex
	var up bool
	var got []string
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		w.Header().Set("Connection", "close") // an idle real connection would stop the simulated clock
		var m struct{ Records []events.Record }
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil || !up {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		for _, e := range m.Records {
			if !slices.Contains(got, e.S3.Object.Key) {
				got = append(got, e.S3.Object.Key)
			}
		}
	}))
	defer hook.Close()
	simnet.Run(t, func(t *testing.T) {
		servers := threeServers(t, func(c *Config) { c.Events.Targets = []string{"hook=webhook:" + hook.URL} })
		content, err := notification.Encode(&notification.Config{Targets: []*notification.Rule{
			{Id: "all", Arn: "arn:ozone:s3:::hook", Events: []string{"s3:ObjectCreated:*"}}}})
		if err != nil {
			t.Fatal(err)
		}
		ref := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}
		submitAny(t, servers, &ompb.Request{User: "u", Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{
			Volume: ref.Volume, Bucket: ref.Bucket, S3: true}}})
		leader := submitAny(t, servers, &ompb.Request{User: "u", Op: &ompb.Request_SetBucket{SetBucket: &ompb.SetBucket{Ref: ref,
			Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: "notification", Content: content}}}}})
		var want []string
		put := func() {
			key := fmt.Sprintf("k%02d", len(want))
			want = append(want, key)
			leader = submitAny(t, servers, &ompb.Request{User: "u", Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: ref, Key: key}}})
		}
		for range 20 {
			put()
		}
		time.Sleep(time.Minute) // the leader counts the events at this interval
		until(t, nil, "the leader counts the events", func() bool { return eventsWaiting(t, leader, "hook") == 20 })
		if err := leader.node.Transfer(testContext(t), ""); err != nil {
			t.Fatal(err)
		}
		until(t, nil, "only the new leader counts them", func() bool { return eventsWaiting(t, leader, "hook") == -1 })
		put()
		closeServer(t, leader)
		servers = slices.DeleteFunc(servers, func(s *Server) bool { return s == leader })
		put()
		mu.Lock()
		up = true
		mu.Unlock()
		until(t, nil, "delivery", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(got) == len(want)
		})
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// Every om keeps the events for listening clients at the same positions, so a client can continue with
// the next leader.
func TestEveryOMHasRecentEvents(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		servers := threeServers(t, func(*Config) {})
		ref := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}
		submitAny(t, servers, &ompb.Request{User: "u", Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{
			Volume: ref.Volume, Bucket: ref.Bucket, S3: true}}})
		leader := submitAny(t, servers, &ompb.Request{User: "u", Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: ref, Key: "k"}}})
		bucket, err := leader.Submit(testContext(t), &ompb.Request{Op: &ompb.Request_GetBucket{GetBucket: &ompb.GetBucket{Ref: ref}}})
		if err != nil {
			t.Fatal(err)
		}
		var first *ompb.EventPage
		for _, s := range servers {
			page := s.events.Listen(testContext(t), bucket.GetBucket().Id, &ompb.ListenEvents{Events: []string{"s3:ObjectCreated:*"}, After: 1, WaitMs: 30_000})
			if first == nil {
				first = page
			}
			if len(page.Records) != 1 {
				t.Errorf("events of %s: got %v, want 1", s.cfg.ID, len(page.Records))
			}
			if page.Next != first.Next {
				t.Errorf("%s has events up to %d, want %d like %s", s.cfg.ID, page.Next, first.Next, servers[0].cfg.ID)
			}
		}
	})
}
