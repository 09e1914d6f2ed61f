package s3

import (
	"crypto/md5"
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// sites is a store whose buckets replicate to each other.
type sites struct {
	*client.Client
	t   *testing.T
	url string
}

func newSites(t *testing.T, versions bool, buckets ...string) *sites {
	store := ozonetest.Start(t, ozonetest.Set("ozone.security.enabled", "false"))
	s := &sites{standalone.ClientOf(store), t, store.Endpoint()}
	for _, name := range buckets {
		s.check(s.CreateBucket(t.Context(), client.CreateBucketOptions{Volume: "s3v", Bucket: name, S3: true}))
		if versions {
			s.check(s.SetBucket(t.Context(), client.S3Bucket(name), client.BucketChange{Versioning: "Enabled"}, ""))
		}
	}
	return s
}

func (s *sites) check(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *sites) replicate(from, to string) client.Target {
	target, err := replication.Register(s.t.Context(), s, client.S3Bucket(from), 0,
		client.TargetAddress{URL: s.url, Bucket: to, AccessKey: "any", Secret: "any"})
	s.check(nil, err)
	s.check(nil, replication.AddRule(s.t.Context(), s, target, replication.RuleOptions{}))
	return target
}

func (s *sites) put(bucket, key, content string) {
	ref := client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: key}
	digests := func(int64) (client.Digests, error) {
		return client.Digests{ETag: fmt.Sprintf("%x", md5.Sum([]byte(content)))}, nil
	}
	s.check(s.PutObject(s.t.Context(), ref, strings.NewReader(content), client.PutOptions{Finish: digests}))
}

// wantResync checks that a wait fails before a resync, and succeeds after it.
func (s *sites) wantResync(target client.Target) {
	s.t.Helper()
	if err := awaitTarget(s.t.Context(), cli.Cluster{Client: s.Client}, target, nil, 0); err == nil {
		s.t.Error("while the target lacks an object: got no error, want one")
	} else if !strings.Contains(err.Error(), "replicate resync") {
		s.t.Errorf("while the target lacks an object: got error %q, want it to contain %q", err, "replicate resync")
	}
	s.check(nil, s.ResyncTarget(s.t.Context(), target.Source, target.ID))
	s.check(nil, awaitTarget(s.t.Context(), cli.Cluster{Client: s.Client}, target, nil, 0))
}

// Site two is written during a failover. Site one gets the copies, and leaves them out for both of its targets.
func TestWaitFailsOnlyForTheTargetThatLacksCopies(t *testing.T) {
	t.Parallel()
	for _, versions := range []bool{true, false} {
		t.Run(fmt.Sprint("versions=", versions), func(t *testing.T) {
			t.Parallel()
			s := newSites(t, versions, "one", "two", "three")
			toOne, toTwo, toThree := s.replicate("two", "one"), s.replicate("one", "two"), s.replicate("one", "three")
			s.put("two", "key", "content")
			s.put("two", "deleted", "content")
			s.check(s.DeleteObjects(t.Context(), toOne.Source, []client.DeleteKey{{Key: "deleted"}}, ""))
			s.check(nil, awaitTarget(t.Context(), cli.Cluster{Client: s.Client}, toOne, nil, 0))
			s.check(nil, awaitTarget(t.Context(), cli.Cluster{Client: s.Client}, toTwo, nil, 0))
			s.wantResync(toThree)
		})
	}
}

func TestWaitFailsForWhatAnUndoneRuleHasMissed(t *testing.T) {
	t.Parallel()
	s, ctx := newSites(t, false, "one", "two"), t.Context()
	target := s.replicate("one", "two")
	onlyNewObjects := []client.ReplicationRule{{Target: target.ID}}
	s.check(nil, s.SetReplicationRules(ctx, target.Source, []byte("<ReplicationConfiguration/>"), onlyNewObjects, ""))
	s.put("one", "before", "content")
	before, err := s.GetObject(ctx, client.KeyRef{BucketRef: target.Source, Key: "before"}, "")
	s.check(nil, err)
	s.check(nil, s.SetReplicationRules(ctx, target.Source, nil, nil, ""))
	s.put("one", "meanwhile", "content")
	s.check(s.UndoSettings(ctx, target.Source, client.UndoOptions{At: client.PointInTime{Index: before.Generation}}, false))
	s.wantResync(target)
	s.check(s.GetObject(ctx, client.KeyRef{BucketRef: client.S3Bucket("two"), Key: "meanwhile"}, ""))
}

// Site two deletes an object. Site one gets the deletion, and does not send it on.
func TestWaitFailsForADeletionThatWasNotSentOn(t *testing.T) {
	t.Parallel()
	s := newSites(t, false, "one", "two", "three")
	toOne, toTwo, toThree := s.replicate("two", "one"), s.replicate("one", "two"), s.replicate("one", "three")
	s.put("one", "key", "content")
	s.check(nil, awaitTarget(t.Context(), cli.Cluster{Client: s.Client}, toTwo, nil, 0))
	s.check(nil, awaitTarget(t.Context(), cli.Cluster{Client: s.Client}, toThree, nil, 0))
	s.check(s.DeleteObjects(t.Context(), toOne.Source, []client.DeleteKey{{Key: "key"}}, ""))
	s.check(nil, awaitTarget(t.Context(), cli.Cluster{Client: s.Client}, toOne, nil, 0))
	if err := awaitTarget(t.Context(), cli.Cluster{Client: s.Client}, toThree, nil, 0); err == nil {
		t.Error("the wait: got no error, want one")
	} else if !strings.Contains(err.Error(), "only the target") {
		t.Errorf("the wait: got error %q, want it to contain %q", err, "only the target")
	}
}
