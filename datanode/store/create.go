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

// diskFor returns the disk for a new container, or why it cannot be created.
func (s *Set) diskFor(id LogID) (*disk, error) {
	s.mu.RLock()
	gone := s.gone[id] || s.gone[LogID{Container: id.Container}] // the replica's tombstone forbids shards too
	// A log that a repair is creating takes no writes of clients, so it counts as closed.
	isBeingCopied := s.building[id] != nil
	s.mu.RUnlock()
	if gone || isBeingCopied {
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

// createLog creates a container and returns when its log, which has the suffix in its name, is durable.
func (s *Set) createLog(d *disk, suffix string, h format.FileHeader) (*container, error) {
	h.Salt = rand.Uint64()
	// The file gets its name when the header is complete: a shorter log is always damage.
	name := fileName(d, logOf(h), suffix)
	err := vfs.WriteFile(d.FS, name, h.NewLog())
	if notExist(err) && d.checkMounted() == nil { // the disk is mounted, but another program has deleted the folder
		if err = vfs.MkdirSynced(d.FS, d.containersDir()); err == nil {
			err = vfs.WriteFile(d.FS, name, h.NewLog())
		}
	}
	if err != nil {
		return nil, ozerr.Wrap(diskCode(err), err, "creating a log for container %d", h.Container)
	}
	f, err := d.FS.OpenWrite(name)
	if err != nil {
		return nil, ozerr.Wrap(diskCode(err), err, "opening the new log of container %d", h.Container)
	}
	return s.newContainer(h, d, f), nil
}
