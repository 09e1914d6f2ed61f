package disks

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

var pauseKeys = flag.Int64("pause.keys", 0, "objects in the store of TestPauses, which is skipped without any")

// TestPauses measures how long a client waits at most when one of four disks hangs or dies, with default settings. It
// is a benchmark: it fails only if the store does not go on.
func TestPauses(t *testing.T) {
	testenv.Long(t)
	if *pauseKeys == 0 {
		t.Skip("a benchmark; needs -pause.keys")
	}
	if harness.InOwnMounts(t) {
		return
	}
	dir := t.TempDir()
	var disks []*harness.PowerDisk
	for i := range 4 {
		d, err := harness.NewPowerDisk(t.Context(), fmt.Sprintf("%s/disk%d", dir, i+1),
			fmt.Sprintf("%s/image%d", dir, i+1), 4<<30)
		check(t, err)
		t.Cleanup(func() { check(t, d.Close()) })
		disks = append(disks, d)
	}
	store := harness.StartServer(t, dir+"/disk{1...4}/store")
	s3raw.New(store.Endpoint).MustPut(t, "/bucket", nil)
	load := meter.NewLoad(store.Endpoint+"/bucket/", 64)
	_, err := load.Rate(t.Context(), time.Hour, func(ctx context.Context, n int64) error {
		if n > *pauseKeys {
			return os.ErrExist
		}
		return load.Put(ctx, fmt.Sprint(n), nil)
	})
	if err != os.ErrExist {
		t.Fatal(err)
	}
	for _, fault := range []string{"hangs", "dies"} {
		for _, tables := range []bool{false, true} {
			i := slices.IndexFunc(disks, func(d *harness.PowerDisk) bool {
				found, _ := filepath.Glob(d.Dir() + "/store/tables-*")
				journal, _ := filepath.Glob(d.Dir() + "/store/journal/*")
				return slices.ContainsFunc(found, harness.InUse) == tables && (tables || len(journal) > 0)
			})
			var pause time.Duration
			if fault == "dies" {
				pause = longestPause(t, load, func() { check(t, disks[i].Cut()) })
				disks = append(disks[:i:i], disks[i+1:]...)
			} else {
				var thaw func()
				pause = longestPause(t, load, func() { thaw = freeze(t, disks[i].Dir()) })
				thaw()
				waitWhole(t, store.OMAddress)
			}
			t.Logf("a disk %s, with the tables: %v: %.1f s", fault, tables, pause.Seconds())
		}
	}
	store.Kill()
}

// longestPause writes and reads one object after the other for 40 s after a fault, and repeats requests that fail. It
// returns the longest time for one object.
func longestPause(t *testing.T, load *meter.Load, fault func()) (longest time.Duration) {
	body := make([]byte, 100<<10)
	object := func() {
		began := time.Now()
		for load.Put(t.Context(), "last", body) != nil || load.Get(t.Context(), "last", int64(len(body))) != nil {
			if took := time.Since(began); took > 5*time.Minute {
				t.Fatalf("the store still fails after %v, want it to go on within 5 minutes", took)
			}
			time.Sleep(50 * time.Millisecond)
		}
		longest = max(longest, time.Since(began))
	}
	object()
	fault()
	longest = 0
	for end := time.Now().Add(40 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		object()
	}
	return longest
}
