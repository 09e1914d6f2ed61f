// The shards of a Set: finding, opening and removing them.

package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// shardKey names a shard.
type shardKey struct {
	container, epoch uint64
	number           uint32
}

func keyOf(id *dnpb.ShardID) shardKey {
	return shardKey{id.GetContainer(), id.GetEpoch(), id.GetNumber()}
}

func (k shardKey) String() string {
	return fmt.Sprintf("shard %d of container %d (epoch %d)", k.number, k.container, k.epoch)
}

// matches reports whether h is the header of this shard.
func (k shardKey) matches(h shardfile.Header) bool {
	return k == shardKey{h.Container, h.Epoch, uint32(h.Number)}
}

const shardNameFormat = "%016x-%016x-%02d%s"

// path returns the path of the shard's file, whose suffix is ".shard", or ".new" while it is written.
func (k shardKey) path(d *disk, suffix string) string {
	return path.Join(d.encodedDir(), fmt.Sprintf(shardNameFormat, k.container, k.epoch, k.number, suffix))
}

func (d *disk) encodedDir() string { return path.Join(d.Dir, "encoded") }

// Shards returns the shards of a container, those of the latest epoch first. The caller must not change
// the list.
func (s *Set) Shards(container uint64) []*Shard {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.shards[container]
}

// AllShards returns all shards, ordered by container.
func (s *Set) AllShards() (all []*Shard) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, id := range slices.Sorted(maps.Keys(s.shards)) {
		all = append(all, s.shards[id]...)
	}
	return all
}

// Shard returns a shard, nil if it is not here.
func (s *Set) Shard(id *dnpb.ShardID) *Shard { return s.findShard(keyOf(id)) }

func (s *Set) findShard(id shardKey) *Shard {
	for _, sh := range s.Shards(id.container) {
		if sh.id == id {
			return sh
		}
	}
	return nil
}

// setShard makes sh, which may be nil, the shard with this id. s.mu is held.
func (s *Set) setShard(id shardKey, sh *Shard) {
	list := slices.DeleteFunc(slices.Clone(s.shards[id.container]), func(sh *Shard) bool { return sh.id == id })
	if sh != nil {
		list = append(list, sh)
		sh.disk.kept.Store(max(sh.disk.kept.Load(), sh.size))
		sh.markChanged()
	}
	slices.SortFunc(list, func(a, b *Shard) int { return cmp.Compare(b.id.epoch, a.id.epoch) })
	if s.shards[id.container] = list; len(list) == 0 {
		delete(s.shards, id.container)
	}
}

// largestShard returns the size of the largest shard on a disk. s.mu is held.
func (s *Set) largestShard(d *disk) (size uint64) {
	for _, list := range s.shards {
		for _, p := range list {
			if p.disk == d {
				size = max(size, p.size)
			}
		}
	}
	return size
}

// openShards opens the shards of a disk, and removes unfinished ones.
func (s *Set) openShards(d *disk) error {
	names, err := d.FS.List(d.encodedDir())
	if notExist(err) { // the first shard creates it
		return nil
	}
	if err == nil { // a process that was killed may have left names that are not durable
		err = d.FS.SyncDir(d.encodedDir())
	}
	if err != nil {
		return err
	}
	var g errgroup.Group
	g.SetLimit(8)
	for _, name := range names {
		var id shardKey
		var suffix string
		_, err := fmt.Sscanf(name, shardNameFormat, &id.container, &id.epoch, &id.number, &suffix)
		switch {
		case err != nil || path.Base(id.path(d, suffix)) != name: // not a file of a shard
		case suffix == ".new":
			g.Go(func() error { return d.FS.Remove(id.path(d, suffix)) })
		case suffix == ".shard":
			g.Go(func() error { return s.openShard(id, d) })
		}
	}
	return g.Wait()
}

// openShard opens a shard. One with an unreadable header or index is kept as damaged, because its bytes may be
// good. If the shard is on two disks, a rebuild could not remove the old file, so that is done now.
func (s *Set) openShard(id shardKey, d *disk) error {
	f, err := d.FS.Open(id.path(d, ".shard"))
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	h, index, err := shardfile.Load(f, uint64(size))
	if err != nil || !id.matches(h) {
		s.opt.Log.Error().Err(err).Stringer("shard", id).Str("dir", d.Dir).Msg("shard is unreadable")
		index = nil
	}
	sh, other := s.newShard(id, d, f, uint64(size), h, index), s.findShard(id)
	if other != nil && other.header.Written > sh.header.Written {
		sh, other = other, sh
	}
	s.mu.Lock()
	s.setShard(id, sh)
	s.mu.Unlock()
	if other != nil {
		other.retire(true)
	}
	return nil
}

// retire closes a shard that is no longer in the set, and with remove also removes its file. It does this in
// the background, because the disk may hang.
func (sh *Shard) retire(remove bool) {
	sh.disk.start(func() {
		err := sh.file.Close()
		if remove {
			err = errors.Join(err, sh.removeFile())
		}
		if err != nil {
			sh.s.opt.Log.Warn().Err(err).Stringer("shard", sh.id).Str("dir", sh.disk.Dir).
				Msg("removing a replaced shard")
		}
	})
}

func (sh *Shard) removeFile() error {
	if err := sh.disk.FS.Remove(sh.id.path(sh.disk, ".shard")); err != nil && !notExist(err) {
		return err
	}
	return sh.disk.FS.SyncDir(sh.disk.encodedDir())
}

// Remove removes the shard, unless it was replaced, and returns when that is durable.
func (sh *Shard) Remove(ctx context.Context) error {
	if err := sh.disk.responds(); err != nil {
		return err
	}
	s := sh.s
	return sh.disk.do(ctx, func() error {
		release, err := s.lockID(ctx, sh.id.container)
		if err != nil {
			return err
		}
		defer release()
		if s.findShard(sh.id) != sh {
			return ozerr.New(ozerr.Unavailable, "%v was replaced or removed meanwhile", sh.id)
		}
		if err := sh.removeFile(); err != nil {
			return shardError(err, "removing", sh.id)
		}
		s.mu.Lock()
		s.setShard(sh.id, nil)
		sh.disk.kept.Store(s.largestShard(sh.disk))
		s.removedAt = s.clock.Add(1)
		s.mu.Unlock()
		s.opt.OnChange()
		sh.retire(false)
		return nil
	})
}

// closeShards closes the shards of a disk, and removes unfinished ones.
func (s *Set) closeShards(d *disk) error {
	errs := []error{s.dropDrafts(func(w *draft) bool { return w.disk == d })}
	for _, sh := range s.AllShards() {
		if sh.disk != d {
			continue
		}
		s.mu.Lock()
		s.setShard(sh.id, nil)
		s.mu.Unlock()
		errs = append(errs, sh.file.Close())
	}
	return errors.Join(errs...)
}
