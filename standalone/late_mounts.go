package standalone

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// lateMount is how long a start waits for a file system that fstab lists.
const lateMount = 30 * time.Second

// awaitMount waits up to lateMount until one of the missing mount points is mounted, and reports whether one is.
func (c *Cluster) awaitMount(ctx context.Context, missing []string) bool {
	if len(missing) == 0 || ctx.Err() != nil {
		return false
	}
	c.opts.Log.Warn().Msgf("waiting up to %s for the mount of %s", lateMount, strings.Join(missing, " "))
	ctx, cancel := context.WithTimeout(ctx, lateMount)
	defer cancel()
	for range ticks.Every(ctx, time.Second) {
		stillMissing := disks.MissingMounts(missing, c.opts.Host.Fstab)
		if !slices.Equal(missing, stillMissing) {
			return true
		}
	}
	return false
}

// awaitMetadataFolder gives the disk of Options.TablesDir some time, before om begins on another disk.
func (c *Cluster) awaitMetadataFolder(ctx context.Context) {
	c.awaitMount(ctx, disks.MissingMounts([]string{c.opts.TablesDir}, c.opts.Host.Fstab))
}
