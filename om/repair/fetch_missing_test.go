package repair

import (
	"errors"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestFailedSearchForMissingBlocksIsRepeated(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abc", 1)
	backup := &commonpb.Node{Id: ompb.BackupNode}
	scans := 0
	c.repl.loadContainers = func(func(*ompb.ContainerInfo, func() bool)) error {
		scans++
		if scans == 1 {
			return errors.New("the table cannot be read")
		}
		return nil
	}
	var sought TriedBlocks
	if err := c.repl.FetchMissing(backup, &sought); err == nil {
		t.Fatal("got no error, want that of the scan")
	}
	for range 2 {
		if err := c.repl.FetchMissing(backup, &sought); err != nil {
			t.Fatal(err)
		}
	}
	if scans != 2 {
		t.Errorf("got %d scans, want the failed one and one more", scans)
	}
}
