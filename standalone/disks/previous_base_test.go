package disks

import (
	"strings"
	"testing"
)

// TestPreviousBaseIsKept: after three bases and a restart, the second one and the log after it still have all records.
func TestPreviousBaseIsKept(t *testing.T) {
	s := emptyShelf(t, 3)
	s.starts()
	for range 3 {
		s.append(3, fileBytes/2)
		s.must(s.writeBase(t.Context()))
	}
	s.starts()
	j := s.set.Journal(t.Context())
	for n, want := range s.records {
		got, err := j.BasePart(true, n)
		s.must(err)
		if n < 6 && string(got) != want {
			t.Errorf("part %v of the previous base has %d bytes that differ from the %d wanted", n, len(got), len(want))
		}
		if n >= 6 && got != nil {
			t.Errorf("part %v of the previous base has %d bytes, want no such part", n, len(got))
		}
	}
	for index, kept := range map[uint64]bool{3: false, 7: true, 8: true, 9: true} {
		records, err := j.Records(index)
		s.must(err)
		if (len(records) > 0) != kept {
			t.Errorf("entry %d is in %d records", index, len(records))
		}
	}
	for name := range s.set.journal.finishedSizes {
		if strings.HasPrefix(name, basePrefix(3)) {
			t.Errorf("%s is still there", name)
		}
	}
}
