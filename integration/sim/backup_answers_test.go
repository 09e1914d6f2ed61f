package sim

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

func TestResumeNoticesASlowRound(t *testing.T) {
	testenv.Long(t)
	var call atomic.Pointer[func(*http.Request)]
	change := func(cfg *backup.Config) { cfg.Transport = onRequest{cfg.Transport, &call} }
	withBackup(t, false, change, func(original *cluster, v *vault) {
		original.awaitBackup(2 * time.Minute)
		call.Store(new(func(r *http.Request) {
			if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/packs/") {
				ticks.Sleep(r.Context(), time.Hour)
			}
		}))
		original.store("slow", 100)
		at, points := v.points()
		c := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
		for range 2 {
			time.Sleep(130 * time.Second)
			c.refused(backup.CheckOriginalStopped(c.ctx(), c.admin), "may still write")
		}
		if files := v.files("progress/"); len(files) > 2 {
			t.Errorf("old heartbeats remain: %v", files)
		}
		original.kill("s3g1")
		c.await("the original counts as stopped", 3*time.Minute, func() error {
			time.Sleep(10 * time.Second)
			return backup.CheckOriginalStopped(c.ctx(), c.admin)
		})
	})
}

func TestIdleStoreNoticesMissingBackupFiles(t *testing.T) {
	testenv.Long(t)
	for name, folder := range map[string]string{"everything": "", "a pack": "packs/", "the base": "points/"} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, false, nil, func(c *cluster, v *vault) {
				remove := func(files []string) {
					for _, name := range files {
						v.must(v.thief.RemoveObject(v.ctx(), "vault", name, minio.RemoveObjectOptions{}))
					}
				}
				c.awaitBackup(2 * time.Minute)
				want := objects{"a": c.store("a", 100)}
				time.Sleep(3 * time.Minute) // for the first check
				files := slices.Sorted(maps.Keys(v.files(folder)))
				if folder != "" {
					files = files[:1]
				}
				remove(files)
				c.awaitProblem(90*time.Second, "missing or damaged")
				c.awaitBackup(3 * time.Minute)
				c.wantContents(v.tryPoint(v.points()), want)

				remove(slices.Collect(maps.Keys(v.files(folder))))
				c.refused(c.tryStop("s3g1"), "missing or damaged")
			})
		})
	}
}
