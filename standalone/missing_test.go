package standalone

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestDatanodesRestoredFromOlderCopies: the directories of datanodes are replaced by copies from
// before most objects were written, and all containers are open. Blocks that one datanode lacks
// are copied from the others. Objects whose blocks are missing everywhere are listed by name.
func TestDatanodesRestoredFromOlderCopies(t *testing.T) {
	testenv.Long(t)
	o := Options{DataDir: t.TempDir(), Datanodes: 3, Conf: set(t, map[string]string{
		"hdds.scm.replication.thread.interval": "200ms", "mini.om.replication.settle": "100ms",
	})}
	copies := t.TempDir()
	c := start(t, o)
	do(t, http.MethodPut, c.Endpoint()+"/bucket", nil)
	put := func(from, to int) {
		for i := from; i < to; i++ {
			do(t, http.MethodPut, fmt.Sprintf("%s/bucket/%02d", c.Endpoint(), i), []byte("data"))
		}
	}
	restart := func(change func()) {
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		change()
		c = start(t, o)
	}
	restore := func(i int) {
		dir := filepath.Join(c.DataDir(), datanodeName(i))
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		if err := os.CopyFS(dir, os.DirFS(fmt.Sprintf("%s/%d", copies, i))); err != nil {
			t.Fatal(err)
		}
	}
	put(0, 5)
	restart(func() {
		for i := 1; i <= 3; i++ {
			if err := os.CopyFS(fmt.Sprintf("%s/%d", copies, i), os.DirFS(filepath.Join(c.DataDir(), datanodeName(i)))); err != nil {
				t.Fatal(err)
			}
		}
	})
	put(5, 45)

	restart(func() { restore(1) })
	await(t, "each replica is whole again", func(ctx context.Context) (any, bool) {
		sums := replicaBlocks(ctx, t, c)
		return sums, len(sums) == 3 && !slices.ContainsFunc(sums, func(n uint64) bool { return n != 45 })
	})

	restart(func() { restore(1); restore(2); restore(3) })
	missing := func(want []string) {
		t.Helper()
		await(t, fmt.Sprintf("%d missing objects are listed", len(want)), func(ctx context.Context) (any, bool) {
			var got []string
			err := c.Client().MissingObjects(ctx, func(o client.MissingObject) error {
				if len(o.Nodes) > 0 {
					t.Errorf("%s waits for %v, which run", o.Key, o.Nodes)
				}
				got = append(got, o.Key)
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			slices.Sort(got)
			return got, slices.Equal(got, want)
		})
	}
	var lost []string
	for i := 5; i < 45; i++ {
		lost = append(lost, fmt.Sprintf("%02d", i))
	}
	missing(lost)
	for i := range 5 {
		do(t, http.MethodGet, fmt.Sprintf("%s/bucket/%02d", c.Endpoint(), i), nil)
	}
	do(t, http.MethodDelete, c.Endpoint()+"/bucket/05", nil)
	put(6, 7)
	missing(lost[2:])
	var named []string
	for _, f := range runCheck(t, c, client.CheckOptions{ReadData: true}).Findings {
		if f.Severity == ompb.Finding_ERROR {
			named = append(named, f.Objects...)
		}
	}
	all := fmt.Sprint(named)
	if !strings.Contains(all, "/bucket/44") {
		t.Errorf("objects that the check names = %q, want it to contain /bucket/44", all)
	}
	if strings.Contains(all, "/bucket/04") {
		t.Errorf("objects that the check names = %q, want it not to contain /bucket/04", all)
	}

	for _, key := range lost {
		do(t, http.MethodDelete, c.Endpoint()+"/bucket/"+key, nil)
	}
	restart(func() {}) // the new leader counts the missing objects at once
	await(t, "the status names the lost history", func(ctx context.Context) (any, bool) {
		status, err := c.Client().Status(ctx)
		return status.Problems, err == nil && slices.ContainsFunc(status.Problems, func(p client.Problem) bool {
			return p.Kind == "history-unreadable" && strings.Contains(fmt.Sprint(p.Items), "/bucket/07")
		})
	})
}

// replicaBlocks returns the blocks that each datanode has.
func replicaBlocks(ctx context.Context, t *testing.T, c *Cluster) []uint64 {
	t.Helper()
	byNode := map[string]uint64{}
	list, _, err := c.Client().ListContainers(ctx, 0, 100)
	if err != nil {
		t.Fatal(err)
	}
	for _, info := range list {
		if info, err = c.Client().GetContainer(ctx, info.Id); err != nil {
			t.Fatal(err)
		}
		for _, r := range info.Replicas {
			byNode[r.Node] += r.Blocks
		}
	}
	var out []uint64
	for _, n := range byNode {
		out = append(out, n)
	}
	return out
}

// await repeats f until ok is true. saw is printed after a timeout.
func await(t *testing.T, what string, f func(context.Context) (saw any, ok bool)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	testenv.EventuallyWithin(t, time.Minute, what, func() (any, bool) { return f(ctx) })
}
