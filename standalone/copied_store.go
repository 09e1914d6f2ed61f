// A copy of a store has the replication targets of its original, and often its backup settings. So a test with the copy
// would change the replicas and the backup of the original. A store that starts at a new path counts as a copy,
// unless it can see that it has left its former path. A file keeps that finding until the operator deletes the file.

package standalone

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/problems"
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
	if original := findOriginal(dir, c.opts.Host.Fstab); original != "" {
		if err := atomicfile.ReplaceFile(note, []byte(filepath.Dir(original)+"\n"), atomicfile.Sync); err != nil {
			return err
		}
	}
	if _, err := os.Stat(note); err == nil {
		c.copyNotes.Store(note, true)
	}
	return nil
}

// findOriginal returns the former path of a datanode's directory, or "" if the datanode has certainly left that path.
func findOriginal(dir, fstab string) string {
	former := datanode.LastPathOf(dir)
	if former == "" || former == dir {
		return ""
	}
	answer := make(chan bool, 1)
	go func() { answer <- hasLeft(dir, former, fstab) }() // it may hang like any use of a disk
	select {
	case hasMoved := <-answer:
		if hasMoved {
			return ""
		}
	case <-time.After(originalWait):
	}
	return former
}

// hasLeft reports whether the former path is seen to have no second directory of the datanode in dir.
func hasLeft(dir, former, fstab string) bool {
	here, errHere := os.Stat(dir)
	there, errThere := os.Stat(former)
	if errHere == nil && errThere == nil && os.SameFile(here, there) {
		return true
	}
	own, _ := datanode.IDOf(dir) // the datanode reports an unreadable id when it starts
	other, err := datanode.IDOf(former)
	return err == nil && (other == "" || other != own) && disks.CheckMounted(former, fstab) == nil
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
	found := problems.Found{Kind: problems.StoreIsACopy, Items: notes}
	problem := found.Problem()
	c.opts.Log.Warn().Strs("files", notes).Msg(problem.Title + ". " + problem.Meaning + " " + problem.Action)
	hasBackup := cfg.Backup.To != ""
	cfg.Backup.To, cfg.WithoutReplication = "", true
	c.background(func(ctx context.Context) {
		for ; ctx.Err() == nil; ticks.Sleep(ctx, noticeInterval) { // errors are left to the next round
			if targets, _ := c.client.ListTargets(ctx, client.BucketRef{}); hasBackup || len(targets) > 0 {
				_ = c.client.ReportProblems(ctx, "copy in "+notes[0], []problems.Found{found})
			}
		}
	})
}
