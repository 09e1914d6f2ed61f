// Another program can fill a disk for a minute, with a temporary file for example. Evicting history would only feed
// that program, and could not be reversed. So eviction counts the space that others have taken lately as free, and
// drops only what it would have dropped without them.

package history

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// foreignPatience is how long the space that another program has taken counts as free.
const foreignPatience = 15 * time.Minute

// DiskUse is the state of a disk, in bytes.
type DiskUse struct {
	Free uint64
	Own  uint64 // the files of the store
	// Metadata is the size of om's files if they are not in Own; 0: unknown. They may be on this disk.
	Metadata uint64
	// Presumed is how much the store may have had before, if nothing is known about the disk. See share.
	Presumed uint64
}

// share returns how much of the disk the store can have. Its own writes and deletions do not change that figure.
func (u DiskUse) share() uint64 { return u.Free + u.Own }

// ForeignUse finds out how much of each disk other programs have taken lately. The zero value is ready, and all methods
// are safe for concurrent use, except that Save must not run concurrently with itself.
type ForeignUse struct {
	mu    sync.Mutex
	disks map[string]*watchedDisk
	saved map[string]uint64 // as in the file: the share of each disk, with what was taken lately
}

// watchedDisk follows the share of one disk.
type watchedDisk struct {
	last DiskUse
	// written is how much the store has grown in all. Each written byte excuses the loss of another byte, because
	// indexes and the file system's own records grow with the data, and would look like another program.
	written uint64
	peaks   []peak // within foreignPatience, the highest first
}

// peak is a value of share + written that no later one has reached.
type peak struct {
	bytes uint64
	at    time.Time
}

// Note records the state of a disk, and returns how many bytes others have taken there within foreignPatience.
func (f *ForeignUse) Note(now time.Time, disk string, use DiskUse) (taken uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.disks == nil {
		f.disks = map[string]*watchedDisk{}
	}
	// Another program may have filled the disk just before this om started. So the first report is compared with the
	// space that the store could use in the last run, or else with an estimate.
	if f.disks[disk] == nil {
		before, isKnown := f.saved[disk]
		if !isKnown {
			before = use.Presumed
		}
		f.disks[disk] = &watchedDisk{last: use, peaks: []peak{{before, now}}}
	}
	f.disks[disk].note(now, use)
	return f.disks[disk].taken()
}

// note records a new state of the disk. The store's share of the disk is its own files plus the free space. If the
// share falls below its recent peak, d.peaks[0], other programs have taken the difference.
func (d *watchedDisk) note(now time.Time, use DiskUse) {
	// The store's own writes lower the share too, because indexes and the file system's records grow with the data.
	// d.written makes up for that. Growth counts only as far as the free space has fallen, because a datanode may
	// report old files late.
	if use.Own > d.last.Own && use.Free < d.last.Free {
		d.written += min(use.Own-d.last.Own, d.last.Free-use.Free)
	}
	if d.last.Metadata > 0 && use.Metadata > d.last.Metadata {
		d.written += use.Metadata - d.last.Metadata
	}
	d.last = use
	present := peak{use.share() + d.written, now}
	// This is a sliding maximum: a peak that the present value reaches can never be the highest again.
	d.peaks = slices.DeleteFunc(d.peaks, func(p peak) bool {
		return p.bytes <= present.bytes || now.Sub(p.at) > foreignPatience
	})
	if len(d.peaks) == 0 || now.Sub(d.peaks[len(d.peaks)-1].at) >= time.Minute { // more peaks would only take memory
		d.peaks = append(d.peaks, present)
	}
}

func (d *watchedDisk) taken() uint64 { return d.peaks[0].bytes - d.last.share() - d.written }

// Load reads the file that Save has written, if it exists.
func (f *ForeignUse) Load(path string) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return json.Unmarshal(text, &f.saved)
}

// Save writes to a file how much of each disk the store can use. With that file, the next start can tell what other
// programs have taken lately from what they have had for long. Save writes only after a considerable change, and does
// not try again after a failure.
func (f *ForeignUse) Save(path string) error {
	shares := f.changedShares()
	if shares == nil {
		return nil
	}
	text, err := json.Marshal(shares)
	if err != nil {
		return err
	}
	return atomicfile.ReplaceFile(path, text, atomicfile.Sync)
}

// changedShares returns how many bytes of each disk the store can use, and remembers the result as saved. It returns
// nil if all values are close to the saved ones.
func (f *ForeignUse) changedShares() map[string]uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	shares := map[string]uint64{}
	maps.Copy(shares, f.saved) // some disks may not have reported yet
	for name, d := range f.disks {
		// What other programs have taken only lately still counts as usable.
		share := d.last.share() + d.taken()
		difference := max(share, shares[name]) - min(share, shares[name])
		if difference > diskspace.Negligible(share) {
			shares[name] = share
		}
	}
	if maps.Equal(shares, f.saved) {
		return nil
	}
	f.saved = shares
	return shares
}
