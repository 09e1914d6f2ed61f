package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

type objects = map[string][32]byte

// withBackup runs a test with a vault, and with a site that has one disk and makes backups.
func withBackup(t *testing.T, locks bool, change func(*backup.Config), test func(*cluster, *vault)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		v, c := newVault(t, locks), newSite(t, 1, 1<<30)
		c.backup = v.config()
		if change != nil {
			change(&c.backup)
		}
		c.startSite()
		c.createBucket(bucket.Bucket, "", 0)
		test(c, v)
	})
}

func (c *cluster) wantContents(got, want objects) {
	c.t.Helper()
	if !maps.Equal(got, want) {
		c.t.Errorf("the objects differ; found %v, want %v", slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
	}
}

// churn is one client that writes and deletes, and notes each state that the bucket has had.
type churn struct {
	states []objects
	until  []time.Time // when the change that ends the state was acknowledged
}

func (h *churn) run(ctx context.Context, c *cluster, rng *rand.Rand, pause time.Duration) {
	for h.states = []objects{{}}; ticks.Sleep(ctx, pause); h.until = append(h.until, time.Now()) {
		next, key := maps.Clone(h.states[len(h.states)-1]), fmt.Sprint("key", rng.IntN(12))
		delete(next, key)
		if rng.IntN(4) == 0 {
			c.remove(key)
		} else {
			next[key] = c.store(key, []int{1, 4 << 10, 100 << 10, 700 << 10}[rng.IntN(4)])
		}
		h.states = append(h.states, next)
	}
}

// check fails unless the objects are a state that the bucket had at about the time of the point.
func (h *churn) check(t *testing.T, p backup.Point, got objects) {
	t.Helper()
	for i, state := range h.states {
		// A follower may make the point, at a position that the leader had a little earlier.
		current := i == len(h.until) || h.until[i].After(p.Time.Add(-20*time.Second))
		if current && maps.Equal(state, got) {
			return
		}
	}
	t.Errorf("%s is no state that the bucket had then: %v", p.Name(), slices.Sorted(maps.Keys(got)))
}

// TestEveryPointRestores backs up three oms and five datanodes under faults, over a link that is slow, fails and loses
// responses. Deleted blocks vanish within seconds, so they do during the rounds.
func TestEveryPointRestores(t *testing.T) {
	testenv.Slow(t)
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
	testenv.Slow(t)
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
		} else if r.Load <= 1 {
			t.Errorf("onto four of the disks: got the load %v, want more than 1", r.Load)
		}
		o.OMDir, o.Free = v.newDir(), slices.Repeat([]uint64{2 * capacity}, 4)
		ontoLarger, err := restore.Restore(v.ctx(), at, point, o)
		v.must(err)
		if ontoLarger.Load > 1 {
			t.Errorf("the load of four larger disks is %v, want at most 1", ontoLarger.Load)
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

// TestFirstBackupIsKilled checks that a kill repeats a minute of work and the packs that were under way, and that an
// idle store only looks for its files.
func TestFirstBackupIsKilled(t *testing.T) {
	testenv.Slow(t)
	const size, pack, rate, kills = 256 << 10, 260 << 10, 20e3, 4
	withBackup(t, false, func(cfg *backup.Config) { cfg.PackSize = pack }, func(c *cluster, v *vault) {
		c.kill("s3g1")
		want := objects{}
		for i := range 80 {
			want[fmt.Sprint(i)] = c.store(fmt.Sprint(i), size)
		}
		v.set(func() { v.rate = rate })
		for range kills {
			c.start("s3g1")
			time.Sleep(4 * time.Minute)
			c.kill("s3g1")
		}
		v.set(func() { v.rate = 0 })
		c.start("s3g1")
		c.awaitBackup(2 * time.Minute)
		if most := int64(len(want)*size + kills*(60*rate+4*pack)); v.sent() > most {
			t.Errorf("%d bytes were sent, want at most %d", v.sent(), most)
		}
		time.Sleep(3 * time.Minute)
		v.takeRequests()
		time.Sleep(10 * time.Minute)
		c.awaitBackup(2 * time.Minute)
		if len(v.files("progress/")) > 0 {
			t.Errorf("an idle store has left %v", v.files("progress/"))
		}
		sent := v.takeRequests()
		if len(sent) != 1 {
			t.Errorf("an idle store has sent %v, want requests of one method", sent)
		}
		if sent[http.MethodGet] > 2*12 {
			t.Errorf("in up to 12 rounds, an idle store has sent %d GETs, want at most %d", sent[http.MethodGet], 2*12)
		}
		c.wantContents(v.tryPoint(v.points()), want)
	})
}

// TestPruning runs for five times as long as points are kept. The oldest point must restore, and nothing may be left of
// an object that was deleted at the beginning, although its pack was mostly in use.
func TestPruning(t *testing.T) {
	testenv.Slow(t)
	const keep = 6 * time.Minute
	for _, locks := range []bool{false, true} {
		t.Run(fmt.Sprint("locks=", locks), func(t *testing.T) {
			withBackup(t, locks, func(cfg *backup.Config) { cfg.Keep = keep }, func(c *cluster, v *vault) {
				c.awaitBackup(2 * time.Minute)
				lasting := c.store("lasting", 2<<20)
				c.store("secret", 100)
				c.awaitBackup(2 * time.Minute)
				first := v.files("packs/")
				c.remove("secret")
				var history churn
				ctx, stop := context.WithTimeout(context.Background(), 5*keep)
				defer stop()
				history.run(ctx, c, c.rng, 30*time.Second)
				c.awaitBackup(2 * time.Minute)
				c.close()
				for name := range first {
					if v.files("packs/")[name] > 0 {
						t.Errorf("%s is still there", name)
					}
				}
				at, points := v.points()
				if age := time.Since(points[0].Time); age < keep || age > 3*keep {
					t.Errorf("the oldest point is %v old, want %v to %v", age, keep, 3*keep)
				}
				if verdict, err := backup.Verify(v.ctx(), at, points, func(int) {}); err != nil {
					t.Errorf("Verify: got %v, want no error", err)
				} else if verdict.Broken != nil {
					t.Errorf("the points %v are broken, want none: %v", verdict.Broken, verdict.Damage)
				}
				oldest := 0
				if locks {
					v.attack()
					v.set(func() { v.direct = refusingJunk{v.direct} })
					at, all := v.points()
					newest, _, err := backup.Newest(v.ctx(), at, all)
					v.must(at.LockKey(v.ctx(), time.Now().Add(time.Hour)))
					v.must(err)
					if newest.Name() != points[len(points)-1].Name() {
						t.Errorf("after the attack, the newest point is %s", newest.Name())
					}
					oldest = slices.IndexFunc(points, func(p backup.Point) bool { return time.Since(p.Time) < keep })
				}
				for _, n := range []int{oldest + 1, len(points)} {
					got := v.tryPoint(at, points[:n])
					if got["lasting"] != lasting {
						t.Errorf("%s lacks an object", points[n-1].Name())
					}
					delete(got, "lasting")
					history.check(t, points[n-1], got)
				}
			})
		})
	}
}

// An object needs an unknown encryption key, and is purged again. Only the points in between lack the key.
func TestKeysOfEachPointAreTried(t *testing.T) {
	testenv.Slow(t)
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

// TestPurgeLeavesTheBackup purges a small object, whose pack would otherwise stay for twice the time of the points.
func TestPurgeLeavesTheBackup(t *testing.T) {
	testenv.Slow(t)
	const keep = 24 * time.Minute // a quarter of it takes the place of the day
	withBackup(t, false, func(cfg *backup.Config) { cfg.Keep = keep }, func(c *cluster, v *vault) {
		c.awaitBackup(2 * time.Minute)
		want := objects{"lasting": c.store("lasting", 2<<20)}
		c.store("secret", 100)
		c.awaitBackup(2 * time.Minute)
		first := v.files("packs/")
		c.remove("secret")
		time.Sleep(keep/4 + time.Minute) // a base notices the deletion before the purge
		_, err := c.admin.PurgeHistory(c.ctx(), bucket, client.PurgeOptions{Prefix: "secret"})
		c.must(err)
		time.Sleep(keep + 2*(keep/4+time.Minute))
		if len(first) != 1 {
			t.Fatalf("the test needs both objects in one pack: %v", first)
		}
		for name := range first {
			if v.files("packs/")[name] > 0 {
				t.Errorf("%s is still there", name)
			}
		}
		c.wantContents(v.tryPoint(v.points()), want)
	})
}

// TestStoppedBackupIsMissed starts a store again without the settings of its backup.
func TestStoppedBackupIsMissed(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, nil, func(c *cluster, _ *vault) {
		c.awaitBackup(2 * time.Minute)
		c.stop("s3g1", "om1")
		c.backup = backup.Config{}
		c.startSite()
		c.awaitProblem(time.Minute, "ozone backup forget")
		c.must(c.admin.ForgetBackup(c.ctx()))
		if status, err := c.admin.Status(c.ctx()); err != nil {
			t.Errorf("the status after the backup was forgotten: got %v, want no error", err)
		} else if len(status.Jobs) > 0 {
			t.Errorf("after the backup was forgotten: got the jobs %+v, want none", status.Jobs)
		}
	})
}

// refusingJunk answers for the attacker's bases as a bucket does if he has encrypted them with a key of his own.
type refusingJunk struct{ http.RoundTripper }

func (j refusingJunk) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "999999Z") {
		return &http.Response{StatusCode: http.StatusBadRequest, Request: r, Body: http.NoBody}, nil
	}
	return j.RoundTripper.RoundTrip(r)
}

