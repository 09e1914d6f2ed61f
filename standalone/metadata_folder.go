package standalone

import (
	"context"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// lateMount is how long om waits for the mount of Options.TablesDir before it starts on another disk.
const lateMount = 30 * time.Second

// metadataFolder is the folder that the user has chosen with Options.TablesDir. Its disk may be mounted after the
// start. Only one goroutine may use a metadataFolder.
type metadataFolder struct {
	set     *disks.Set
	fstab   string
	disk    *disks.Disk // its path is "" if the user has chosen no folder
	isReady bool        // the folder exists, and has passed checkDisk
}

func (c *Cluster) metadataFolder(set *disks.Set) *metadataFolder {
	return &metadataFolder{set: set, fstab: c.opts.Host.Fstab, disk: disks.Folder(c.opts.TablesDir)}
}

// usable returns the folder's disk, or nil if there is none or it cannot be used now.
func (f *metadataFolder) usable(ctx context.Context) *disks.Disk {
	if f.disk.Path == "" || f.disk.Trouble() != nil {
		return nil
	}
	if !f.isReady {
		create := func() error { return atomicfile.MkdirAll(f.disk.Path, 0o750) }
		if !f.isMounted(ctx) || f.set.Do(ctx, f.disk, create) != nil || checkDisk(ctx, f.set, f.disk) != nil {
			return nil
		}
		f.isReady = true
	}
	return f.disk
}

func (f *metadataFolder) isMounted(ctx context.Context) bool {
	return f.set.Do(ctx, f.disk, func() error { return disks.CheckMounted(f.disk.Path, f.fstab) }) == nil
}

// awaitMount waits up to lateMount while fstab lists a file system for the folder that is not mounted.
func (f *metadataFolder) awaitMount(ctx context.Context, log zerolog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, lateMount)
	defer cancel()
	if f.disk.Path == "" || f.isMounted(ctx) {
		return
	}
	log.Warn().Str("folder", f.disk.Path).Msgf("waiting up to %s for the mount of the folder for metadata", lateMount)
	for range ticks.Every(ctx, time.Second) {
		if f.isMounted(ctx) {
			return
		}
	}
}
