package store

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// create creates the container. If another caller was faster, it returns the existing one.
func (s *Set) create(ctx context.Context, id LogID) (*container, error) {
	release, err := s.lockID(ctx, id.Container)
	if err != nil {
		return nil, err
	}
	if existing, err := s.find(id); !errors.Is(err, ozerr.ContainerNotFound) {
		release()
		return existing, err
	}
	d, err := s.diskFor(id)
	if err != nil {
		release()
		return nil, err
	}
	err = d.do(ctx, func() error {
		defer release() // here, because the creation may go on after ctx has ended
		return s.createOn(d, id)
	})
	if err != nil {
		return nil, err
	}
	return s.find(id)
}

// diskFor picks the disk for a replica or shard that a client's write is about to create. It returns ContainerClosed if
// clients may no longer create that replica or shard.
func (s *Set) diskFor(id LogID) (*disk, error) {
	wholeContainer := LogID{Container: id.Container} // the same id without a shard number

	s.mu.RLock()
	// A tombstone keeps a late write from bringing back what was removed or closed. The tombstone of a whole container
	// covers all its shards.
	hasTombstone := s.tombstones[id] || s.tombstones[wholeContainer]
	// A copy that a repair is building is closed to clients from the beginning.
	isBeingBuilt := s.building[id] != nil
	s.mu.RUnlock()

	if hasTombstone || isBeingBuilt {
		return nil, ozerr.New(ozerr.ContainerClosed, "%v is closed", id)
	}
	return s.pickDisk()
}

// createOn creates an empty log on the disk d, and adds its container to the Set. The caller has locked the id.
func (s *Set) createOn(d *disk, id LogID) error {
	c, err := s.createLog(d, ".log", id.header())
	if err != nil {
		return err
	}
	s.mu.Lock()
	closed := s.closed
	if !closed {
		s.byID[id] = c
	}
	s.mu.Unlock()
	if closed {
		return errors.Join(errStopping, c.file.Close())
	}
	s.opt.OnCreate(id)
	c.reportSoon()
	return nil
}

// createLog durably creates an empty log file on the disk d, and returns a container for it. suffix is the extension of
// the file: ".log", or ".new" for a log that a repair or a compaction is going to fill.
func (s *Set) createLog(d *disk, suffix string, header format.FileHeader) (*container, error) {
	header.Salt = rand.Uint64()
	name := fileName(d, logOf(header), suffix)

	// WriteFile is atomic, so a crash cannot leave a partial header. Recovery relies on this: it treats a log without a
	// complete header as damaged.
	err := vfs.WriteFile(d.FS, name, header.NewLog())
	if notExist(err) && d.checkMounted() == nil {
		// The disk is there, so another program must have deleted the directory. Recreate it and try again.
		if err = vfs.MkdirSynced(d.FS, d.containersDir()); err == nil {
			err = vfs.WriteFile(d.FS, name, header.NewLog())
		}
	}
	if err != nil {
		return nil, ozerr.Wrap(diskCode(err), err, "creating a log for container %d", header.Container)
	}

	file, err := d.FS.OpenWrite(name)
	if err != nil {
		return nil, ozerr.Wrap(diskCode(err), err, "opening the new log of container %d", header.Container)
	}
	return s.newContainer(header, d, file), nil
}
