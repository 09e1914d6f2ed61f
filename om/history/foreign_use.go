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

// foreignUseWindow is how long the space that another program has taken counts as free.
const foreignUseWindow = 15 * time.Minute

// DiskUse is the state of a disk, in bytes.
type DiskUse struct {
	Free uint64
	Own  uint64 // the files of the store
	// Metadata is the size of om's files if they are not in Own; 0: unknown. They may be on this disk.
	Metadata uint64
	// PresumedEarlierSpace is how much the store may have had before, if nothing is known about the disk.
	PresumedEarlierSpace uint64
}

// availableToStore returns how much of the disk other programs leave to the store. The store's own writes and deletions
// do not change that figure.
func (u DiskUse) availableToStore() uint64 { return u.Free + u.Own }

// ForeignUse finds out how much of each disk other programs have taken lately. The zero value is ready, and all methods
// are safe for concurrent use, except that Save must not run concurrently with itself.
type ForeignUse struct {
	mu    sync.Mutex
	disks map[string]*watchedDisk
	saved map[string]uint64 // as in the file: the baseline of each disk, see updateBaselines
}

// watchedDisk follows how much of one disk is available to the store.
type watchedDisk struct {
	last DiskUse
	// totalOverhead is how much the store has grown in all. Each written byte excuses the loss of another byte,
	// because indexes and the file system's own records grow with the data, and would look like another program.
	totalOverhead uint64
	peaks         []peak // within foreignUseWindow, the highest first
}

// peak is a value of availableToStore + totalOverhead that no later one has reached.
type peak struct {
	bytes uint64
	at    time.Time
}

// Note records a sample of a disk's usage. It returns how many bytes of the disk other programs have taken recently,
// which means within foreignUseWindow.
func (f *ForeignUse) Note(now time.Time, disk string, use DiskUse) (recentlyTaken uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.disks == nil {
		f.disks = map[string]*watchedDisk{}
	}

	if f.disks[disk] == nil {
		// The result is how far the space available to the store has fallen from its recent peak. The first sample of a
		// disk has no peak to compare with, yet another program may have filled the disk just before om started. So
		// begin with the figure that om's previous run has saved, or else with the caller's estimate.
		availableBefore, isKnown := f.saved[disk]
		if !isKnown {
			availableBefore = use.PresumedEarlierSpace
		}
		f.disks[disk] = &watchedDisk{last: use, peaks: []peak{{bytes: availableBefore, at: now}}}
	}

	f.disks[disk].note(now, use)
	return f.disks[disk].recentlyTaken()
}

// note records a new sample of the disk, and updates the recent peak of the space that is available to the store (the
// store's files plus the free space). A fall below that peak means that other programs have taken space.
func (d *watchedDisk) note(now time.Time, use DiskUse) {
	// The store also takes space that it does not report, for indexes and the like. Add that overhead back, so that
	// other programs are not blamed for it. The total may grow forever, since only differences between samples matter.
	d.totalOverhead += maxOverheadBetween(d.last, use)
	d.last = use
	d.updatePeaks(peak{bytes: use.availableToStore() + d.totalOverhead, at: now})
}

// updatePeaks adds a value to a sliding-window maximum. d.peaks holds the values that are the maximum of the window, or
// may become it when older values expire. The oldest and highest comes first.
func (d *watchedDisk) updatePeaks(current peak) {
	d.peaks = slices.DeleteFunc(d.peaks, func(old peak) bool {
		isSuperseded := old.bytes <= current.bytes
		return isSuperseded || current.at.Sub(old.at) > foreignUseWindow
	})
	// Keep at most one peak per minute, to save memory.
	if len(d.peaks) == 0 || current.at.Sub(d.peaks[len(d.peaks)-1].at) >= time.Minute {
		d.peaks = append(d.peaks, current)
	}
}

// maxOverheadBetween returns a generous estimate of the disk space that the store has used up between two samples
// without reporting it in DiskUse.Own, the size of its files.
func maxOverheadBetween(before, after DiskUse) uint64 {
	// Find how much the store has written. Own also grows when a datanode reports existing files late, so count growth
	// only as far as the free space has shrunk with it.
	growth := subOrZero(after.Own, before.Own)
	lostFreeSpace := subOrZero(before.Free, after.Free)
	written := min(growth, lostFreeSpace)

	// Indexes and the file system's records grow with the data. Assume one byte of them for each byte written.
	overhead := written

	// om's metadata may be on the same disk. A size of 0 means unknown.
	if before.Metadata > 0 {
		overhead += subOrZero(after.Metadata, before.Metadata)
	}
	return overhead
}

// recentlyTaken returns how many bytes other programs have recently taken. That is how far the space available to the
// store has fallen from its peak, apart from what the store's own overhead explains.
func (d *watchedDisk) recentlyTaken() uint64 {
	return d.peaks[0].bytes - d.last.availableToStore() - d.totalOverhead
}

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

// Save writes to a file how much of each disk is available to the store, if that has changed considerably. After a
// restart, om uses these figures as the baseline for noticing new files of other programs.
func (f *ForeignUse) Save(path string) error {
	// This call already marks the figures as saved, so a failed write is not repeated until they change again.
	baselines := f.updateBaselines()
	if baselines == nil {
		return nil
	}
	text, err := json.Marshal(baselines)
	if err != nil {
		return err
	}
	return atomicfile.ReplaceFile(path, text, atomicfile.Sync)
}

// updateBaselines brings f.saved up to date and returns it, or returns nil if nothing has changed considerably.
//
// A disk's baseline is the space that is normally available to the store. If a restarted om finds less than that, it
// concludes that another program has just taken the rest, and waits for a while instead of evicting history.
func (f *ForeignUse) updateBaselines() map[string]uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	baselines := map[string]uint64{}
	maps.Copy(baselines, f.saved) // some disks may not have reported yet

	for name, disk := range f.disks {
		// What another program has taken only recently may be a temporary file, so it does not lower the baseline yet.
		baseline := disk.last.availableToStore() + disk.recentlyTaken()
		difference := max(baseline, baselines[name]) - min(baseline, baselines[name])
		toleratedBytes := diskspace.Negligible(baseline)
		if difference > toleratedBytes {
			baselines[name] = baseline
		}
	}

	if maps.Equal(baselines, f.saved) {
		return nil
	}
	f.saved = baselines
	return baselines
}
