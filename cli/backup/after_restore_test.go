package backup

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/cli"
	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
)

// A change waits for a target that cannot be reached. Only a target without versions would lose something by it.
func TestResumeSparesReplicas(t *testing.T) {
	c, ctx := ozonetest.Start(t).Client(), t.Context()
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

// slowCopy is a replication manager that plans a copy for a minute, and carries it out for another one.
type slowCopy struct {
	began time.Time
	fails bool
}

func (c slowCopy) Plan(context.Context, *ompb.Plan) (steps []*ompb.PlannedStep, _ error) {
	if time.Since(c.began) < time.Minute {
		steps = append(steps, &ompb.PlannedStep{})
	}
	return steps, nil
}

func (c slowCopy) Replication(context.Context) (client.ReplicationReport, error) {
	report, minutes := client.ReplicationReport{Running: true}, time.Since(c.began)/time.Minute
	if minutes == 1 {
		report.Orders = 1
	}
	if minutes < 2 || c.fails {
		report.ByHealth = map[string]uint64{"UNDER_REPLICATED": 1}
	}
	return report, nil
}

func TestWaitIncludesTheFurtherCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, fails := range []bool{false, true} {
			var said strings.Builder
			var session cli.Session
			session.Err = &said
			manager := slowCopy{time.Now(), fails}
			err := awaitCopies(t.Context(), &session, manager)
			took, warned := time.Since(manager.began), strings.Contains(said.String(), "too few copies")
			if err != nil || took != 2*time.Minute || warned != fails {
				t.Errorf("the copy fails: %v; the wait ends after %v: %v, %q", fails, took, err, said.String())
			}
		}
	})
}