// attack deletes every version that can be deleted, adds older and newer versions of all files, hides half of them, and
// adds files that look like later bases.
func (v *vault) attack() {
	all := slices.Collect(v.thief.ListObjectsIter(v.ctx(), "vault", minio.ListObjectsOptions{Recursive: true, WithVersions: true}))
	for i, o := range all {
		_ = v.thief.RemoveObject(v.ctx(), "vault", o.Key, minio.RemoveObjectOptions{VersionID: o.VersionID, GovernanceBypass: true})
		older := minio.PutObjectOptions{SendContentMd5: true, DisableContentSha256: true,
			Internal: minio.AdvancedPutOptions{SourceMTime: o.LastModified.Add(-time.Hour)}}
		_, err := v.thief.PutObject(v.ctx(), "vault", o.Key, strings.NewReader("junk"), 4, older)
		v.must(err)
		_, err = v.thief.PutObject(v.ctx(), "vault", o.Key, strings.NewReader("junk"), 4, minio.PutObjectOptions{
			SendContentMd5: true, Mode: minio.Governance, RetainUntilDate: time.Now().Add(time.Minute)})
		v.must(err)
		if dir, name := path.Split(o.Key); strings.Contains(dir, "/points/") {
			v.overwrite(dir+"000000"+name[6:len(name)-7]+"999999Z", 20)
		}
		v.overwrite(o.Key, o.Size+int64(i%3))
		if i%2 == 0 {
			v.must(v.thief.RemoveObject(v.ctx(), "vault", o.Key, minio.RemoveObjectOptions{}))
		}
	}
}

