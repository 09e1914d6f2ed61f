// This file measures the free space of om's disk.

package om

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
	"github.com/mini-ozone/mini-ozone/internal/system/statfs"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	// spaceTick is the time between two checks of the free space.
	spaceTick = time.Second
	// minInodes is how many files om must be able to create. With fewer inodes, its disk counts as full.
	minInodes = 16
)

// space tracks the free space of the disk with om's state. If it is below the reserve, om refuses requests
// that make the state grow. The reserve is for the log, and for requests that make the state smaller. If
// another program takes the reserve, om lives on its ballast, and exits only when that is used up too.
type space struct {
	min         uint64      // the reserve of a large disk, see diskspace.Settings
	noSuccessor atomic.Bool // this om leads with a full disk, and no other om has space

	mu             sync.Mutex
	capacity, free uint64
	low            bool
	handed         time.Time // when leadership was last transferred because the disk was full
}

// recordSpace records the size and the free space of the disk. It reports whether the disk is low on space, and whether
// this has changed. Once low, the disk stays low until the free space clearly exceeds the reserve.
func (d *space) recordSpace(capacity, free uint64) (changed, low bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.capacity = capacity
	d.free = free
	neededFree := d.reserve()
	wasLow := d.low
	if wasLow {
		neededFree = d.levels().MetadataResumesAt()
	}
	d.low = free < neededFree
	return d.low != wasLow, d.low
}

// Reserve returns the free bytes below which om counts its disk as full. minDisk is Config.MinDisk.
func Reserve(minDisk, capacity uint64) uint64 {
	return levelsOf(minDisk, capacity).KeptFrom(diskspace.Metadata)
}

func levelsOf(minDisk, capacity uint64) diskspace.Disk {
	return diskspace.Disk{MetadataReserve: minDisk, Capacity: capacity}
}

func (d *space) levels() diskspace.Disk { return levelsOf(d.min, d.capacity) }

func (d *space) reserve() uint64 { return d.levels().KeptFrom(diskspace.Metadata) }

// allows reports whether the disk has not passed the level at which the work stops.
func (d *space) allows(work diskspace.Work) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.free >= d.levels().KeptFrom(work)
}

// isLow reports whether the disk was down to its reserve at the last measurement.
func (d *space) isLow() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.low
}

// lastMeasurement returns the disk's size and free space in bytes, and whether the disk is down to its reserve.
func (d *space) lastMeasurement() (capacity, free uint64, low bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.capacity, d.free, d.low
}

// freeBeyondReserve returns by how many bytes the free space would exceed the reserve if extraFree more bytes were
// free. isLowNow reports whether the disk is really low on space, regardless of extraFree.
func (d *space) freeBeyondReserve(extraFree uint64) (bytes uint64, isLowNow bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.capacity == 0 { // the disk has not been measured yet, so impose no limit
		return math.MaxUint64, false
	}
	free := d.free + extraFree
	return free - min(free, d.reserve()), d.low
}

// diskSpace returns the size and the free space of the disk with om's directory, in bytes. A disk that is running out
// of inodes counts as full.
func (s *Server) diskSpace() (capacity, free uint64, err error) {
	if s.cfg.DiskSpace != nil {
		return s.cfg.DiskSpace()
	}
	disk, err := statfs.Of(s.cfg.Dir)
	if err != nil {
		return 0, 0, err
	}
	capacity, free = s.cfg.DiskLimit.Apply(disk.Capacity, disk.Free)
	hasInodeLimit := disk.Inodes > 0
	if hasInodeLimit && disk.FreeInodes < minInodes {
		return capacity, 0, nil
	}
	return capacity, free, nil
}

// diskTrouble says in words what is wrong with the disk, "" if it has space.
func (s *Server) diskTrouble() string {
	_, free, low := s.space.lastMeasurement()
	switch {
	case !low:
		return ""
	case s.cfg.DiskLimit != nil:
		return humanize.IBytes(free) + " left of the disk (df, df -i) or of mini.disk.capacity"
	case free == 0:
		return "no space or no inodes left (df, df -i)"
	}
	return "only " + humanize.IBytes(free) + " left"
}

// watchSpace runs the periodic chores that concern disk space, on leaders and followers alike, until om closes.
func (s *Server) watchSpace() {
	defer s.history.LogEvictions(true /* is stopping */)
	for range ticks.Every(s.ctx, spaceTick) {
		s.history.LogEvictions(false)
		s.recordUsedSpace()
		s.handOverIfDiskFull()
		// Only the leader uses these samples. But when its disk fills up, a follower takes over and needs them at once.
		s.sampleUseByOtherPrograms()
		if err := s.spool.Tidy(); err != nil {
			s.log.Warn().Err(err).Msg("remove backups that are no longer read")
		}
	}
}

// measureSpace records the free space of the disk.
func (s *Server) measureSpace() {
	capacity, free, err := s.diskSpace()
	if err != nil {
		s.log.Warn().Err(err).Msg("space of the metadata disk")
		return
	}
	changed, low := s.space.recordSpace(capacity, free)
	switch {
	case changed && low:
		s.log.Error().Uint64("free", free).Msg("the metadata disk is full: nothing new is taken until there is space")
	case changed:
		s.log.Info().Uint64("free", free).Msg("the metadata disk has space again")
		// The ballast is a file that om deletes to gain space in an emergency. It is created again if it is gone.
		ballast.Keep(s.cfg.Dir)
	}
}
