package sim

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestResumeWaitsForTheOriginal(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(original *cluster, v *vault) {
		original.store("a", 100)
		original.awaitBackup(2 * time.Minute)
		at, points := v.points()
		c := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
		c.refused(backup.CheckOriginalStopped(c.ctx(), c.admin), "may still write")
		original.store("b", 100)
		original.awaitBackup(2 * time.Minute)
		original.close()
		c.refused(backup.CheckOriginalStopped(c.ctx(), c.admin), "has added restore points")

		at, points = v.points()
		c = v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
		time.Sleep(2 * time.Minute)
		c.must(backup.CheckOriginalStopped(c.ctx(), c.admin))
	})
}

// A rehearsal ends with a resume while the original runs.
func TestPointsAfterARehearsalCanBeRestored(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(original *cluster, v *vault) {
		time.Sleep(3 * time.Minute) // for the first check
		at, points := v.points()
		drill := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
		drill.must(drill.admin.ResumeAfterRestore(drill.ctx()))
		drill.awaitBackup(3 * time.Minute)
		drill.close()
		want := objects{"later": original.store("later", 100)}
		original.awaitProblem(2*time.Minute, "a copy of this one")

		at, points = v.points()
		_, _, err := backup.Choose(v.ctx(), at, points, backup.Wish{})
		ambiguous, ok := errors.AsType[*backup.AmbiguousError](err)
		if !ok {
			v.t.Fatalf("a point was guessed: %v", err)
		}
		point, _, err := backup.Choose(v.ctx(), at, points, backup.Wish{Name: ambiguous.Candidates[1].ShortName()})
		v.must(err)
		v.wantContents(v.tryPoint(at, points[:slices.Index(points, point.Point)+1]), want)
	})
}

// The original is idle during the resume, and makes a point before its copy does.
func TestLateWriteOfAnIdleOriginalIsNotHidden(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(original *cluster, v *vault) {
		time.Sleep(5 * time.Minute)
		at, points := v.points()
		restored := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
		// The last point looks old, but so does a new one if the clock of the original is behind.
		restored.refused(backup.CheckOriginalStopped(restored.ctx(), restored.admin), "may still write")
		time.Sleep(2 * time.Minute)
		restored.must(backup.CheckOriginalStopped(restored.ctx(), restored.admin))
		original.store("late", 100)
		original.awaitBackup(2 * time.Minute)
		original.close()
		_, points = v.points()
		late := points[len(points)-1].ShortName()
		restored.must(restored.admin.ResumeAfterRestore(restored.ctx()))
		restored.awaitBackup(3 * time.Minute)

		at, points = v.points()
		_, _, err := backup.Choose(v.ctx(), at, points, backup.Wish{})
		if ambiguous, ok := errors.AsType[*backup.AmbiguousError](err); !ok {
			v.t.Errorf("got %v, want an AmbiguousError that names point %s", err, late)
		} else if ambiguous.Candidates[1].ShortName() != late {
			v.t.Errorf("the second candidate: got %v, want %v", ambiguous.Candidates[1].ShortName(), late)
		}

		// The next restore has seen both lineages, and supersedes them.
		restored.close()
		at, points = v.points()
		third := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
		third.must(third.admin.ResumeAfterRestore(third.ctx()))
		third.store("third", 100)
		third.awaitBackup(3 * time.Minute)
		at, points = v.points()
		if point, _, err := backup.Choose(v.ctx(), at, points, backup.Wish{}); err != nil {
			v.t.Errorf("Choose: got %v, want no error", err)
		} else if point.Point != points[len(points)-1] {
			v.t.Errorf("point %v was chosen, want the newest, %v", point.Point, points[len(points)-1])
		}
	})
}

func TestCleanStopMakesALastPoint(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		c.awaitBackup(2 * time.Minute)
		want := objects{"last": c.store("last", 100)}
		c.stop("s3g1")
		at, points := v.points()
		moved := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
		moved.wantContents(moved.contents(), want)
		moved.must(backup.CheckOriginalStopped(moved.ctx(), moved.admin))

		c.start("s3g1")
		c.awaitBackup(2 * time.Minute)
		v.set(func() { v.rate = 1 })
		c.store("too slow", 100)
		began := time.Now()
		c.refused(c.tryStop("s3g1"), "the final restore point has failed")
		if time.Since(began) > 20*time.Second {
			t.Errorf("with a link that hangs, the stop took %v", time.Since(began))
		}
	})
}

