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

// detectCopiedFolder checks whether a datanode lives in a data folder that was copied from another store, for example
// for a test. Package disks puts a marker file into such a folder. The file's path is remembered for
// isolateIfStoreIsCopy.
func (c *Cluster) detectCopiedFolder(datanodeDir string) error {
	dataFolder := filepath.Dir(datanodeDir)
	markerFile := filepath.Join(dataFolder, disks.CopyFile)
	_, err := os.Stat(markerFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	c.copyMarkerFiles.Store(markerFile, true)
	return nil
}

// isolateIfStoreIsCopy turns off backup and replication in cfg if any data folder is marked as copied from another
// store. A copy inherits the destinations of the original, so a test with the copy would change the original's backup
// and replicas. The operator is told in the log and in the status.
func (c *Cluster) isolateIfStoreIsCopy(cfg *gateway.Config) {
	var markerFiles []string
	for path := range c.copyMarkerFiles.Range {
		markerFiles = append(markerFiles, path.(string))
	}
	if len(markerFiles) == 0 {
		return
	}
	slices.Sort(markerFiles)

	hadBackup := cfg.Backup.To != ""
	cfg.Backup.To = ""
	cfg.WithoutReplication = true

	finding := problems.Found{Kind: problems.StoreIsACopy, Items: markerFiles}
	problem := finding.Problem()
	c.opts.Log.Warn().Strs("files", markerFiles).Msg(problem.Title + ". " + problem.Meaning + " " + problem.Action)

	// om forgets a report after 15 minutes, so the report has to be renewed.
	c.background(func(ctx context.Context) {
		var allBuckets client.BucketRef
		for ctx.Err() == nil { // errors are ignored, because the next iteration tries again
			targets, _ := c.client.ListTargets(ctx, allBuckets)
			if hadBackup || len(targets) > 0 { // otherwise nothing was turned off, and there is no problem
				_ = c.client.ReportProblems(ctx, "copy in "+markerFiles[0], []problems.Found{finding})
			}
			ticks.Sleep(ctx, noticeInterval)
		}
	})
}
