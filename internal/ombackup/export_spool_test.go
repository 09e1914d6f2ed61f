package ombackup

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A backup of index 7 was made a moment ago for another caller, and the metadata has since moved on to index 9.
func TestBackupIsSharedOnlyIfItSatisfiesTheCaller(t *testing.T) {
	const shared, fresh = 7, 9
	const age, hour = time.Second, int64(time.Hour)
	for name, c := range map[string]struct {
		withBlocks bool // the earlier backup
		request    *ompb.GetBackup
		wantIndex  uint64
	}{
		"it is recent":              {false, &ompb.GetBackup{MaxAgeNs: hour}, shared},
		"it is too old":             {false, &ompb.GetBackup{MaxAgeNs: int64(age / 2)}, fresh},
		"the caller allows no age":  {false, &ompb.GetBackup{}, fresh},
		"it has the needed index":   {false, &ompb.GetBackup{MaxAgeNs: hour, AtLeast: shared}, shared},
		"it lacks the needed index": {false, &ompb.GetBackup{MaxAgeNs: hour, AtLeast: shared + 1}, fresh},
		"the caller has an older":   {false, &ompb.GetBackup{MaxAgeNs: hour, Have: shared - 1}, shared},
		"the caller has it already": {false, &ompb.GetBackup{MaxAgeNs: hour, Have: shared}, fresh},
		"it lists blocks":           {true, &ompb.GetBackup{MaxAgeNs: hour}, fresh},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				index := uint64(shared)
				export := func(req *ompb.GetBackup, write func(Header, func(io.Writer) error) error) error {
					header := Header{Index: index, Time: time.Now(), WithBlocks: req.WithBlocks}
					return write(header, func(io.Writer) error { return nil })
				}
				spool := NewSpool(t.TempDir(), export, func() (uint64, error) { return 1 << 30, nil })
				if _, err := spool.Read(t.Context(), &ompb.GetBackup{WithBlocks: c.withBlocks}, index); err != nil {
					t.Fatal(err)
				}
				time.Sleep(age) // simulated
				index = fresh

				part, err := spool.Read(t.Context(), c.request, index)
				if err != nil {
					t.Fatal(err)
				}
				if part.Index != c.wantIndex {
					t.Errorf("got a backup of index %d, want %d", part.Index, c.wantIndex)
				}
			})
		})
	}
}
