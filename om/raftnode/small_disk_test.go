package raftnode

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestFilesFitSmallDisk(t *testing.T) {
	testenv.NeedRoot(t)
	cfg := oneConfig(t, t.TempDir())
	testenv.MountTmpfs(t, cfg.Dir, "400m")
	cfg.SegmentBytes, cfg.MemTableSize = DefaultConfig().SegmentBytes, 0
	n := openOne(t, cfg)
	defer closeNode(t, n)
	free, err := freeBytes(cfg.Dir)
	if used := 400<<20 - free; err != nil || used > 4<<20 {
		t.Errorf("an empty node takes %d bytes: %v", used, err)
	}
	if o := cfg.tableOptions(); !o.CompactEarly || o.MemTableSize > 8<<20 {
		t.Errorf("memtables of %d bytes, compacted early: %t", o.MemTableSize, o.CompactEarly)
	}
}
