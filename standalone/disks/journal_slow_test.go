package disks

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/outlier"
)

type localMembers struct{}

func (localMembers) IsRemote(string) bool               { return false }
func (localMembers) Test(context.Context, string) error { return nil }

func TestJournalLeavesASlowDiskOnlyForASpare(t *testing.T) {
	for disks, stays := range map[int]bool{3: true, 4: false} {
		synctest.Test(t, func(t *testing.T) {
			s, watch := emptyShelf(t, disks), outlier.New(localMembers{})
			defer watch.Close()
			s.starts()
			nodes := map[string][]string{}
			for _, d := range s.set.InUse() {
				nodes[d.ID()] = []string{d.Path}
			}
			s.must(s.set.SetNodes(t.Context(), "cluster", nodes))
			s.set.ShareOutlierWatch(watch)
			s.set.opts.timeouts.staysAwake = time.Hour
			slow := s.copies()[0]
			for range 10 {
				time.AfterFunc(2*time.Second, s.hang(slow))
				s.append(1, 10)
			}
			if !slices.Equal(watch.Slow(), []string{s.path(slow)}) {
				t.Errorf("disk %d is slow, but the verdict is %v", slow, watch.Slow())
			}
			labelPath := filepath.Join(s.path(slow), labelFile)
			oldLabel, err := os.ReadFile(labelPath)
			s.must(err)
			began := time.Now()
			time.AfterFunc(5*time.Second, s.hang(slow))
			s.must(s.set.addCopies(t.Context(), ""))
			if took := time.Since(began); took > 0 {
				t.Errorf("the journal has waited %v for the disk that it leaves", took)
			}
			if got := s.copies(); len(got) != 3 {
				t.Errorf("disk %v of %v is slow: the journal is on %v, want 3 disks", slow, disks, got)
			} else if slices.Contains(got, slow) != stays {
				t.Errorf("disk %v of %v is slow: the journal is on %v, want the slow disk among them: %t", slow, disks, got, stays)
			}
			s.append(1, 10)
			s.stop()
			s.must(os.WriteFile(labelPath, oldLabel, 0o600)) // as after a crash before the slow disk had its label
			if !stays {
				s.only(slow, slow%disks+1, (slow+1)%disks+1) // disks count from 1
			}
			s.starts()
		})
	}
}
