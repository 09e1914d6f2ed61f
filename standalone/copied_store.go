// A copy of a store has the replication targets of its original, and often its backup settings. So a test with the copy
// would change the replicas and the backup of the original. A copy is recognised at its first start, if the original is
// still at the path that the copy remembers. A file keeps that finding until the operator deletes the file.

package standalone

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// originalWait limits the look at the former path of a folder, whose disk may hang.
const originalWait = 30 * time.Second

// noteCopy finds out whether the directory of a datanode is a copy. Call it before the datanode records its new path.
func (c *Cluster) noteCopy(dir string) error {
	note := filepath.Join(filepath.Dir(dir), disks.CopyFile)
	if original := findOriginal(dir); original != "" {
		if err := atomicfile.ReplaceFile(note, []byte(filepath.Dir(original)+"\n"), atomicfile.Sync); err != nil {
			return err
		}
	}
	if _, err := os.Stat(note); err == nil {
		c.copyNotes.Store(note, true)
	}
	return nil
}

// findOriginal returns the former path of a datanode's directory if another directory of the same datanode is there.
func findOriginal(dir string) string {
	former := datanode.LastPathOf(dir)
	if former == "" || former == dir {
		return ""
	}
	found := make(chan bool, 1)
	go func() { found <- areTwins(dir, former) }() // it may hang like any use of a disk
	select {
	case isTwin := <-found:
		if isTwin {
			return former
		}
	case <-time.After(originalWait):
	}
	return ""
}

func areTwins(a, b string) bool {
	idOfA, _ := datanode.IDOf(a) // after an error, the id is ""
	idOfB, _ := datanode.IDOf(b)
	folderA, errA := os.Stat(a)
	folderB, errB := os.Stat(b)
	return idOfA != "" && idOfA == idOfB && errA == nil && errB == nil && !os.SameFile(folderA, folderB)
}

// isolateCopy turns off the backup and the replication if the store is a copy, and has the status say so.
func (c *Cluster) isolateCopy(cfg *s3g.Config) {
	var notes []string
	for note := range c.copyNotes.Range {
		notes = append(notes, note.(string))
	}
	if len(notes) == 0 {
		return
	}
	slices.Sort(notes)
	problem := client.Problem{
		Kind: "store-is-a-copy", Title: "This store is a copy", Items: notes,
		Meaning: "To spare its original, it makes no backups and replicates nothing.",
		Action:  "If this store replaces the original for good, delete these files, and restart the server.",
	}
	c.opts.Log.Warn().Strs("files", notes).Msg(problem.Title + ". " + problem.Meaning + " " + problem.Action)
	hasBackup := cfg.Backup.To != ""
	cfg.Backup.To, cfg.WithoutReplication = "", true
	c.background(func(ctx context.Context) {
		for ; ctx.Err() == nil; ticks.Sleep(ctx, noticeInterval) { // errors are left to the next round
			if targets, _ := c.client.ListTargets(ctx, client.BucketRef{}); hasBackup || len(targets) > 0 {
				_ = c.client.ReportProblems(ctx, "copy in "+notes[0], []client.Problem{problem})
			}
		}
	})
}
