package store

import (
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

// monitored is a disk whose operations are monitored. IsolateHanging finds those that never
// end. An error of a write isolates the disk if the disk is its cause. An error of a read
// may be a single bad sector, so it only requests a check.
type monitored struct {
	vfs.FS
	d *disk
}

// deviceTime is the least duration of an operation that waited for the disk. Faster ones
// only used the page cache, and do not show that the disk works.
const deviceTime = time.Millisecond

// startOp registers a file operation as running until end is called. From these records the disk knows how busy it is,
// how long its oldest operation has been running, and when it last made progress.
func (d *disk) startOp() (end func()) {
	d.opsMu.Lock()
	defer d.opsMu.Unlock()
	d.opSeq++
	opID := d.opSeq
	start := time.Now()
	wasBusy := len(d.ops) > 0
	d.load.advance(start, wasBusy)
	d.ops[opID] = start
	return func() {
		d.opsMu.Lock()
		defer d.opsMu.Unlock()
		delete(d.ops, opID)
		now := time.Now()
		d.load.advance(now, true)         // the disk was busy until now, at least with this operation
		if now.Sub(start) >= deviceTime { // a quicker operation has only used the page cache
			d.lastProgress = now
		}
	}
}

// oldestOp returns how long the oldest operation has been running.
func (d *disk) oldestOp(now time.Time) (age time.Duration) {
	d.opsMu.Lock()
	defer d.opsMu.Unlock()
	for _, start := range d.ops {
		age = max(age, now.Sub(start))
	}
	return age
}

func (w monitored) file(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return WithZerosForBadSectors(monitoredFile{f, w.d}), nil
}

func (w monitored) Create(name string) (vfs.File, error) {
	defer w.d.startOp()()
	f, err := w.FS.Create(name)
	return w.file(f, w.d.noteWriteError(err))
}

func (w monitored) Open(name string) (vfs.File, error) {
	defer w.d.startOp()()
	f, err := w.FS.Open(name)
	return w.file(f, w.d.noteReadError(err))
}

func (w monitored) OpenWrite(name string) (vfs.File, error) {
	defer w.d.startOp()()
	f, err := w.FS.OpenWrite(name)
	return w.file(f, w.d.noteReadError(err))
}

func (w monitored) Rename(oldname, newname string) error {
	defer w.d.startOp()()
	return w.d.noteWriteError(w.FS.Rename(oldname, newname))
}

func (w monitored) Remove(name string) error {
	defer w.d.startOp()()
	return w.d.noteWriteError(w.FS.Remove(name))
}

func (w monitored) MkdirAll(dir string) error {
	defer w.d.startOp()()
	return w.d.noteWriteError(w.FS.MkdirAll(dir))
}

func (w monitored) List(dir string) ([]string, error) {
	defer w.d.startOp()()
	names, err := w.FS.List(dir)
	return names, w.d.noteReadError(err)
}

func (w monitored) SyncDir(dir string) error {
	defer w.d.startOp()()
	return w.d.noteWriteError(w.FS.SyncDir(dir))
}

func (w monitored) Usage(dir string) (vfs.Usage, error) {
	defer w.d.startOp()()
	u, err := w.FS.Usage(dir)
	return u, w.d.noteReadError(err)
}

type monitoredFile struct {
	vfs.File
	d *disk
}

func (f monitoredFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.d.startOp()()
	n, err := f.File.ReadAt(p, off)
	return n, f.d.noteReadError(err)
}

func (f monitoredFile) ReadUncached(p []byte, off int64) (int, error) {
	defer f.d.startOp()()
	return f.File.ReadUncached(p, off) // it follows a failed read, which has requested a check
}

// slowOp is the duration of a disk operation after which cached reads count as uncached.
const slowOp = 2 * time.Second

// ReadCached does not use a disk that may hang. The read itself does not wait for the disk. But the
// kernel also reads ahead, and readahead waits if too many requests are queued.
func (f monitoredFile) ReadCached(p []byte, off int64) (int, error) {
	return f.d.fromCache(func() (int, error) { return f.File.ReadCached(p, off) })
}

// SendCached avoids a disk that may hang, like ReadCached.
func (f monitoredFile) SendCached(socket int, off int64, n int) (int, error) {
	return f.d.fromCache(func() (int, error) { return f.File.SendCached(socket, off, n) })
}

// fromCache runs an operation on the page cache, unless the disk may hang.
func (d *disk) fromCache(op func() (int, error)) (int, error) {
	if d.oldestOp(time.Now()) > slowOp {
		return 0, vfs.ErrNotCached
	}
	defer d.startOp()()
	return op()
}

func (f monitoredFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.d.startOp()()
	n, err := f.File.WriteAt(p, off)
	return n, f.noteChangeError(err, off)
}

// noteChangeError handles the error of an operation that modifies a range of the file. boundaries are the offsets at
// which that range begins or ends.
//
// An I/O error normally takes the whole disk out of use. But if a single bad sector explains the error, the disk stays
// in use, and the result is sectors.ErrBad.
func (f monitoredFile) noteChangeError(err error, boundaries ...int64) error {
	if err == nil || !isDiskError(err) {
		return err
	}

	// To modify only a part of a sector, the kernel has to read the sector first, which fails if the sector is bad.
	for _, off := range boundaries {
		sectorStart := off - off%sectors.Size
		splitsSector := off != sectorStart
		if splitsSector && sectors.IsBad(f, sectorStart) {
			return fmt.Errorf("byte %d: %w", off, sectors.ErrBad)
		}
	}
	return f.d.noteWriteError(err)
}

func (f monitoredFile) Sync() error {
	defer f.d.noteFlush(time.Now())
	defer f.d.startOp()()
	return f.d.noteWriteError(f.File.Sync())
}

func (f monitoredFile) Writeback(off, n int64) error {
	defer f.d.startOp()()
	return f.File.Writeback(off, n) // a hint, whose errors the sync reports
}

func (f monitoredFile) WriteOut(off, n int64) error {
	defer f.d.noteFlush(time.Now())
	defer f.d.startOp()()
	return f.d.noteWriteError(f.File.WriteOut(off, n))
}

func (f monitoredFile) Truncate(size int64) error {
	defer f.d.startOp()()
	return f.noteChangeError(f.File.Truncate(size), size)
}

func (f monitoredFile) Size() (int64, error) {
	defer f.d.startOp()()
	n, err := f.File.Size()
	return n, f.d.noteReadError(err)
}

func (f monitoredFile) HasName(name string) (bool, error) {
	defer f.d.startOp()()
	has, err := f.File.HasName(name)
	return has, f.d.noteReadError(err)
}

func (f monitoredFile) PunchHole(off, n int64) error {
	defer f.d.startOp()()
	return f.noteChangeError(f.File.PunchHole(off, n), off, off+n)
}

func (f monitoredFile) Allocated() (int64, error) {
	defer f.d.startOp()()
	n, err := f.File.Allocated()
	return n, f.d.noteReadError(err)
}

func (f monitoredFile) Prefetch(off, n int64) error {
	defer f.d.startOp()()
	return f.File.Prefetch(off, n) // a hint
}

func (f monitoredFile) DropCache(off, n int64) error {
	defer f.d.startOp()()
	return f.File.DropCache(off, n) // a hint
}

func (f monitoredFile) Close() error {
	defer f.d.startOp()()
	return f.File.Close()
}