// TestDamageIsNoticedAndHealed damages or removes each kind of file.
func TestDamageIsNoticedAndHealed(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, func(cfg *backup.Config) { cfg.Keep = 12 * time.Minute }, func(c *cluster, v *vault) {
		want := objects{"a": c.store("a", 2<<20)}
		for _, folder := range []string{"packs/", "points/"} {
			for _, removes := range []bool{false, true} {
				c.awaitBackup(3 * time.Minute)
				// New bases may replace damaged points before the check, so the damage is repeated until then.
				c.await("the damage is noticed", 5*time.Minute, func() error {
					for name, size := range v.files(folder) {
						if removes {
							v.must(v.thief.RemoveObject(v.ctx(), "vault", name, minio.RemoveObjectOptions{}))
						} else {
							v.overwrite(name, size)
						}
					}
					time.Sleep(20 * time.Second)
					status, err := c.admin.Status(c.ctx())
					if all := fmt.Sprint(status.Problems); err == nil && !strings.Contains(all, "missing or damaged") {
						err = fmt.Errorf("%s: %s", folder, all)
					}
					return err
				})
				c.awaitBackup(3 * time.Minute)
				c.wantContents(v.tryPoint(v.points()), want)
			}
		}
	})
}

// TestRestoredStoreIsPaused restores the state from before a lifecycle rule has deleted an object.
func TestRestoredStoreIsPaused(t *testing.T) {
	testenv.Slow(t)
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

// TestTwoWriters lets a gateway finish its round long after another one has taken over, pruned and gone on.
func TestTwoWriters(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, func(cfg *backup.Config) { cfg.Keep = 8 * time.Minute }, func(c *cluster, v *vault) {
		want := objects{"a": c.store("a", 2<<20)}
		c.awaitBackup(2 * time.Minute)
		// An object with the name of the key file does not pass for the backup.
		c.must(c.s3().MakeBucket(c.ctx(), "vault", minio.MakeBucketOptions{}))
		_, err := c.s3().PutObject(c.ctx(), "vault", "store/key", strings.NewReader("x"), 1, minio.PutObjectOptions{})
		c.must(err)
		at, _ := v.points()
		p := &process{network: c.net.Process("frozen")}
		defer p.parts.Close()
		leader, _ := c.connect(p, "frozen", c.oms, false)
		frozen, err := backup.NewWriter(c.ctx(), backup.Store{Client: c.admin, OMs: ombackup.AsSources(leader.OMs())}, at, c.backup)
		c.must(err)
		for i := range 4 {
			want[fmt.Sprint(i)] = c.store(fmt.Sprint(i), 1<<20)
			c.must(frozen.Round(c.ctx(), false))
			_, err := frozen.Check(c.ctx())
			c.must(err)
			want["a"] = c.store("a", 2<<20)
			time.Sleep(5 * time.Minute)
		}
		c.close()
		at, points := v.points()
		if verdict, err := backup.Verify(v.ctx(), at, points, func(int) {}); err != nil {
			t.Errorf("Verify: got %v, want no error", err)
		} else if verdict.Broken != nil {
			t.Errorf("the points %v are broken, want none: %v", verdict.Broken, verdict.Damage)
		}
		c.wantContents(v.tryPoint(at, points), want)
	})
}

