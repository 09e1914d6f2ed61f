package raftnode

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestDirectoryIsReplaced(t *testing.T) {
	for _, c := range []struct {
		name, cluster string
		stop          bool
	}{{"by its copy", "ours", false}, {"just before a stop", "ours", true}, {"by another store", "other", true}} {
		t.Run(c.name, func(t *testing.T) {
			cfg := oneConfig(t, filepath.Join(testenv.FastTempDir(t), "om"))
			dir, ended := cfg.Dir, make(chan error, 1)
			cfg.end = func(error) { ended <- os.CopyFS(dir+".left", os.DirFS(dir)) }
			n := openOne(t, cfg)
			defer n.Close()
			mustPropose(t, n, initCluster("ours"))
			copyDir(t, dir, dir+".copy")
			mustPropose(t, n, createVolume("late"))
			if err := errors.Join(NoteIdentity(dir+".copy", Identity{Cluster: c.cluster}),
				os.Rename(dir, dir+".moved"), os.Rename(dir+".copy", dir)); err != nil {
				t.Fatal(err)
			}
			if c.stop {
				_ = n.Close() // the process would have ended in it
			}
			if err := <-ended; err != nil {
				t.Fatal(err)
			}
			if _, err := n.Propose(testContext(t), createVolume("never")); err == nil {
				t.Error("the node still acknowledges changes")
			}
			if err := ForgetIdentity(dir + ".left"); err != nil {
				t.Fatal(err)
			}
			next := openOne(t, oneConfig(t, dir+".left"))
			defer closeNode(t, next)
			if has := hasVolume(t, next, "late"); has != (c.cluster == "ours") {
				t.Errorf("the next start has the last change: %v", has)
			}
		})
	}
}
