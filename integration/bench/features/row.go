package features

import (
	"fmt"
	"math"
	"regexp"
	"slices"

	"github.com/dustin/go-humanize"
)

// row is one feature. Both sides run its steps in order. One step measures, those before it prepare, and those after
// it check the work, unless the measured operation does so itself.
type row struct {
	name  string
	size  size
	peer  peer
	needs needs
	steps []step
}

type step func(t *trial) error

func newRow(name string, s size, p peer, steps ...step) row {
	return row{name: name, size: s, peer: p, steps: steps}
}

func (r row) with(n needs) row {
	r.needs |= n
	return r
}

func allRows() []row {
	return slices.Concat(objectRows(), partRows(), bucketRows(), commandRows(), historyRows(), otherStoreRows(),
		backupRows(), serverRows(), mountRows())
}

// selectRows returns the rows whose whole names match a pattern, or all rows if there is no pattern.
func selectRows(rows []row, patterns []string) ([]row, error) {
	if len(patterns) == 0 {
		return rows, nil
	}
	wanted := map[string]bool{}
	for _, pattern := range patterns {
		whole, err := regexp.Compile("^(?:" + pattern + ")$")
		if err != nil {
			return nil, err
		}
		found := false
		for _, r := range rows {
			if whole.MatchString(r.name) {
				wanted[r.name] = true
				found = true
			}
		}
		if !found {
			return nil, fmt.Errorf("no row matches %q; -list shows the rows", pattern)
		}
	}
	return slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !wanted[r.name] }), nil
}

// peer is what a row is compared with. Any other text than these constants names an operation of our own store.
type peer string

const (
	noPeer peer = ""
	minio  peer = "MinIO"
	realMC peer = "mc"     // against our store
	rclone peer = "rclone" // likewise
	restic peer = "restic" // on a folder with the same files
)

func (p peer) program() string {
	switch p {
	case minio:
		return "minio"
	case realMC, rclone, restic:
		return string(p)
	}
	return "ozone"
}

// The units that describe one object. With any other unit, a row has that many objects of 4 KiB.
const (
	kib = "KiB"
	mib = "MiB"
)

// size is the larger size of a row.
type size struct {
	n       int
	unit    string
	isFlat  bool // the work is the same at both sizes
	isLimit bool // S3 allows no more
}

func linear(n int, unit string) size { return size{n: n, unit: unit} }
func flat(n int, unit string) size   { return size{n: n, unit: unit, isFlat: true} }

func (s size) atMost() size {
	s.isLimit = true
	return s
}

// The indexes of the two sizes.
const (
	small = iota
	large
)

func (s size) scaled(scale float64) [2]int {
	if s.isLimit {
		scale = min(scale, 1)
	}
	n := max(1, int(math.Round(float64(s.n)*scale)))
	return [2]int{small: max(1, n/10), large: n}
}

// format is like "300 / 3,000 files".
func (s size) format(scale float64) string {
	n := s.scaled(scale)
	return fmt.Sprintf("%s / %s %s", humanize.Comma(int64(n[small])), humanize.Comma(int64(n[large])), s.unit)
}