// TestLostBlock checks that a block which the store has lost neither keeps other data out of the backup, nor fills the
// repository, and that no point without it counts as complete.
func TestLostBlock(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		c.awaitBackup(2 * time.Minute)
		_, before := v.points()
		c.stop("s3g1")
		c.store("lost", 100)
		c.stop("dn1")
		c.disks["dn2"] = newDisk()
		delete(c.disks, "dn1")
		c.startSite()
		want := objects{"new": c.store("new", 2<<20)}
		c.awaitProblem(5*time.Minute, "could not be read")
		time.Sleep(3 * time.Minute)
		uploaded := v.sent()
		time.Sleep(3 * time.Minute)
		if _, points := v.points(); len(points) != len(before) {
			t.Errorf("got %d points, want still %d", len(points), len(before))
		}
		if uploaded < 2<<20 {
			t.Errorf("%d bytes were sent, want at least the 2 MiB of the new object", uploaded)
		}
		if sent := v.sent(); sent != uploaded {
			t.Errorf("%d bytes were sent, want still %d", sent, uploaded)
		}
		c.awaitProblem(8*time.Minute, "has everything except 1 pieces")
		at, points := v.points()
		point, _, err := backup.Newest(v.ctx(), at, points)
		v.must(err)
		_, err = restore.Restore(v.ctx(), at, point, restore.Options{OMDir: v.newDir(), OMID: "om1", Progress: func(int) {}})
		verdict, _ := backup.Verify(v.ctx(), at, points, func(int) {})
		if want := "lacks 1 blocks"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the restore has the error %v, want %q", err, want)
		}
		if !slices.Contains(verdict.Broken, point.Point) {
			t.Errorf("got the broken points %v, want %v among them", verdict.Broken, point.Point)
		}
		c.remove("lost")
		c.awaitBackup(3 * time.Minute)
		c.wantContents(v.tryPoint(v.points()), want)
	})
}

// TestAttackerWithThePassword replaces all files with ones that decrypt.
func TestAttackerWithThePassword(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, true, nil, func(c *cluster, v *vault) {
		want := objects{"a": c.store("a", 2<<20)}
		c.awaitBackup(2 * time.Minute)
		time.Sleep(time.Second)
		v.attacked = time.Now()
		time.Sleep(time.Second)
		c.store("a", 100)
		c.awaitBackup(2 * time.Minute)
		forger, err := backend.Open(v.ctx(), v.config().BackendOptions(vaultAddress), false)
		v.must(err)
		for _, folder := range []string{"packs/", "points/"} {
			files, err := forger.List(v.ctx(), folder)
			v.must(err)
			for name, sizes := range files {
				v.must(forger.Write(v.ctx(), name, make([]byte, sizes[0]), time.Time{}))
			}
		}
		c.wantContents(v.tryPoint(v.points()), want)
	})
}

