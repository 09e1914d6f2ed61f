// Package seed fills a store from a folder: FOLDER/BUCKET/KEY becomes an object. om records each bucket and file
// together with its creation, so a seed can be repeated at every start, and by several gateways at once.
package seed

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"mime"
	"os"
	"path"
	"path/filepath"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/datafolder"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
	"github.com/mini-ozone/mini-ozone/s3g/buckets"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Folder is a seed whose buckets have valid names. The zero value has no buckets.
type Folder struct {
	dir     string
	buckets []string
}

const setting = "mini.s3g.seed.dir"

// FromConf checks the entries of the configured folder, if there is one.
func FromConf(settings *conf.Config) (_ Folder, err error) {
	defer func() { err = explain(err) }()
	dir, err := datafolder.ParseOne(settings.String(setting))
	if err != nil || dir == "" {
		return Folder{}, err
	}
	info, err := os.Stat(dir)
	if err != nil {
		return Folder{}, err
	}
	if info.Mode()&fs.ModeCharDevice != 0 { // Compose cannot leave out a mount, so without a folder it mounts /dev/null
		return Folder{}, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return Folder{}, err
	}
	folder := Folder{dir: dir}
	for _, entry := range entries {
		name := entry.Name()
		if isLitter(name) {
			continue
		}
		info, err := os.Stat(filepath.Join(dir, name))
		switch {
		case err != nil:
			return Folder{}, err
		case !info.IsDir():
			return Folder{}, fmt.Errorf("the file %q is in no bucket: move it into a folder such as %q",
				filepath.Join(dir, name), filepath.Join(dir, "bucket1"))
		case !buckets.ValidName(name):
			return Folder{}, fmt.Errorf("the folder %q needs the name of a bucket: 3 to 63 lowercase letters, "+
				"digits, dots and hyphens", filepath.Join(dir, name))
		}
		folder.buckets = append(folder.buckets, name)
	}
	return folder, nil
}

// CheckOutside refuses a data folder in the seed folder, where the store would write, and then seed its own files.
func CheckOutside(settings *conf.Config, dataFolders []string) error {
	dir, _ := datafolder.ParseOne(settings.String(setting))
	top, err := os.Stat(dir)
	if err != nil {
		return nil // there is no seed, or FromConf reports the error
	}
	for _, data := range dataFolders {
		above, _ := filepath.Abs(data)
		for ; data != "" && above != filepath.Dir(above); above = filepath.Dir(above) {
			if info, err := os.Stat(above); err == nil && os.SameFile(info, top) {
				return explain(fmt.Errorf("the data folder %q is in the seed folder %q: move one of them", data, dir))
			}
		}
	}
	return nil
}

// explain turns any error of a seed into the one that stops the start.
func explain(err error) error {
	if errors.Is(err, fs.ErrPermission) { // the usual advice, chown, would take the folder from its developer
		return ozerr.New(ozerr.PermissionDenied, "seed: %v: let user %d read it, as with \"chmod -R a+rX FOLDER\"",
			err, os.Geteuid())
	}
	return ozerr.Wrap(ozerr.InvalidArgument, err, "seed")
}

// isLitter reports whether a file exists only for git or the Finder.
func isLitter(name string) bool { return name == ".gitkeep" || name == ".DS_Store" }

// IsEmpty reports whether Load has nothing to do.
func (f Folder) IsEmpty() bool { return len(f.buckets) == 0 }

// Target is the store that a seed fills.
type Target struct {
	Store           storage.Store
	Encryption      *encryption.Service
	ObjectOwnership string // of new buckets
}

// Load creates the buckets and objects that the store has not got from a seed before. It replaces and deletes nothing.
// It returns how many files were new.
func (f Folder) Load(ctx context.Context, to Target) (files int, _ error) {
	var seeded transfer.Names[struct{}]
	if err := to.Store.ListSeeded(ctx, func(digest string) { seeded.Add(digest, struct{}{}) }); err != nil {
		return 0, explain(err)
	}
	err := transfer.Run(ctx, new(transfer.Progress), func(group *transfer.Group) error {
		for _, name := range f.buckets {
			initial := buckets.Initial{Name: name}
			if id := digest(name); seeded.Find(id) == nil {
				if err := initial.Create(ctx, to.Store, to.ObjectOwnership, id); err != nil {
					return err
				}
			}
			// If the application has deleted the bucket, only a new file creates it again.
			bucket := sync.OnceValues(func() (client.Bucket, error) {
				if err := initial.CreateIfMissing(ctx, to.Store, to.ObjectOwnership); err != nil {
					return client.Bucket{}, err
				}
				return to.Store.StatBucket(ctx, client.S3Bucket(name), "" /* expectedOwner */)
			})

			dir := filepath.Join(f.dir, name)
			err := transfer.Walk(ctx, dir, func(key string, info fs.FileInfo, problem error) error {
				file := filepath.Join(dir, key)
				id := digest(name + "/" + key)
				switch {
				case errors.Is(problem, transfer.ErrLinkToFolder):
					return fmt.Errorf("%q is a symbolic link to a folder: put the folder itself there", file)
				case problem != nil:
					return problem
				case info.IsDir(), isLitter(path.Base(key)), seeded.Find(id) != nil:
					return nil
				case !info.Mode().IsRegular():
					return fmt.Errorf("%q is neither a file nor a folder", file)
				}
				into, err := bucket()
				if err != nil {
					return err
				}
				files++
				return group.Go(info.Size(), 0, func(*transfer.Meter) error {
					return whileStoreStarts(ctx, func() error { return to.put(ctx, into, key, file, info.Size(), id) })
				})
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if ctx.Err() != nil {
		return files, ozerr.New(ozerr.Canceled, "the seed was interrupted; the next start completes it")
	}
	return files, explain(err)
}

// whileStoreStarts repeats write while datanodes are missing, because separate servers start in any order.
func whileStoreStarts(ctx context.Context, write func() error) error {
	giveUpAt := time.Now().Add(30 * time.Second)
	for {
		err := write()
		mayPass := errors.Is(err, ozerr.TooFewDatanodes) || errors.Is(err, ozerr.Unavailable)
		if !mayPass || time.Now().After(giveUpAt) || !ticks.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// put stores a file as an object, unless the key has one.
func (t Target) put(ctx context.Context, bucket client.Bucket, key, file string, size int64, id string) error {
	content, err := os.Open(file)
	if err != nil {
		return err
	}
	defer content.Close()
	contentType := cmp.Or(mime.TypeByExtension(path.Ext(key)), "application/octet-stream")
	err = t.Encryption.PutAsOwner(ctx, bucket, key, content, client.PutOptions{
		Size: size, Seed: id, Condition: client.Condition{IfNoneMatch: []string{"*"}},
		Meta: client.Meta{Headers: map[string]string{"Content-Type": contentType}},
	})
	if err != nil && !errors.Is(err, ozerr.PreconditionFailed) {
		return ozerr.Wrap(ozerr.InvalidArgument, err, "%q", file)
	}
	return nil
}

// digest returns what om records for a path below the folder. Unlike the path, it keeps no name of a purged object.
// Stores have these values, so the function must never change.
func digest(name string) string {
	sum := sha256.Sum256([]byte(name))
	return string(sum[:16])
}
