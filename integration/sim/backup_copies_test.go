package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestBackupAfterARollback puts a store back to a snapshot of its machine. The backup has blocks that were written
// after the snapshot, and must not take new blocks for those. The store is a restored one, whose ids are unusual.
func TestBackupAfterARollback(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(original *cluster, v *vault) {
		want := objects{"first": original.store("first", 100)}
		original.awaitBackup(2 * time.Minute)
		original.close()
		at, points := v.points()
		c := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, false)
		c.awaitRestore(5 * time.Minute)
		c.must(c.admin.ResumeAfterRestore(c.ctx()))
		want["old"] = c.store("old", 100)
		c.stop("s3g1", "om1", "dn1")
		dir, disk := c.copyOf(c.dirs["om1"]), c.disks["dn1"]
		c.disks["dn1"] = disk.afterPowerLoss(1)
		restart := func() {
			c.admin = c.newClient("admin at "+time.Now().String(), c.oms...) // the last one has leases
			c.startSite()
		}
		restart()
		c.store("dropped", 100)
		c.awaitBackup(3 * time.Minute)
		c.stop("s3g1", "om1", "dn1")

		c.dirs["om1"], c.disks["dn1"] = dir, disk
		restart()
		want["new"] = c.store("new", 100)
		c.awaitBackup(3 * time.Minute)
		c.wantContents(v.tryPoint(v.points()), want)
	})
}

// TestMovedBackupIsLocked copies a backup to another prefix, where its files can be deleted, and continues it there.
func TestMovedBackupIsLocked(t *testing.T) {
	testenv.Long(t)
	t.Run("without locks", func(t *testing.T) { moveBackup(t, "") })
	t.Run("in governance mode", func(t *testing.T) { moveBackup(t, minio.Governance) })
}

func moveBackup(t *testing.T, mode minio.RetentionMode) {
	withBackup(t, true, func(cfg *backup.Config) { cfg.To += "-before" }, func(c *cluster, v *vault) {
		want := objects{"a": c.store("a", 2<<20)}
		c.awaitBackup(3 * time.Minute)
		c.stop("s3g1")
		for o := range v.thief.ListObjectsIter(v.ctx(), "vault", minio.ListObjectsOptions{Prefix: "store-before/", Recursive: true}) {
			content, err := v.thief.GetObject(v.ctx(), "vault", o.Key, minio.GetObjectOptions{})
			v.must(err)
			options := minio.PutObjectOptions{SendContentMd5: true, DisableContentSha256: true, Mode: mode}
			if mode != "" {
				options.RetainUntilDate = time.Now().Add(24 * time.Hour)
			}
			_, err = v.thief.PutObject(v.ctx(), "vault", strings.Replace(o.Key, "-before", "", 1), content, o.Size, options)
			v.must(errors.Join(err, content.Close()))
		}
		c.backup.To = vaultAddress
		c.start("s3g1")
		c.awaitBackup(3 * time.Minute)
		for o := range v.thief.ListObjectsIter(v.ctx(), "vault", minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
			_ = v.thief.RemoveObject(v.ctx(), "vault", o.Key, minio.RemoveObjectOptions{VersionID: o.VersionID, GovernanceBypass: true})
		}
		c.wantContents(v.tryPoint(v.points()), want)
	})
}

func TestEmptiedBucketGetsANewBackup(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		want := objects{"a": c.store("a", 2<<20)}
		c.awaitBackup(2 * time.Minute)
		time.Sleep(2 * time.Minute) // for the first check
		for name := range v.files("") {
			v.must(v.thief.RemoveObject(v.ctx(), "vault", name, minio.RemoveObjectOptions{}))
		}
		want["b"] = c.store("b", 100)
		c.awaitBackup(4 * time.Minute)
		c.wantContents(v.tryPoint(v.points()), want)
	})
}

