package backup

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/standalone"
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
		if err := checkReplicasSafe(ctx, c); (err != nil) != (name == "objects") {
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
	if checkReplicasSafe(ctx, c) == nil {
		t.Error("checkReplicasSafe ignores failed changes, although those are sent again too")
	}
}
