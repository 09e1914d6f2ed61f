// A copy of a store has the replication targets of its original, and often its backup settings. So a test with the copy
// would change the replicas and the backup of the original. Package disks marks a copy with a file, which stays
// until the operator deletes it.

package standalone

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/backup/gateway"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// noteCopy remembers whether the folder with the directory of a datanode is marked as a copy.
func (c *Cluster) noteCopy(dir string) error {
	note := filepath.Join(filepath.Dir(dir), disks.CopyFile)
	_, err := os.Stat(note)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		c.copyNotes.Store(note, true)
	}
	return err
}

// isolateCopy turns off the backup and the replication if the store is a copy, and has the status say so. Otherwise a
// test with the copy would change the backup and the replicas of the original.
func (c *Cluster) isolateCopy(cfg *gateway.Config) {
	var markerFiles []string
	for note := range c.copyNotes.Range {
		markerFiles = append(markerFiles, note.(string))
	}
	if len(markerFiles) == 0 {
		return
	}
	slices.Sort(markerFiles)
	found := problems.Found{Kind: problems.StoreIsACopy, Items: markerFiles}
	problem := found.Problem()
	c.opts.Log.Warn().Strs("files", markerFiles).Msg(problem.Title + ". " + problem.Meaning + " " + problem.Action)
	hasBackup := cfg.Backup.To != ""
	cfg.Backup.To = ""
	cfg.WithoutReplication = true
	c.background(func(ctx context.Context) {
		for ctx.Err() == nil { // errors are left to the next round
			targets, _ := c.client.ListTargets(ctx, client.BucketRef{})
			if hasBackup || len(targets) > 0 { // otherwise the isolation has turned nothing off
				_ = c.client.ReportProblems(ctx, "copy in "+markerFiles[0], []problems.Found{found})
			}
			ticks.Sleep(ctx, noticeInterval)
		}
	})
}
