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
	if used := 400<<20 - free; err != nil {
		t.Error(err)
	} else if used > 4<<20 {
		t.Errorf("bytes that an empty node takes: got %v, want at most %v", used, 4<<20)
	}
	o := cfg.tableOptions()
	if !o.CompactEarly {
		t.Error("CompactEarly: got false, want true")
	}
	if o.MemTableSize > 8<<20 {
		t.Errorf("bytes of a memtable: got %v, want at most %v", o.MemTableSize, 8<<20)
	}
}
