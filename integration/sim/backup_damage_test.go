package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestDamageIsNoticedAndHealed damages or removes each kind of file.
func TestDamageIsNoticedAndHealed(t *testing.T) {
	testenv.Long(t)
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

// TestLostBlock checks that a block which the store has lost neither keeps other data out of the backup, nor fills the
// repository, and that no point without it counts as complete.
func TestLostBlock(t *testing.T) {
	testenv.Long(t)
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
	testenv.Long(t)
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
	testenv.Long(t)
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
	testenv.Long(t)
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
	testenv.Long(t)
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
	testenv.Long(t)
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
	testenv.Long(t)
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
