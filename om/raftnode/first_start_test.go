package raftnode

import (
	"errors"
	"path/filepath"
	"testing"
)

func TestStartAfterAKillDuringTheBootstrap(t *testing.T) {
	c := oneConfig(t, t.TempDir())
	logs, err := openLogStore(filepath.Join(c.Dir, "log"), c.SegmentBytes, c.Fatal)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(logs.votes.SetUint64([]byte(currentTermKey), 1), logs.close()); err != nil {
		t.Fatal(err)
	}
	n := openOne(t, c)
	defer closeNode(t, n)
	mustPropose(t, n, createVolume("vol"))
}
