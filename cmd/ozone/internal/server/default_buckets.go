package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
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

// folderBuckets returns a bucket for each empty folder in the data directory. This supports compose files that create
// their buckets with "mkdir -p /data/bucket1".
//
// Folders that contain files do not become buckets. Their paths are returned in nonEmpty, for a warning. If dir can be
// listed only in part, the results for that part come along with the error.
func folderBuckets(dir string) (buckets []newBucket, nonEmpty []string, _ error) {
	entries, listErr := os.ReadDir(dir)
	if errors.Is(listErr, fs.ErrNotExist) {
		return nil, nil, nil
	}
	for _, entry := range entries {
		name := entry.Name()
		if !entry.IsDir() || !s3buckets.ValidName(name) || isDatanodeFolder(name) {
			continue
		}
		folder := filepath.Join(dir, name)
		contents, err := os.ReadDir(folder)
		if err != nil {
			continue // a folder that cannot be read belongs to something else
		}

		isEmpty := !slices.ContainsFunc(contents, isVisible) // hidden files do not count
		if isEmpty {
			buckets = append(buckets, newBucket{name: name, access: "none"})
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
			err := createIfMissing(ctx, c, b)
			done[b] = err == nil // after a failure, the next tick tries again
		}
	})
}

// createAll creates the buckets that the user has requested for the start of the server.
//
// One way to request a bucket is to make an empty folder in dataDir. Such a folder is removed once its bucket exists.
// dataDir is "" for a store on several disks, which does not offer that way.
func createAll(ctx context.Context, c *client.Client, dataDir string, buckets []newBucket) error {
	for _, bucket := range buckets {
		if err := createIfMissing(ctx, c, bucket); err != nil {
			return err
		}
		if dataDir != "" {
			// There may be no folder, because buckets can also be requested with MINIO_DEFAULT_BUCKETS.
			_ = os.Remove(filepath.Join(dataDir, bucket.name))
		}
	}
	return nil
}

// createIfMissing creates a bucket with the requested rights for anonymous users. An existing bucket is left alone.
func createIfMissing(ctx context.Context, c *client.Client, bucket newBucket) error {
	// The bucket gets the same owner as if the administrator had created it through S3.
	const owner = identity.Account
	options := client.CreateBucketOptions{
		Volume: s3buckets.VolumeFor(owner), Bucket: bucket.name, Owner: owner, S3: true,
	}

	var emptyPolicy []byte
	const allKeys = ""
	policy, err := authz.SetPublicRights(emptyPolicy, bucket.name, allKeys, cli.AnonymousAccess[bucket.access])
	if err != nil {
		return err
	}
	if policy != nil { // a private bucket needs no policy
		options.Documents = []client.Document{{Kind: client.DocumentPolicy, Content: policy}}
	}

	_, err = c.CreateBucket(client.WithCaller(ctx, owner), options)
	exists := errors.Is(err, ozerr.BucketAlreadyExists) || errors.Is(err, ozerr.BucketAlreadyOwned)
	if err != nil && !exists {
		return fmt.Errorf("create bucket %s: %w", bucket.name, err)
	}
	return nil
}
