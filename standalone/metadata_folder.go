package standalone

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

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
	if f.isReady {
		return f.disk
	}
	if !f.isMounted(ctx) { // the folder must not be created below the mount point
		return nil
	}
	create := func() error { return atomicfile.MkdirAll(f.disk.Path, 0o750) }
	if f.set.Do(ctx, f.disk, create) != nil || checkDisk(ctx, f.set, f.disk) != nil {
		return nil
	}
	f.isReady = true
	return f.disk
}

func (f *metadataFolder) isMounted(ctx context.Context) bool {
	return f.set.Do(ctx, f.disk, func() error { return disks.CheckMounted(f.disk.Path, f.fstab) }) == nil
}
