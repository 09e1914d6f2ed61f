package lifecycle

import (
	"cmp"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// uncertainClock may be a year ahead of the true time.
type uncertainClock struct{ earliest time.Time }

func (*uncertainClock) Good() bool { return true }

func (c *uncertainClock) Now() truetime.Reading {
	ahead := c.earliest.AddDate(1, 0, 0)
	return truetime.Reading{Earliest: c.earliest, Date: ahead, Latest: ahead}
}

// TestNothingExpiresEarly: only the earliest possible time counts, and only the rules whose tags an object has.
func TestNothingExpiresEarly(t *testing.T) {
	const day = 24 * time.Hour
	node, cfg, clock := nodetest.Open(t), DefaultConfig(), &uncertainClock{}
	cfg.UploadExpiry = 20 * day
	service := New(cfg, zerolog.Nop(), clock, func(*ompb.Request) error { return nil }, prometheus.NewRegistry())
	ref, tags := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}, map[string]string{"life": "short"}
	rules, err := expiration.Encode(&expiration.Config{Rules: []*expiration.Rule{
		{Id: "1", Enabled: true, ExpireDays: 2, Tags: tags}, {Id: "2", Enabled: true, ExpireDays: 10},
		{Id: "3", Enabled: true, AbortUploadDays: 5, Prefix: "ruled"}, {Id: "4", ExpireDays: 1, AbortUploadDays: 1},
	}})
	for _, req := range []*ompb.Request{
		ompb.New(&ompb.CreateBucket{Volume: ref.Volume, Bucket: ref.Bucket, S3: true, Replication: "ONE"}),
		ompb.New(&ompb.SetBucket{Ref: ref,
			Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: lifecycleDocument, Content: rules}}}),
		ompb.New(&ompb.CommitKey{Ref: ref, Key: "plain"}),
		ompb.New(&ompb.CommitKey{Ref: ref, Key: "tagged", Meta: &ompb.KeyMeta{Tags: tags}}),
		ompb.New(&ompb.CreateUpload{Ref: ref, Key: "ruled"}), ompb.New(&ompb.CreateUpload{Ref: ref, Key: "upload"}),
	} {
		if _, refused := node.Change(t.Context(), req); cmp.Or(err, refused) != nil {
			t.Fatal(err, refused)
		}
	}
	for _, step := range []struct {
		days time.Duration
		want string
	}{{2, "plain tagged ruled upload"}, {5, "plain ruled upload"}, {10, "plain upload"}, {20, "upload"}, {21, ""}} {
		clock.earliest = time.Now().Add(step.days*day - time.Hour)
		_, err := service.AbortExpiredUploads(t.Context(), node)
		err = errors.Join(err, service.Round(t.Context(), node))
		got := keysAndUploads(t, node, ref)
		if err != nil {
			t.Errorf("just before day %d: got %v, want no error", step.days, err)
		}
		if got != step.want {
			t.Errorf("just before day %d, %q is left, want %q", step.days, got, step.want)
		}
	}
}

func keysAndUploads(t *testing.T, node *raftnode.Node, ref *ompb.BucketRef) string {
	names, err := node.Read(func(tx *table.Txn) (names []string) {
		for _, k := range state.Read(tx, ompb.New(&ompb.ListKeys{Ref: ref})).GetKeys().GetKeys() {
			names = append(names, k.Key)
		}
		for _, u := range state.Read(tx, ompb.New(&ompb.ListUploads{Ref: ref})).GetUploads().GetUploads() {
			names = append(names, u.Key)
		}
		return names
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(names, " ")
}
