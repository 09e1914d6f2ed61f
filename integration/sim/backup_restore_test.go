package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestEveryPointRestores backs up three oms and five datanodes under faults, over a link that is slow, fails and loses
// responses. Deleted blocks vanish within seconds, so they do during the rounds.
func TestEveryPointRestores(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	seed := testenv.Seed(t)
	t.Log("seed", seed)
	simnet.Run(t, func(t *testing.T) {
		v, e := newVault(t, false), &episode{cluster: newCluster(t, seed), throttle: throttle{hurry: make(chan struct{})}}
		e.createBucket(bucket.Bucket, "rs-2-2-1024k", 0)
		e.stop(slices.Concat(gateways, oms)...)
		e.backup, e.changeOM = v.config(), func(cfg *om.Config) { cfg.Blocks.DeleteGrace = 5 * time.Second }
		e.backup.PackSize = 300 << 10
		v.set(func() { v.rate, v.loses = 200e3, 8 })
		e.start(servers...)
		var history churn
		ctx, stop := context.WithCancel(context.Background())
		var writing sync.WaitGroup
		writing.Go(func() { history.run(ctx, e.cluster, rand.New(rand.NewPCG(seed, 1)), 4*time.Second) })
		for end := time.Now().Add(time.Duration(2+testenv.Cases(6)) * time.Minute); time.Now().Before(end); {
			// The other faults need the clients of TestFaults.
			if f := faults[e.rng.IntN(len(faults))]; !strings.Contains(f.name, "hands over") && !strings.Contains(f.name, "only one") {
				e.note("%s", f.name)
				v.set(func() { v.down = e.rng.IntN(4) == 0 })
				f.strike(e)
				e.heal()
				v.set(func() { v.down = false })
				e.start(servers...)
				e.await("the cluster works again", recoveryLimit, e.healthy)
				e.hold(time.Minute)
			}
		}
		stop()
		writing.Wait()
		v.set(func() { v.rate, v.loses = 0, 0 })
		e.awaitBackup(70 * time.Minute) // after many failures, the next check may be an hour away
		e.kill(servers...)
		at, points := v.points()
		e.note("%d changes, %d points", len(history.until), len(points))
		for i, p := range points {
			history.check(t, p, v.tryPoint(at, points[:i+1]))
		}
		c := v.restoreTo(newSite(t, 4, 1<<30), at, points, false)
		c.awaitRestore(10 * time.Minute)
		v.set(func() { v.down = true })
		c.wantContents(c.contents(), history.states[len(history.states)-1])
	})
}

