package sim

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
)

// TestReplicationUnderFaults changes two buckets while each fault strikes once. After each, their targets must
// become equal to them without a command. The targets are buckets of the same cluster, reached through one gateway, so
// the faults strike both sites.
func TestReplicationUnderFaults(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		e := newEpisode(t, testenv.Seed(t))
		e.replicate("versions", true)
		e.replicate("objects", false)
		for round, i := range e.rng.Perm(len(faults)) {
			ctx, stop := context.WithCancel(context.Background())
			var writer sync.WaitGroup
			writer.Go(func() { e.changeReplicated(ctx, round) })
			func() {
				defer writer.Wait()
				defer stop()
				e.strike(faults[i])
			}()
			e.await("the targets are equal to their buckets", 5*time.Minute, func() error {
				return cmp.Or(e.compareWithTarget("versions"), e.compareWithTarget("objects"))
			})
		}
		if n := len(e.describe("versions")); n < 100 {
			t.Errorf("the test proves nothing: there are only %d versions", n)
		}
	})
}

var outage = flag.Duration("sim.outage", 5*time.Minute, "for how long the target is gone in TestTargetIsGoneForLong")

// TestTargetIsGoneForLong writes a thousand objects while the gateway of the target is off.
func TestTargetIsGoneForLong(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		e := &episode{cluster: newSite(t, 1, 1<<30)}
		e.startSite()
		e.replicate(bucket.Bucket, true)
		s3 := e.s3()
		for i := range 1000 {
			_, err := s3.PutObject(e.ctx(), bucket.Bucket, fmt.Sprint(i%700), strings.NewReader("new"), 3,
				minio.PutObjectOptions{DisableContentSha256: true})
			e.must(err)
			time.Sleep(*outage / 1000)
		}
		targets, err := e.admin.ListTargets(e.ctx(), bucket)
		if err != nil {
			t.Fatalf("ListTargets: got %v, want no error", err)
		}
		if targets[0].Waiting != 1000 {
			t.Fatalf("waiting objects: got %v, want 1000", targets[0].Waiting)
		}
		e.follow(advice.Quotes{"replication-incomplete": "Remove the cause"}, func() {
			e.start("s3g2")
			e.await("the target has caught up", time.Minute, func() error { return e.compareWithTarget(bucket.Bucket) })
		})
	})
}

func (e *episode) replicate(bucket string, versions bool) {
	for _, name := range []string{bucket, bucket + "-copy"} {
		e.createBucket(name, "", time.Hour)
		if versions {
			_, err := e.admin.SetBucket(e.ctx(), client.S3Bucket(name), client.BucketChange{Versioning: "Enabled"}, "")
			e.must(err)
		}
	}
	t, err := e.admin.SetTarget(e.ctx(), client.S3Bucket(bucket), 0, client.TargetAddress{URL: "http://s3g2:9878",
		Bucket: bucket + "-copy", Region: "us-east-1", AccessKey: "any", Secret: "any", Versions: versions})
	e.must(err)
	e.must(replication.AddRule(e.ctx(), e.admin, t, replication.RuleOptions{}))
}

// changeReplicated writes new keys, and changes each key of the round before once. A target that has answered with an
// error may still carry out the request a moment later, and no sender can prevent that it then undoes a newer change.
func (e *episode) changeReplicated(ctx context.Context, round int) {
	for i := 0; ticks.Sleep(ctx, 500*time.Millisecond); i++ {
		key, old := fmt.Sprintf("/%d-%d", round, i), fmt.Sprintf("/%d-%d", round-1, i)
		send := func(method, path, body string) { e.undo.send(gateways[i%2], method, path, body) }
		send("PUT", "/objects"+key, key)
		send("PUT", "/versions"+key, "first")
		send([]string{"PUT", "DELETE"}[i%2], "/versions"+key, "")
		switch i % 3 {
		case 0:
			send("DELETE", "/objects"+old, "")
			page, _ := e.admin.ListVersions(ctx, client.S3Bucket("versions"), client.VersionListOptions{Prefix: old[1:], Limit: 1})
			for _, v := range page.Versions {
				send("DELETE", "/versions/"+v.Key+"?versionId="+v.VersionID, "")
			}
		case 1:
			send("PUT", "/objects"+old, "again")
		}
	}
}

func (e *episode) compareWithTarget(bucket string) error {
	targets, err := e.admin.ListTargets(e.ctx(), client.S3Bucket(bucket))
	if err != nil {
		return err
	} else if t := targets[0]; t.Waiting+t.Failed > 0 {
		return fmt.Errorf("%s: %s", bucket, replication.Summary(t))
	}
	if here, there := e.describe(bucket), e.describe(bucket+"-copy"); !slices.Equal(here, there) {
		return fmt.Errorf("only %s has %q, and only its target %q", bucket, without(here, there...), without(there, here...))
	}
	return nil
}

// describe returns a line for each version of a bucket.
func (e *episode) describe(bucket string) (lines []string) {
	for o := (client.VersionListOptions{}); ; {
		page, err := e.admin.ListVersions(e.ctx(), client.S3Bucket(bucket), o)
		if err != nil {
			return []string{bucket + ": " + err.Error()}
		}
		for _, v := range page.Versions {
			lines = append(lines, fmt.Sprint(v.Key, " ", strings.ReplaceAll(v.VersionID, "-", ""), " ", v.ETag, v.DeleteMarker, v.Latest))
		}
		o.AfterKey, o.AfterVersion = page.NextKey, page.NextVersion
		if !page.Truncated {
			return lines
		}
	}
}