// TestRestoreOfLostContainerEnds restores a point whose only pack is damaged.
func TestRestoreOfLostContainerEnds(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		c.store("a", 100)
		c.awaitBackup(2 * time.Minute)
		c.close()
		for name, size := range v.files("packs/") {
			v.overwrite(name, size)
		}
		at, points := v.points()
		c = v.restoreTo(newSite(v.t, 1, 1<<30), at, points, false)
		c.await("the restore ends", time.Minute, func() error {
			if state, err := c.admin.BackupState(c.ctx(), &ompb.GetBackupState{}); err != nil || state.Restoring {
				return fmt.Errorf("%v, %v", state, err)
			}
			return nil
		})
		c.awaitProblem(2*time.Minute, "1 object cannot be read")
		c.wantSoundMetadata()
	})
}

// TestGoodCopyOfAPackIsRead puts a damaged pack back after the restore has ended without it.
func TestGoodCopyOfAPackIsRead(t *testing.T) {
	testenv.Slow(t)
	for _, x := range []struct {
		disks, packs int
		restart, get bool
	}{{1, 1, false, false}, {1, 1, true, false}, {1, 2, true, false}, {4, 1, false, false}, {4, 2, false, false},
		{1, 2, false, true}, {4, 2, false, true}} {
		t.Run(fmt.Sprintf("%+v", x), func(t *testing.T) {
			withBackup(t, false, nil, func(c *cluster, v *vault) {
				want := objects{}
				for i := range x.packs {
					want[fmt.Sprint(i)] = c.store(fmt.Sprint(i), 700<<10)
					c.awaitBackup(2 * time.Minute)
				}
				c.close()
				at, points := v.points()
				newest, _, err := backup.Newest(v.ctx(), at, points)
				v.must(err)
				pack := newest.Packs()[0]
				good, err := at.ReadAll(v.ctx(), pack.Name, int64(pack.Size))
				v.must(err)
				v.overwrite("store/"+pack.Name, v.files("packs/")["store/"+pack.Name])
				c = v.restoreTo(newSite(v.t, x.disks, 1<<30), at, points, false)
				c.awaitProblem(2*time.Minute, "put good copies")
				time.Sleep(2 * time.Minute)
				state, err := c.admin.BackupState(c.ctx(), &ompb.GetBackupState{})
				if err != nil {
					t.Fatalf("BackupState: got %v, want no error", err)
				}
				if state.Restoring {
					t.Fatalf("the state is %v, want the restore to have ended", state)
				}
				if x.get {
					c.readLost(want)
					time.Sleep(10 * time.Second)
				}
				v.must(at.Write(v.ctx(), pack.Name, good, time.Time{}))
				if x.restart {
					c.stop("s3g1", "om1", "dn1")
					c.startSite()
				}
				time.Sleep(5 * time.Minute)
				if x.get { // the failed repairs have made the pauses longer
					time.Sleep(10 * time.Minute)
				}
				v.set(func() { v.down = true })
				status, err := c.admin.Status(c.ctx())
				if err != nil {
					t.Fatalf("Status: got %v, want no error", err)
				}
				if strings.Contains(fmt.Sprint(status.Problems), "cannot be read") {
					t.Fatalf("the problems are %v, want none with %q", status.Problems, "cannot be read")
				}
				c.wantContents(c.contents(), want)
				c.wantSoundMetadata()
			})
		})
	}
}

