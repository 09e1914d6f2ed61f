package disks

import (
	"testing"
	"testing/synctest"
	"time"
)

// One of three disks needs two minutes for a record of the journal.
func TestOnlyASilentDiskLosesItsCopy(t *testing.T) {
	for name, c := range map[string]struct {
		works, wait time.Duration
		want        error
	}{
		"hanging":            {0, 10 * time.Second, errNoAnswer},
		"slow":               {time.Hour, 2 * time.Minute, nil},
		"slow, then hanging": {time.Minute, 70 * time.Second, errNoAnswer},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			disks := []*Disk{{lastAnswer: began}, {lastAnswer: began}, {lastAnswer: began}}
			for at := time.Second; at <= c.works; at += time.Second {
				defer time.AfterFunc(at, disks[0].Watch.NoteFlush).Stop()
			}
			last := each(t.Context(), defaultTimeouts(), true, disks, func(d *Disk) (bool, error) {
				if d == disks[0] {
					time.Sleep(2 * time.Minute)
				}
				return true, nil
			})[2]
			if took := time.Since(began); last.err != c.want {
				t.Errorf("%s: error = %v, want %v", name, last.err, c.want)
			} else if took != c.wait {
				t.Errorf("%s: wait = %v, want %v", name, took, c.wait)
			}
			<-disks[0].enqueue(func() {})
		})
	}
}
