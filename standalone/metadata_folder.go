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

// usable returns the folder as a disk for om, or nil if the user has chosen no folder or it cannot be used now. Before
// the first use, it creates the folder and tests that it is writable.
func (f *metadataFolder) usable(ctx context.Context) *disks.Disk {
	if f.disk.Path == "" || f.disk.Trouble() != nil {
		return nil
	}
	if f.isReady {
		return f.disk
	}

	// If we created the folder before its disk is mounted, it would land on the file system underneath.
	if !f.isMounted(ctx) {
		return nil
	}
	create := func() error { return atomicfile.MkdirAll(f.disk.Path, 0o750) }
	if err := f.set.Do(ctx, f.disk, create); err != nil { // Do gives up on a disk that hangs
		return nil
	}
	if err := checkDisk(ctx, f.set, f.disk); err != nil {
		return nil
	}
	f.isReady = true
	return f.disk
}

func (f *metadataFolder) isMounted(ctx context.Context) bool {
	return f.set.Do(ctx, f.disk, func() error { return disks.CheckMounted(f.disk.Path, f.fstab) }) == nil
}