// TestBackupRemembersHowLongItKeepsPoints: a command or a restored store without the setting must not prune by the
// default, which is a minute here.
func TestBackupRemembersHowLongItKeepsPoints(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		c.awaitBackup(2 * time.Minute)
		at, before := v.points()
		c.stop("s3g1")
		p := &process{network: c.net.Process("command")}
		defer p.parts.Close()
		leader, _ := c.connect(p, "command", c.oms, false)
		store := backup.Store{Client: c.admin, OMs: ombackup.AsSources(leader.OMs())}
		for range 3 {
			w, err := backup.NewWriter(c.ctx(), store, at, backup.Config{Keep: time.Minute, KeepIsDefault: true})
			c.must(err)
			c.must(w.Round(c.ctx(), false))
			_, err = w.Check(c.ctx())
			c.must(err)
			time.Sleep(2 * time.Minute)
		}
		if _, after := v.points(); after[0] != before[0] {
			t.Errorf("%s is gone", before[0].Name())
		}
	})
}

// onRequest is a link that calls a function before each request.
type onRequest struct {
	http.RoundTripper
	call *atomic.Pointer[func(*http.Request)]
}

func (o onRequest) RoundTrip(r *http.Request) (*http.Response, error) {
	if f := o.call.Load(); f != nil {
		(*f)(r)
	}
	return o.RoundTripper.RoundTrip(r)
}

// TestBucketIsPutBack removes the newest files from the bucket, as its return to a snapshot does.
func TestBucketIsPutBack(t *testing.T) {
	testenv.Long(t)
	for _, when := range []string{"between rounds", "during a round", "before the first point of a new start"} {
		t.Run(when, func(t *testing.T) {
			var call atomic.Pointer[func(*http.Request)]
			change := func(cfg *backup.Config) { cfg.Transport = onRequest{cfg.Transport, &call} }
			withBackup(t, false, change, func(c *cluster, v *vault) {
				c.awaitBackup(2 * time.Minute)
				time.Sleep(2 * time.Minute) // for the first check
				snapshot := v.files("")
				want := objects{"a": c.store("a", 2<<20)}
				c.awaitBackup(2 * time.Minute)
				putBack := func() {
					for name := range v.files("") {
						if snapshot[name] == 0 {
							v.must(v.thief.RemoveObject(v.ctx(), "vault", name, minio.RemoveObjectOptions{}))
						}
					}
				}
				if when == "between rounds" {
					putBack()
				} else {
					call.Store(new(func(r *http.Request) {
						if r.Method == http.MethodPut && call.Swap(nil) != nil {
							putBack()
						}
					}))
				}
				if strings.HasPrefix(when, "before") {
					c.stop("s3g1")
					c.start("s3g1")
				}
				want["b"] = c.store("b", 100)
				c.awaitBackup(4 * time.Minute)
				c.wantContents(v.tryPoint(v.points()), want)
			})
		})
	}
}

// TestPackIsLostBeforeItsPoint puts the bucket back to a snapshot from the middle of a round, just before the point.
func TestPackIsLostBeforeItsPoint(t *testing.T) {
	testenv.Long(t)
	var call atomic.Pointer[func(*http.Request)]
	change := func(cfg *backup.Config) { cfg.Transport, cfg.PackSize = onRequest{cfg.Transport, &call}, 300<<10 }
	withBackup(t, false, change, func(c *cluster, v *vault) {
		c.awaitBackup(2 * time.Minute)
		time.Sleep(2 * time.Minute) // for the first check
		var last atomic.Value
		call.Store(new(func(r *http.Request) {
			if key := strings.TrimPrefix(r.URL.Path, "/vault/"); strings.Contains(key, "/packs/") {
				last.Store(key)
			} else if r.Method == http.MethodPut && last.Load() != nil && call.Swap(nil) != nil {
				v.must(v.thief.RemoveObject(v.ctx(), "vault", last.Load().(string), minio.RemoveObjectOptions{}))
			}
		}))
		want := objects{"a": c.store("a", 200<<10), "b": c.store("b", 200<<10)}
		c.awaitBackup(4 * time.Minute)
		c.wantContents(v.tryPoint(v.points()), want)

		time.Sleep(2 * time.Minute)
		v.takeRequests()
		for _, key := range []string{"c", "d", "e"} {
			c.store(key, 200<<10)
		}
		c.awaitBackup(2 * time.Minute)
		requests := v.takeRequests()
		if requests[http.MethodPut] != 4 {
			t.Errorf("PUTs of a round with three packs: got %v, want 4", requests[http.MethodPut])
		}
		if requests[http.MethodGet] != 6 {
			t.Errorf("GETs of a round with three packs: got %v, want 6", requests[http.MethodGet])
		}
	})
}