// TestRestoreFits restores a store with 4+2 that is 70 % full onto equal disks, at 1 MB/s and with interruptions.
func TestRestoreFits(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		const capacity = 24 << 20
		v, c, want := newVault(t, false), newSite(t, 6, capacity), objects{}
		c.backup = v.config()
		c.startSite()
		c.createBucket(bucket.Bucket, "rs-4-2-1024k", 0)
		for size := 0; size < capacity*4*70/100; size += 17 << 19 {
			want[fmt.Sprint(size)] = c.store(fmt.Sprint(size), 17<<19)
		}
		c.awaitBackup(3 * time.Minute)
		c.close()
		at, points := v.points()

		point, _, err := backup.Newest(v.ctx(), at, points)
		v.must(err)
		o := restore.Options{OMDir: v.newDir(), OMID: "om1", Free: slices.Repeat([]uint64{capacity}, 4), Progress: func(int) {}}
		if r, err := restore.Restore(v.ctx(), at, point, o); err != nil {
			t.Errorf("the restore onto four of the disks: got %v, want no error", err)
		} else if r.FractionOfFreeSpace <= 1 {
			t.Errorf("onto four of the disks: got the load %v, want more than 1", r.FractionOfFreeSpace)
		}
		o.OMDir, o.Free = v.newDir(), slices.Repeat([]uint64{2 * capacity}, 4)
		ontoLarger, err := restore.Restore(v.ctx(), at, point, o)
		v.must(err)
		if ontoLarger.FractionOfFreeSpace > 1 {
			t.Errorf("the load of four larger disks is %v, want at most 1", ontoLarger.FractionOfFreeSpace)
		}
		if want := []string{"/s3v/bucket"}; !slices.Equal(ontoLarger.RedundancyChanged, want) {
			t.Errorf("the restore has changed %v, want %v", ontoLarger.RedundancyChanged, want)
		}

		v.set(func() { v.rate = 1e6 })
		c = v.restoreTo(newSite(t, 6, capacity), at, points, false)
		time.Sleep(20 * time.Second)
		v.set(func() { v.down = true })
		c.awaitProblem(2*time.Minute, "the link is down")
		c.follow(advice.Quotes{"backup-unreadable": "Remove the cause"}, func() { v.set(func() { v.down = false }) })
		c.follow(advice.Quotes{"restoring": "Keep the backup reachable"}, func() {
			time.Sleep(10 * time.Second)
			c.kill("s3g1", "om1", "dn2")
			c.startSite()
		})
		c.awaitRestore(20 * time.Minute)
		v.set(func() { v.down = true })
		c.wantContents(c.contents(), want)
		containers, _, err := c.admin.ListContainers(c.ctx(), 0, 1000)
		c.must(err)
		for _, m := range containers {
			if m.Blocks > 0 && m.Scheme != "rs-4-2-1024k" { // a preserved container would keep its copies
				t.Errorf("after the restore: %+v", m)
			}
		}
	})
}

// An object needs an unknown encryption key, and is purged again. Only the points in between lack the key.
func TestKeysOfEachPointAreTried(t *testing.T) {
	testenv.Medium(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		c.awaitBackup(2 * time.Minute)
		_, before := v.points()
		unknown := &client.Encryption{Kind: "SSE-S3", KeyID: "unknown", Chunk: 1 << 16, Overhead: 16}
		_, err := c.admin.PutObject(c.ctx(), client.KeyRef{BucketRef: bucket, Key: "secret"}, strings.NewReader(""),
			client.PutOptions{Encryption: unknown})
		c.must(err)
		c.await("the status names the key", 2*time.Minute, func() error {
			status, err := c.admin.Status(c.ctx())
			if jobs := fmt.Sprint(status.Jobs); !strings.Contains(jobs, `key "unknown"`) {
				return errors.Join(err, errors.New(jobs))
			}
			return nil
		})
		c.remove("secret")
		_, err = c.admin.PurgeHistory(c.ctx(), bucket, client.PurgeOptions{Prefix: "secret"})
		c.must(err)
		c.awaitBackup(2 * time.Minute)

		at, points := v.points()
		last, _, err := backup.Newest(v.ctx(), at, points)
		v.must(err)
		err = restore.TryKeys(v.ctx(), at, last, nil)
		if missing, ok := errors.AsType[*restore.MissingKeysError](err); !ok {
			t.Errorf("got %v, want a MissingKeysError", err)
		} else if missing.Number != len(before) {
			t.Errorf("the first point that lacks the key: got %v, want %v", missing.Number, len(before))
		}
	})
}

