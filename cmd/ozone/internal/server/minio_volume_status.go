// What the status says about the files of MinIO after their conversion.

package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/miniodisk"
)

const (
	recordFile   = "minio.json" // in the store's folder
	namedLeftOut = 5
)

// conversion records what MinIO's folder had when it was converted.
type conversion struct {
	miniodisk.Inventory
	Activity     int64  // when the folder was last found to have the fingerprint
	DiskBytes    uint64 // 0: not measured yet
	LeftOut      int
	FirstLeftOut []string
}

func readConversion(store string) (c conversion, _ error) {
	text, err := os.ReadFile(filepath.Join(store, recordFile))
	if err != nil {
		return c, err
	}
	err = json.Unmarshal(text, &c)
	return c, err
}

func (c *conversion) write(store string) error {
	text, _ := json.Marshal(c) // strings and numbers always encode
	return atomicfile.ReplaceFile(filepath.Join(store, recordFile), text, atomicfile.Sync)
}

func (c *conversion) leaveOut(count int, first string) {
	c.LeftOut += count
	if count > 0 && len(c.FirstLeftOut) < namedLeftOut {
		c.FirstLeftOut = append(c.FirstLeftOut, first)
	}
}

// isOutdated reports whether MinIO's data differ from those that were converted, or cannot be compared. It reads all
// metadata only if MinIO may have run.
func (c *conversion) isOutdated(ctx context.Context, folder miniodisk.Folder) bool {
	activity := folder.Activity()
	if activity == c.Activity {
		return false
	}
	now, err := folder.TakeInventory(ctx, func(string, miniodisk.Object) {})
	if err != nil || now.Fingerprint != c.Fingerprint {
		return true
	}
	c.Activity = activity
	return false
}

// folders returns the names of all that MinIO has made. As long as the last one exists, the others are known as its.
func (c *conversion) folders() []string {
	return append(slices.Clone(c.Buckets), miniodisk.SystemFolder)
}

// advice says whether and how to remove MinIO's files.
func (c *conversion) advice(dir string) string {
	text := fmt.Sprintf("MinIO's files in %s take %s. ", dir, humanize.IBytes(c.DiskBytes))
	if c.LeftOut == 0 {
		quoted := "'" + strings.ReplaceAll(dir, "'", `'\''`) + "'"
		command := "cd " + quoted + " && rm -rf " + strings.Join(c.folders(), " ")
		return text + "If you need no way back, remove them: " + command
	}
	text += "Keep them, because only they have: " + strings.Join(c.FirstLeftOut, ", ")
	if more := c.LeftOut - len(c.FirstLeftOut); more > 0 {
		text += fmt.Sprintf(", and %d more", more)
	}
	return text
}

// minioBuckets returns the folders in dir that belong to MinIO. They must be neither removed nor made into buckets.
func minioBuckets(dir string) []string {
	withSettings, err := os.ReadDir(filepath.Join(dir, miniodisk.SystemFolder, "buckets"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	record, _ := readConversion(filepath.Join(dir, convertedFolder)) // it adds the buckets that mkdir has made
	for _, entry := range withSettings {
		record.Buckets = append(record.Buckets, entry.Name())
	}
	return record.Buckets
}

// watchMinIOFiles keeps the status informed about the files of MinIO in dir, until they or their record are gone. A
// report that fails is repeated in the next round.
func watchMinIOFiles(ctx context.Context, c *client.Client, dir string) {
	const source = "files of MinIO"
	folder := miniodisk.Folder(dir)
	store := filepath.Join(dir, convertedFolder)
	record, err := readConversion(store)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	hasChanged := err != nil // in doubt, warn
	for {
		_, systemErr := os.Lstat(filepath.Join(dir, miniodisk.SystemFolder))
		_, recordErr := os.Lstat(filepath.Join(store, recordFile))
		if errors.Is(errors.Join(systemErr, recordErr), fs.ErrNotExist) {
			_ = c.ReportProblems(ctx, source, nil) // or om forgets the report within minutes
			return
		}

		isUnknown := folder.Activity() != record.Activity || record.DiskBytes == 0
		if isUnknown && !hasChanged {
			_ = c.ReportProblems(ctx, source, nil) // no advice while in doubt
			hasChanged = record.isOutdated(ctx, folder)
			record.DiskBytes = 0
			for _, name := range record.folders() {
				record.DiskBytes += dirsize.Until(ctx, filepath.Join(dir, name))
			}
			if ctx.Err() == nil && !hasChanged {
				_ = record.write(store) // only saves the next start this work
			}
		}
		if hasChanged {
			_ = c.ReportProblems(ctx, source, []problems.Found{{Kind: problems.MinIOHasWritten, Items: []string{dir}}})
		} else if folder.Activity() == record.Activity {
			_ = c.ReportNote(ctx, source, client.Note{Kind: "minio-files", Text: record.advice(dir)})
		}
		if !ticks.Sleep(ctx, time.Second) {
			return
		}
	}
}