// TestResumeWithADamagedPack checks that no point of a restored store counts as complete while it needs a pack in which
// the restore has found damage. The daily check reads too few packs to find it.
func TestResumeWithADamagedPack(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, func(cfg *backup.Config) { cfg.PackSize = 1 << 10 }, func(c *cluster, v *vault) {
		for i := range 100 {
			c.store(fmt.Sprint(i), 1<<10)
		}
		c.awaitBackup(2 * time.Minute)
		c.close()
		at, points := v.points()
		newest, _, err := backup.Newest(v.ctx(), at, points)
		v.must(err)
		pack := "store/" + newest.Packs()[50].Name
		v.overwrite(pack, v.files("packs/")[pack])
		c = v.restoreTo(newSite(v.t, 1, 1<<30), at, points, false)
		c.awaitProblem(2*time.Minute, "put good copies")
		c.stop("s3g1")
		c.backup.PackSize = 1 << 10 // otherwise all packs are tiny, and are sent again
		c.must(c.admin.ResumeAfterRestore(c.ctx()))
		c.stop("dn1")
		c.stop("om1") // it cannot know that nothing else is missing, until the datanode has reported
		c.start("om1")
		c.start("s3g1")
		time.Sleep(70 * time.Second) // a round is due
		c.start("dn1")
		c.awaitProblem(3*time.Minute, "could not be read")
		c.wantSoundMetadata()
		status, err := c.admin.Status(c.ctx())
		c.must(err)
		if complete := status.Jobs[0].Complete; !complete.IsZero() {
			t.Fatalf("the backup was complete at %v, want never", complete)
		}
		if _, now := v.points(); len(now) != len(points) {
			t.Fatalf("got %d points, want still %d", len(now), len(points))
		}
		c.awaitProblem(15*time.Minute, "has everything except 1 pieces")
		var lost []string
		c.must(c.admin.MissingObjects(c.ctx(), func(o client.MissingObject) error {
			lost = append(lost, o.Key)
			return nil
		}))
		c.remove(lost[0])
		c.awaitBackup(3 * time.Minute)
		if got := v.tryPoint(v.points()); len(got) != 99 {
			t.Errorf("the complete point has %d objects", len(got))
		}
	})
}

// readLost reads all objects, of which some must be unreadable.
func (c *cluster) readLost(all objects) {
	c.t.Helper()
	lost := false
	for key := range all {
		o, err := c.admin.GetObject(c.ctx(), client.KeyRef{BucketRef: bucket, Key: key}, "")
		c.must(err)
		r := c.admin.ReadObject(c.ctx(), o, 0, -1)
		_, err = io.Copy(io.Discard, r)
		lost = errors.Join(err, r.Close()) != nil || lost
	}
	if !lost {
		c.t.Fatal("all objects can be read, want at least one to be lost")
	}
}

// TestLossIsKnownAfterARestart asks what "ozone backup wait" asks, at once after each restart.
func TestLossIsKnownAfterARestart(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		for _, key := range []string{"a", "b"} {
			c.store(key, 700<<10)
			c.awaitBackup(2 * time.Minute)
		}
		c.close()
		at, points := v.points()
		newest, _, err := backup.Newest(v.ctx(), at, points)
		v.must(err)
		pack := "store/" + newest.Packs()[0].Name
		v.overwrite(pack, v.files("packs/")[pack])
		c = v.restoreTo(newSite(v.t, 1, 1<<30), at, points, false)
		for _, restarted := range [][]string{nil, {"om1"}, {"om1", "dn1"}} {
			c.stop(restarted...)
			c.start(restarted...)
			c.await("om knows what is missing", time.Minute, func() error {
				state, err := c.admin.BackupState(c.ctx(), &ompb.GetBackupState{})
				if err != nil || state.Restoring || state.Checking {
					return fmt.Errorf("%v, %v", state, err)
				}
				return nil
			})
			missing := 0
			c.must(c.admin.MissingObjects(c.ctx(), func(client.MissingObject) error { missing++; return nil }))
			if missing != 1 {
				t.Fatalf("after a restart of %v, %d objects are missing, want 1", restarted, missing)
			}
		}
		c.wantSoundMetadata()
	})
}

// TestRestoreWithADamagedPart checks that a loss is known even if it concerns no finished object.
func TestRestoreWithADamagedPart(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, func(*backup.Config) {}, func(c *cluster, v *vault) {
		ref := client.KeyRef{BucketRef: bucket, Key: "large"}
		var open client.UploadRef
		var part client.Part
		c.insist(func(ctx context.Context) error {
			upload, err := c.admin.CreateUpload(ctx, ref, client.UploadOptions{})
			if err == nil {
				open = client.UploadRef{KeyRef: ref, ID: upload.ID}
				part, err = c.admin.PutPart(ctx, open, 7, strings.NewReader("a part"), client.PutOptions{})
			}
			return err
		})
		c.awaitBackup(2 * time.Minute)
		c.close()
		at, points := v.points()
		newest, _, err := backup.Newest(v.ctx(), at, points)
		v.must(err)
		pack := "store/" + newest.Packs()[0].Name
		v.overwrite(pack, v.files("packs/")[pack])
		c = v.restoreTo(newSite(v.t, 1, 1<<30), at, points, false)
		time.Sleep(2 * time.Minute)
		var lost []string
		c.must(c.admin.MissingPastVersions(c.ctx(), func(o client.MissingObject) error {
			lost = append(lost, fmt.Sprint(o.Key, ", part ", o.Part))
			return nil
		}))
		if !slices.Equal(lost, []string{"large, part 7"}) {
			t.Errorf("lost: %q", lost)
		}
		c.stop("om1")
		c.start("om1")
		c.await("the upload is refused", time.Minute, func() error {
			_, err := c.admin.CompleteUpload(c.ctx(), open, []client.Part{part}, client.CompleteOptions{ExpectedSize: -1})
			if !errors.Is(err, ozerr.InvalidPart) {
				return fmt.Errorf("the completion returns %v", err)
			}
			return nil
		})
		c.must(c.admin.ResumeAfterRestore(c.ctx()))
		c.awaitProblem(3*time.Minute, "could not be read")
	})
}