// TestRestoredStoreIsPaused restores the state from before a lifecycle rule has deleted an object.
func TestRestoredStoreIsPaused(t *testing.T) {
	testenv.Long(t)
	var events atomic.Int64
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close") // an idle real connection would stop the simulated clock
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "ObjectCreated") {
			events.Add(1)
		}
	}))
	t.Cleanup(hook.Close)
	withHook := func(c *cluster) *cluster {
		change := c.changeOM
		c.changeOM = func(cfg *om.Config) { change(cfg); cfg.Events.Targets = []string{"hook=webhook:" + hook.URL} }
		return c
	}
	withBackup(t, false, nil, func(original *cluster, v *vault) {
		withHook(original).stop("om1")
		original.startSite()
		want := objects{"kept": original.store("kept", 2<<20), "old": original.store("old", 100)}
		original.createBucket("undone", "", 3*time.Minute)
		_, err := original.admin.PutObject(original.ctx(), client.KeyRef{BucketRef: client.S3Bucket("undone"), Key: "k"},
			strings.NewReader("past"), client.PutOptions{})
		original.must(err)
		original.must(original.s3().RemoveObject(original.ctx(), "undone", "k", minio.RemoveObjectOptions{}))
		rules := lifecycle.Configuration{Rules: []lifecycle.Rule{{ID: "r", Status: "Enabled",
			RuleFilter: lifecycle.Filter{Prefix: "old"}, Expiration: lifecycle.Expiration{Days: 15}}}}
		original.must(original.s3().SetBucketLifecycle(original.ctx(), bucket.Bucket, &rules))
		notify, err := notification.Encode(&notification.Config{Targets: []*notification.Rule{
			{Id: "all", Arn: "arn:ozone:s3:::hook", Events: []string{"s3:ObjectCreated:*"}}}})
		original.must(err)
		_, err = original.admin.SetBucket(original.ctx(), bucket,
			client.BucketChange{Document: &client.Document{Kind: "notification", Content: notify}}, "")
		original.must(err)
		original.awaitBackup(2 * time.Minute)
		at, points := v.points()
		original.stop("s3g1")

		v.takeRequests()
		c := v.restoreTo(withHook(newSite(v.t, 1, 1<<30)), at, points, true)
		want["new"] = c.store("new", 100)
		_ = c.admin.RunWithLease(c.ctx(), "any replication", func() client.JobReport { return client.JobReport{} },
			func(context.Context) error { t.Error("a paused store gives out a job"); return nil })
		time.Sleep(4 * time.Minute)
		if sent := events.Load(); sent > 0 {
			t.Errorf("a paused store has sent %d events, want none", sent)
		}
		c.wantContents(c.contents(), want)
		if status, err := c.admin.Status(c.ctx()); err != nil {
			t.Errorf("the status of a paused store: got %v, want no error", err)
		} else if status.PastBytes != 4 {
			t.Errorf("bytes in the history of a paused store: got %v, want 4", status.PastBytes)
		}
		state, err := c.admin.BackupState(c.ctx(), &ompb.GetBackupState{})
		c.must(err)
		if state.BytesLeft < 2<<20 {
			t.Errorf("%d bytes are left to back up, want at least 2 MiB", state.BytesLeft)
		}
		if requests := v.takeRequests(); len(requests) != 1 {
			t.Errorf("a trial restore has sent %v, want only GETs", requests)
		} else if requests[http.MethodGet] == 0 {
			t.Errorf("a trial restore has sent %v, want at least one GET", requests)
		}

		uploaded := v.sent()
		c.follow(advice.Quotes{"trial-restore": "ozone backup resume"}, func() {
			c.must(c.admin.ResumeAfterRestore(c.ctx()))
		})
		c.awaitRestore(5 * time.Minute)
		time.Sleep(time.Minute)
		c.awaitBackup(2 * time.Minute)
		delete(want, "old")
		if events.Load() == 0 {
			t.Error("the event was not sent afterwards")
		}
		c.wantContents(c.contents(), want)
		if v.sent()-uploaded > 1<<20 {
			t.Errorf("the restored store has sent %d bytes, although the backup has its blocks", v.sent()-uploaded)
		}

		original.store("only in the original", 100)
		original.start("s3g1")
		original.awaitProblem(2*time.Minute, "a copy of this one")
		stranger := newSite(v.t, 1, 1<<30)
		stranger.backup = v.config()
		stranger.startSite()
		stranger.awaitProblem(2*time.Minute, "has the backup of another store")
		c.wantContents(v.tryPoint(v.points()), want)
	})
}