// TestJunkAmongThePoints adds files that only have the names of points, and then damages true ones.
func TestJunkAmongThePoints(t *testing.T) {
	testenv.Long(t)
	withBackup(t, true, func(cfg *backup.Config) { cfg.Keep = time.Hour }, func(c *cluster, v *vault) {
		c.awaitBackup(2 * time.Minute)
		c.store("a", 100)
		c.awaitBackup(2 * time.Minute)
		_, own := v.points()
		const old, future = "19910101T000000.000000Z", "20991231T000000.000000Z"
		junk := []string{"points/0-" + old + "-first/000000-0-" + old, "points/0-" + future + "-first/000000-9999-" + future}
		for range 4 { // like those of a clone
			junk = append(junk, path.Dir(own[0].Name())+"/000001-9999-"+time.Now().UTC().Format("20060102T150405.000000Z"),
				fmt.Sprintf("points/0-%s-first/%06d-9999-%s", old, len(junk)/2, time.Now().UTC().Format("20060102T150405.000000Z")))
			time.Sleep(time.Second)
		}
		for _, name := range junk {
			_, err := v.thief.PutObject(v.ctx(), "vault", "store/"+name, strings.NewReader("junk"), 4, minio.PutObjectOptions{
				SendContentMd5: true, Mode: minio.Compliance, RetainUntilDate: time.Now().Add(time.Hour)})
			v.must(err)
		}
		for range 17 { // until after the next check
			time.Sleep(time.Minute)
			status, err := c.admin.Status(c.ctx())
			c.must(err)
			if status.Jobs[0].Failed > 0 {
				t.Fatalf("the job has %d failures, want none: %+v", status.Jobs[0].Failed, status.Jobs)
			}
			if strings.Contains(fmt.Sprint(status.Jobs), "1991-01-01") {
				t.Fatalf("the jobs are %+v, want no mention of 1991-01-01", status.Jobs)
			}
		}
		c.close()
		at, points := v.points()
		verdict, err := backup.Verify(v.ctx(), at, points, func(int) {})
		// Only four have the number of a true point. The others could be damaged, even those before the "first" chain.
		if err != nil {
			t.Fatal(err)
		}
		if len(verdict.Junk) != 4 {
			t.Fatalf("got the junk %v, want 4 points", verdict.Junk)
		}
		if want := len(junk) - 4; len(verdict.Broken) != want {
			t.Fatalf("got the broken points %v, want %d", verdict.Broken, want)
		}
		if want := len(points) - len(junk); len(verdict.Intact) != want {
			t.Fatalf("got the intact points %v, want %d", verdict.Intact, want)
		}
		for _, p := range verdict.Intact {
			v.set(func() { v.direct = damaging{v.transport(), p.Name()} })
			at, _ := v.points()
			if verdict, err := backup.Verify(v.ctx(), at, points, func(int) {}); err != nil {
				t.Errorf("Verify with damage in %s: got %v, want no error", p.Name(), err)
			} else if !slices.Contains(verdict.Broken, p) {
				t.Errorf("with damage in %s: got %+v, want that point among the broken ones", p.Name(), verdict)
			}
		}
	})
}

// damaging is a bucket that returns zeros for one file.
type damaging struct {
	http.RoundTripper
	name string
}

func (d damaging) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := d.RoundTripper.RoundTrip(r)
	if err == nil && strings.HasSuffix(r.URL.Path, d.name) {
		err, resp.Body = resp.Body.Close(), io.NopCloser(bytes.NewReader(make([]byte, resp.ContentLength)))
	}
	return resp, err
}

// unversioned is a store that names a version for each upload, but cannot list versions.
type unversioned struct{ http.RoundTripper }

func (u unversioned) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("versions") {
		return &http.Response{StatusCode: http.StatusNotImplemented, Request: r, Body: http.NoBody}, nil
	}
	resp, err := u.RoundTripper.RoundTrip(r)
	if err == nil && r.Method == http.MethodPut {
		resp.Header.Set("X-Amz-Version-Id", "unlisted")
	}
	return resp, err
}

func TestStoreThatListsNoVersions(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, func(cfg *backup.Config) { cfg.Transport = unversioned{cfg.Transport} }, func(c *cluster, v *vault) {
		for range 3 {
			c.store("a", 100)
			c.awaitBackup(3 * time.Minute)
		}
		if _, points := v.points(); slices.ContainsFunc(points[1:], backup.Point.IsBase) {
			t.Errorf("the backup has begun again: %v", points)
		}
	})
}

