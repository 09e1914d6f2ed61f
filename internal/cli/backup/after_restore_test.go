package backup

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/standalone"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
)

// A change waits for a target that cannot be reached. Only a target without versions would lose something by it.
func TestResumeSparesReplicas(t *testing.T) {
	c, ctx := standalone.ClientOf(ozonetest.Start(t)), t.Context()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"versions", "objects"} {
		ref := client.S3Bucket(name)
		check(c.CreateBucket(ctx, client.CreateBucketOptions{Volume: "s3v", Bucket: name, S3: true}))
		check(c.SetBucket(ctx, ref, client.BucketChange{Versioning: "Enabled"}, ""))
		target, err := c.SetTarget(ctx, ref, 0, client.TargetAddress{URL: "http://127.0.0.1:1", Bucket: "copy",
			Region: "us-east-1", AccessKey: "any", Secret: "any", Versions: name == "versions"})
		check(nil, err)
		check(nil, replication.AddRule(ctx, c, target, replication.RuleOptions{}))
		check(c.PutObject(ctx, client.KeyRef{BucketRef: ref, Key: "k"}, strings.NewReader("old"), client.PutOptions{}))
		if err := spareReplicas(ctx, c); (err != nil) != (name == "objects") {
			t.Errorf("with a target that keeps %s: %v", name, err)
		}
	}
	targets, err := c.ListTargets(ctx, client.S3Bucket("objects"))
	check(nil, err)
	_, waiting, err := c.ListUnsent(ctx, &targets[0], false, nil)
	check(nil, err)
	for i := range waiting {
		waiting[i].Error = "refused"
	}
	check(nil, c.FinishUnsent(ctx, &targets[0], waiting))
	if spareReplicas(ctx, c) == nil {
		t.Error("a failed change is sent again too")
	}
}

// slowCopy is a store that needs two minutes for a copy, and then has the given safety.
type slowCopy struct {
	began time.Time
	then  client.Safety
}

func (c slowCopy) Status(context.Context) (client.ClusterStatus, error) {
	if time.Since(c.began) < 2*time.Minute {
		return client.ClusterStatus{Copies: 1, Safety: client.Safety{IncompleteContainers: 1}}, nil
	}
	return client.ClusterStatus{Safety: c.then}, nil
}

func TestWaitSucceedsOnlyWithAllCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for then, succeeds := range map[client.Safety]bool{{}: true, {IncompleteContainers: 1}: false, {Unknown: true}: false} {
			var session cli.Session
			session.Err = new(strings.Builder)
			store := slowCopy{time.Now(), then}
			err := awaitCopies(t.Context(), &session, store)
			if took := time.Since(store.began); (err == nil) != succeeds || took < 2*time.Minute {
				t.Errorf("with %+v the wait ends after %v: %v", then, took, err)
			}
		}
	})
}

func TestWaitGivesUpWithoutRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var room roomWatch
		store := slowCopy{began: time.Now()}
		for minute, left := range []uint64{9, 9, 8, 8} { // at first a copy is under way, and then it has arrived
			if err := room.check(t.Context(), store, left); (err != nil) != (minute == 3) {
				t.Errorf("after %d minutes: %v", minute, err)
			}
			time.Sleep(time.Minute)
		}
	})
}