// om still lists the dead gateway as the holder of the lease.
func TestStoppingGatewayDoesNotRelyOnADeadOne(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		c.awaitBackup(2 * time.Minute)
		c.start("s3g2")
		c.kill("s3g1")
		want := objects{"last": c.store("last", 100)}
		time.Sleep(5 * time.Second) // of the simulated clock; the lease ends during the stop
		c.stop("s3g2")
		at, points := v.points()
		moved := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
		moved.wantContents(moved.contents(), want)
	})
}

// The last gateway stops before it has taken over the backup from the first.
func TestLastGatewayMakesALastPoint(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		c.awaitBackup(2 * time.Minute)
		c.start("s3g2", "s3g3")
		c.stop("s3g3", "s3g1")
		want := objects{"last": c.store("last", 100)}
		c.stop("s3g2")
		at, points := v.points()
		moved := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
		moved.wantContents(moved.contents(), want)
		moved.stop("s3g1") // a trial owes no point
	})
}

// The store knows what an incomplete restore has not found, before anything has tried to read it.
func TestIncompleteRestoreListsItsMissingObjects(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(original *cluster, v *vault) {
		for _, key := range []string{"lost", "kept"} {
			original.store(key, 700<<10)
			original.awaitBackup(2 * time.Minute)
		}
		original.close()
		at, points := v.points()
		point, _, err := backup.Newest(v.ctx(), at, points)
		v.must(err)
		_, err = at.Remove(v.ctx(), point.Packs()[0].Name)
		v.must(err)
		c := newSite(v.t, 1, 1<<30)
		c.backup, c.dirs["om1"] = v.config(), c.newDir()
		_, err = restore.Restore(v.ctx(), at, point,
			restore.Options{OMDir: c.dirs["om1"], OMID: "om1", Incomplete: true, Progress: func(int) {}})
		v.must(err)
		c.startSite()
		c.await("only the lost object is missing", 30*time.Second, func() error {
			var keys []string
			err := c.admin.MissingObjects(c.ctx(), func(o client.MissingObject) error {
				keys = append(keys, o.Key)
				return nil
			})
			if err == nil && !slices.Equal(keys, []string{"lost"}) {
				err = fmt.Errorf("%q are missing", keys)
			}
			return err
		})
	})
}

// A store with one disk becomes a cluster. Objects are read while the gateway is still opening the backup.
func TestRestoreGrowsOntoACluster(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(small *cluster, v *vault) {
		want := objects{"old": small.store("old", 700<<10)}
		small.awaitBackup(2 * time.Minute)
		small.close()
		at, points := v.points()
		point, _, err := backup.Newest(v.ctx(), at, points)
		v.must(err)
		c := newSite(v.t, 3, 1<<30)
		c.backup, c.dirs["om1"] = v.config(), c.newDir()
		_, err = restore.Restore(v.ctx(), at, point, restore.Options{OMDir: c.dirs["om1"], OMID: "om1", Progress: func(int) {}})
		v.must(err)
		var call atomic.Pointer[func(*http.Request)]
		call.Store(new(func(*http.Request) { time.Sleep(2 * time.Second) }))
		c.backup.Transport = onRequest{v, &call}
		c.startSite()
		time.Sleep(3 * time.Second)
		if state, err := c.admin.BackupState(c.ctx(), &ompb.GetBackupState{}); err != nil {
			t.Errorf("the state while the backup is being opened: got %v, want no error", err)
		} else if state.Trouble != "" {
			t.Errorf("while the backup is being opened: got the trouble %q, want none", state.Trouble)
		}
		c.wantContents(c.contents(), want)

		c.must(c.admin.ResumeAfterRestore(c.ctx()))
		c.awaitRestore(5 * time.Minute)
		c.store("new", 100)
		containers, _, err := c.admin.ListContainers(c.ctx(), 0, 1000)
		c.must(err)
		for _, m := range containers {
			if m.Blocks > 0 && len(m.Nodes) != 3 {
				t.Errorf("after the restore: a container with blocks is on %d nodes, want 3: %+v", len(m.Nodes), m)
			}
			if m.Replication == client.One {
				t.Errorf("after the restore: a container has the replication %v, want more copies: %+v", m.Replication, m)
			}
		}
	})
}
