package sim

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestPruning runs for five times as long as points are kept. The oldest point must restore, and nothing may be left of
// an object that was deleted at the beginning, although its pack was mostly in use.
func TestPruning(t *testing.T) {
	testenv.Long(t)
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

// TestPurgeLeavesTheBackup purges a small object, whose pack would otherwise stay for twice the time of the points.
func TestPurgeLeavesTheBackup(t *testing.T) {
	testenv.Long(t)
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

// TestFullRepositoryIsPruned starts a gateway while nothing can be written to the backup.
func TestFullRepositoryIsPruned(t *testing.T) {
	testenv.Long(t)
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