// TestFullRepositoryIsPruned starts a gateway while nothing can be written to the backup.
func TestFullRepositoryIsPruned(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		for range 3 {
			c.store("a", 1<<20)
			c.awaitBackup(2 * time.Minute)
			c.stop("s3g1")
			c.start("s3g1")
		}
		c.awaitBackup(2 * time.Minute)
		c.stop("s3g1")
		time.Sleep(2 * time.Minute)
		v.set(func() { v.full = true })
		c.backup.Keep = time.Minute
		// While the newest point lacks a pack, the older ones stay.
		at, points := v.points()
		newest, _, err := backup.Newest(v.ctx(), at, points)
		v.must(err)
		pack := newest.Packs()[0]
		content, err := at.ReadAll(v.ctx(), pack.Name, int64(pack.Size))
		v.must(errors.Join(err, v.thief.RemoveObject(v.ctx(), "vault", "store/"+pack.Name, minio.RemoveObjectOptions{})))
		c.start("s3g1")
		time.Sleep(3 * time.Minute)
		if _, left := v.points(); len(left) != len(points) {
			t.Errorf("%d of %d points are left", len(left), len(points))
		}
		c.refused(c.tryStop("s3g1"), "the final restore point has failed")
		v.must(at.Write(v.ctx(), pack.Name, content, time.Time{}))
		c.start("s3g1")
		c.await("only the last version is left", 3*time.Minute, func() error {
			if packs := v.files("packs/"); len(packs) != 1 {
				return fmt.Errorf("%v", packs)
			}
			return nil
		})
	})
}

// TestDisksTakeTurns swaps the disk with the backup under a running store, also while that is idle.
func TestDisksTakeTurns(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, nil, func(c *cluster, _ *vault) {
		usb, away := c.root+"/usb", c.root+"/away"
		for _, dir := range []string{usb, away} {
			_, err := backend.Open(c.ctx(), c.backup.BackendOptions(dir), true)
			c.must(err)
		}
		c.kill("s3g1")
		c.backup.To = usb
		c.start("s3g1")
		for i := range 3 {
			c.store(fmt.Sprint(i), 100)
			c.awaitBackup(3 * time.Minute)
			c.must(errors.Join(os.Rename(usb, usb+".hand"), os.Rename(away, usb), os.Rename(usb+".hand", away)))
			swapped := time.Now()
			c.awaitBackup(3 * time.Minute)
			at, err := backend.Open(c.ctx(), c.backup.BackendOptions(usb), false)
			c.must(err)
			points, err := backup.Points(c.ctx(), at)
			c.must(err)
			verdict, err := backup.Verify(c.ctx(), at, points, func(int) {})
			c.must(err)
			if verdict.Broken != nil {
				t.Fatalf("swap %d: got the broken points %v, want none: %v", i, verdict.Broken, verdict.Damage)
			}
			if len(points) == 0 {
				t.Fatalf("swap %d: got no points, want a new one", i)
			}
			if newest := points[len(points)-1].Time; newest.Before(swapped) {
				t.Fatalf("swap %d: the newest point is from %v, want %v or later", i, newest, swapped)
			}
		}
	})
}

func TestBackupIntoItselfIsRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		v := newVault(t, false)
		v.stop("s3g1")
		v.backup = v.config()
		v.start("s3g1")
		v.awaitProblem(2*time.Minute, "is in this store itself")
	})
}
