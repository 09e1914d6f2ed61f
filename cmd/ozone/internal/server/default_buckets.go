package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	s3buckets "github.com/mini-ozone/mini-ozone/s3g/buckets"
)

// newBucket is a bucket to create before the server accepts requests.
type newBucket struct {
	name   string
	access string // of anonymous users: a key of cli.AnonymousAccess
}

// newBuckets returns the buckets to create at the start: those that variables ask for, and one for each empty folder in
// the data directory dir. dir is "" for a store on several disks.
func newBuckets(env *environment, dir string) ([]newBucket, error) {
	buckets, err := defaultBuckets(env.get("MINIO_DEFAULT_BUCKETS", "S3_BUCKET"))
	if err != nil || dir == "" {
		return buckets, err
	}
	folders, withFiles, err := folderBuckets(dir)
	for _, folder := range withFiles {
		env.warnings = append(env.warnings,
			folder+` is no bucket, because it has files: upload them with "ozone mc mirror"`)
	}
	return append(buckets, folders...), err
}

// defaultBuckets parses a list such as "a,b:download;c:public".
func defaultBuckets(list string) ([]newBucket, error) {
	var buckets []newBucket
	for _, entry := range strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(",; \t\n", r) }) {
		name, access, _ := strings.Cut(entry, ":")
		if access == "" {
			access = "none"
		}
		if _, known := cli.AnonymousAccess[access]; !known || !s3buckets.ValidName(name) {
			return nil, cli.Usagef(
				"%q is not a bucket name with none, download, upload or public after an optional colon", entry)
		}
		buckets = append(buckets, newBucket{name, access})
	}
	return buckets, nil
}

// folderBuckets returns a bucket for each empty folder in the data directory: compose files
// create buckets with "mkdir -p /data/bucket1" before the server starts. withFiles are the other folders that look
// like buckets.
func folderBuckets(dir string) (buckets []newBucket, withFiles []string, _ error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	for _, e := range entries {
		if !e.IsDir() || !s3buckets.ValidName(e.Name()) {
			continue
		}
		inside, folderErr := os.ReadDir(filepath.Join(dir, e.Name()))
		switch {
		case folderErr != nil:
			continue // a folder that cannot be read belongs to something else
		case !slices.ContainsFunc(inside, isVisible): // a folder with only hidden files counts as empty
			buckets = append(buckets, newBucket{name: e.Name(), access: "none"})
		case !strings.HasPrefix(e.Name(), "datanode-"): // the store's own folders also have valid bucket names
			withFiles = append(withFiles, filepath.Join(dir, e.Name()))
		}
	}
	return buckets, withFiles, err
}

// isVisible is false for a file like .gitkeep, without which a repository cannot have an empty folder.
func isVisible(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") }

// folderInterval is how soon a new folder becomes a bucket.
const folderInterval = 250 * time.Millisecond

// watchFolders creates a bucket for each empty folder that appears in the data directory, until stop is called. The
// folders stay, because whoever made them may have other plans.
func watchFolders(ctx context.Context, c *client.Client, dir string) (stop func()) {
	done := map[newBucket]bool{}
	return ticks.Start(folderInterval, func(time.Time) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		folders, _, _ := folderBuckets(dir) // the store reports a folder that cannot be read
		for _, b := range folders {
			if done[b] {
				continue
			}
			err := create(ctx, c, b)
			done[b] = err == nil // after a failure, the next tick tries again
		}
	})
}

// createAll creates the buckets, and removes their empty folders in dir.
func createAll(ctx context.Context, c *client.Client, dir string, buckets []newBucket) error {
	for _, b := range buckets {
		if err := create(ctx, c, b); err != nil {
			return err
		}
		if dir != "" {
			_ = os.Remove(filepath.Join(dir, b.name)) // a bucket from a variable may have no folder
		}
	}
	return nil
}

// create creates a bucket, unless it exists. It belongs to the account, like those of the administrator.
func create(ctx context.Context, c *client.Client, b newBucket) error {
	const owner = identity.Account
	o := client.CreateBucketOptions{Volume: s3buckets.VolumeFor(owner), Bucket: b.name, Owner: owner, S3: true}
	content, err := authz.SetPublicRights(nil, b.name, "", cli.AnonymousAccess[b.access])
	if err != nil {
		return err
	}
	if content != nil {
		o.Documents = []client.Document{{Kind: client.DocumentPolicy, Content: content}}
	}
	_, err = c.CreateBucket(client.WithCaller(ctx, owner), o)
	exists := errors.Is(err, ozerr.BucketAlreadyExists) || errors.Is(err, ozerr.BucketAlreadyOwned)
	if err != nil && !exists {
		return fmt.Errorf("create bucket %s: %w", b.name, err)
	}
	return nil
}
