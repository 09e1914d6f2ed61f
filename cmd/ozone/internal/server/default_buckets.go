package server

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	s3buckets "github.com/mini-ozone/mini-ozone/s3g/buckets"
)

const ownershipSetting = "mini.s3g.object.ownership.default"

// newBuckets returns the buckets to create at the start: those that the settings ask for, and one for each empty folder
// in the data directory dir. dir is "" for a store on several disks. The gateway would create the former too, but only
// after a folder with the same name had become a private bucket.
func newBuckets(c *conf.Config, env *environment, dir string) ([]s3buckets.Initial, error) {
	buckets, err := s3buckets.ParseInitial(c.String("mini.s3g.default.buckets"))
	if err != nil {
		return nil, cli.Usagef("%v", err)
	}
	if dir == "" {
		return buckets, nil
	}
	folders, withFiles, err := folderBuckets(dir)
	for _, folder := range withFiles {
		env.warnings = append(env.warnings,
			folder+` is no bucket, because it has files: upload them with "ozone mc mirror"`)
	}
	return append(buckets, folders...), err
}

// folderBuckets returns a bucket for each empty folder in the data directory. This supports compose files that create
// their buckets with "mkdir -p /data/bucket1".
//
// Folders that contain files do not become buckets. Their paths are returned in nonEmpty, for a warning. If dir can be
// listed only in part, the results for that part come along with the error.
func folderBuckets(dir string) (buckets []s3buckets.Initial, nonEmpty []string, _ error) {
	entries, listErr := os.ReadDir(dir)
	if errors.Is(listErr, fs.ErrNotExist) {
		return nil, nil, nil
	}
	ofMinIO := minioBuckets(dir)
	for _, entry := range entries {
		name := entry.Name()
		if !entry.IsDir() || !s3buckets.ValidName(name) || isDatanodeFolder(name) {
			continue
		}
		if ofMinIO[name] {
			continue
		}
		folder := filepath.Join(dir, name)
		contents, err := os.ReadDir(folder)
		if err != nil {
			continue // a folder that cannot be read belongs to something else
		}

		isEmpty := !slices.ContainsFunc(contents, isVisible) // hidden files do not count
		if isEmpty {
			buckets = append(buckets, s3buckets.Initial{Name: name})
		} else {
			nonEmpty = append(nonEmpty, folder)
		}
	}
	return buckets, nonEmpty, listErr
}

// isDatanodeFolder reports whether name has the form datanode-N. The store keeps its own files in such folders.
func isDatanodeFolder(name string) bool {
	number, hasPrefix := strings.CutPrefix(name, "datanode-")
	_, err := strconv.Atoi(number)
	return hasPrefix && err == nil
}

// isVisible is false for a file like .gitkeep, without which a repository cannot have an empty folder.
func isVisible(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") }

// folderInterval is how soon a new folder becomes a bucket.
const folderInterval = 250 * time.Millisecond

// watchFolders creates a bucket for each empty folder that appears in the data directory, until stop is called. The
// folders stay, because whoever made them may have other plans.
func watchFolders(ctx context.Context, c *client.Client, dir, ownership string) (stop func()) {
	done := map[s3buckets.Initial]bool{}
	return ticks.Start(folderInterval, func(time.Time) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		folders, _, _ := folderBuckets(dir) // the store reports a folder that cannot be read
		for _, b := range folders {
			if done[b] {
				continue
			}
			err := b.CreateIfMissing(ctx, c, ownership)
			done[b] = err == nil // after a failure, the next tick tries again
		}
	})
}

// createAll creates the buckets that the user has requested for the start of the server.
//
// One way to request a bucket is to make an empty folder in dataDir. Such a folder is removed once its bucket exists.
// dataDir is "" for a store on several disks, which does not offer that way.
func createAll(ctx context.Context, c *client.Client, dataDir, ownership string, buckets []s3buckets.Initial) error {
	for _, bucket := range buckets {
		if err := bucket.CreateIfMissing(ctx, c, ownership); err != nil {
			return err
		}
		if dataDir != "" && !minioBuckets(dataDir)[bucket.Name] {
			// There may be no folder, because buckets can also be requested with MINIO_DEFAULT_BUCKETS.
			_ = os.Remove(filepath.Join(dataDir, bucket.Name))
		}
	}
	return nil
}