func TestCloneThatSharesTheBackupIsReported(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, func(cfg *backup.Config) { cfg.Keep = time.Hour }, func(c *cluster, v *vault) {
		c.kill("s3g1")
		c.stop("om1", "dn1")
		clone := newSite(c.t, 1, 1<<30)
		clone.backup, clone.dirs["om1"], clone.disks["dn1"] = c.backup, clone.copyOf(c.dirs["om1"]), c.disks["dn1"].afterPowerLoss(1)
		c.startSite()
		clone.startSite()
		for range 5 {
			clone.store("a", 100)
			time.Sleep(time.Minute)
		}
		c.awaitProblem(time.Minute, "a clone of this store")
		_, before := v.points()
		time.Sleep(20 * time.Minute)
		// Each overtakes twice before it knows of the other, then every ten minutes, and renews its base twice.
		if _, after := v.points(); len(after) > len(before)+2*(2+3+2) {
			t.Errorf("two idle clones have added %d points", len(after)-len(before))
		}
		clone.store("b", 100)
		clone.stop("s3g1")
		c.awaitBackup(35 * time.Minute)
		c.wantContents(v.tryPoint(v.points()), objects{})
	})
}

// stalling is a link on which the first response to a listing never comes.
type stalling struct {
	http.RoundTripper
	stalled atomic.Bool
}

func (s *stalling) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("versions") && !s.stalled.Swap(true) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return s.RoundTripper.RoundTrip(r)
}

func TestStalledListingIsRepeated(t *testing.T) {
	testenv.Long(t)
	change := func(cfg *backup.Config) { cfg.Transport = &stalling{RoundTripper: cfg.Transport} }
	withBackup(t, false, change, func(c *cluster, _ *vault) { c.awaitBackup(5 * time.Minute) })
}

// expired is a bucket whose files were uploaded with a header that is not a date.
type expired struct{ http.RoundTripper }

func (e expired) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := e.RoundTripper.RoundTrip(r)
	if err == nil {
		resp.Header.Set("Expires", "0")
	}
	return resp, err
}

func TestHeadersOfFilesAreIgnored(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		want := objects{"a": c.store("a", 100)}
		c.awaitBackup(2 * time.Minute)
		c.close()
		v.set(func() { v.direct = expired{v.direct} })
		c.wantContents(v.tryPoint(v.points()), want)
	})
}

// The store still runs with the old password, and must not take the new key files for damaged ones.
func TestPasswordIsChanged(t *testing.T) {
	testenv.Long(t)
	for _, locks := range []bool{false, true} {
		t.Run(fmt.Sprint("locks=", locks), func(t *testing.T) {
			withBackup(t, locks, func(cfg *backup.Config) { cfg.Keep = 8 * time.Minute }, func(c *cluster, v *vault) {
				c.store("a", 100)
				c.awaitBackup(2 * time.Minute)
				at, _ := v.points()
				remains, err := at.ChangePassword(v.ctx(), "a new password", time.Now().Add(time.Hour))
				if err != nil {
					v.t.Fatalf("ChangePassword: got %v, want no error", err)
				}
				if remains != locks {
					v.t.Fatalf("the old password remains: got %v, want %v", remains, locks)
				}
				if !locks {
					c.awaitProblem(5*time.Minute, "has been changed")
				}
				c.stop("s3g1")
				if _, err := backend.Open(v.ctx(), c.backup.BackendOptions(vaultAddress), false); (err == nil) != locks {
					t.Errorf("with the old password: %v", err)
				}
				c.backup.Password = "a new password"
				c.start("s3g1")
				c.awaitBackup(2 * time.Minute)
				at, err = backend.Open(v.ctx(), c.backup.BackendOptions(vaultAddress), false)
				v.must(err)
				points, err := backup.Points(v.ctx(), at)
				v.must(err)
				if verdict, err := backup.Verify(v.ctx(), at, points, func(int) {}); err != nil {
					t.Errorf("Verify: got %v, want no error", err)
				} else if verdict.Broken != nil {
					t.Errorf("the points %v are broken, want none: %v", verdict.Broken, verdict.Damage)
				}
			})
		})
	}
}
