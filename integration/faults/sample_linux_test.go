package faults

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// sample returns the faults that CI tries, by layout. Each strikes in every run, and none makes the store wait for a
// minute.
func sample() map[string][]fault {
	return map[string][]fault{
		"one-disk": {
			{site{"churn", "om/table/N.sst", "truncate"}, 2, unix.ENOSPC, false},
			{site{"crash", "datanode-N/scrub", "read"}, 1, unix.EIO, true},
			{site{"fill", "datanode-N/containers/N.log", flip}, 4, 0, false},
		},
		"six-disks": {
			{site{"churn", "tables/table/N.sst", "truncate"}, 2, unix.ENOSPC, false},
		},
		"three-oms": {
			{site{"churn", "log/N-N.wal", "sync"}, 8, unix.EIO, false},
		},
	}
}

// TestSomeFaults is the part of TestEveryFault that CI runs.
func TestSomeFaults(t *testing.T) {
	testenv.Slow(t)
	for _, l := range layouts() {
		if l.name == "six-disks" { // the rebuild of a disk takes long, and TestSeveralDisks has one
			l.steps = l.steps[:len(l.steps)-1]
		}
		for _, f := range sample()[l.name] {
			t.Run(l.name+","+f.String(), func(t *testing.T) {
				t.Parallel()
				if !newTrial(t, l, f).run() {
					t.Error("the fault did not strike")
				}
			})
		}
	}
}
