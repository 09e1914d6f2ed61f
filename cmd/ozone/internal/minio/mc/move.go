package mc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"
)

func (s *session) newMoveCommand() *cobra.Command {
	var recursive bool
	cmd := command("mv SOURCE TARGET", "Copy a file or an object and delete the original",
		func(ctx context.Context, args []string) error {
			if recursive {
				_, isFile, err := s.statFile(ctx, args[0])
				if err != nil {
					return err
				}
				if !isFile {
					return s.moveFolder(ctx, args[0], args[1])
				}
			}
			return s.moveFile(ctx, args[0], args[1])
		})
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "move folders")
	return cmd
}

// moveFile copies one file or object, and then deletes the original.
func (s *session) moveFile(ctx context.Context, source, targetPath string) error {
	from, name, err := s.split(source)
	if err != nil {
		return err
	}
	if name == "" {
		return errors.New("it is a folder; move it with --recursive")
	}
	const mustBeFolder = false
	to, newName, err := s.destination(ctx, from, name, targetPath, mustBeFolder)
	if err != nil {
		return err
	}
	// A move onto itself would delete the only copy. Equal paths are harmless only in two different stores.
	if same(from, name, to, newName) && mayBeOneStore(ctx, from, to, name) {
		return errors.New("source and target are the same" + adviceForTwoStores)
	}
	return s.move(ctx, from, name, to, newName)
}

// move copies from/name, and deletes the original. An object that has been overwritten meanwhile stays.
func (s *session) move(ctx context.Context, from folder, name string, to folder, newName string) error {
	etag, err := s.copy(ctx, from, name, to, newName, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	if etag != "" {
		ctx = context.WithValue(ctx, ifMatchKey{}, new(`"`+etag+`"`))
	}
	err = from.remove(ctx, name)
	switch minio.ToErrorResponse(err).Code {
	case minio.PreconditionFailed:
		return fmt.Errorf("%s was overwritten during the move, and has not been deleted", name)
	case minio.NoSuchKey: // somebody else has deleted the original
		return nil
	}
	return err
}

// moveFolder moves everything in a folder. Each file is deleted as soon as it has been copied.
func (s *session) moveFolder(ctx context.Context, sourcePath, targetPath string) error {
	moveOne := func(from folder, name string, to folder, newName string) error {
		// Refuse to move a folder into itself, because each copy would be listed and moved again. Nested paths are
		// harmless if the two buckets only share their name, and are in different stores.
		newPathIsInSource := encloses(from, to, newName)
		if newPathIsInSource && mayBeOneStore(ctx, from, to, name) {
			return errors.New("the target is in the source" + adviceForTwoStores)
		}
		return s.move(ctx, from, name, to, newName)
	}
	allFiles := func(string, entry) bool { return true }
	return s.eachInFolder(ctx, sourcePath, targetPath, allFiles, moveOne)
}

// encloses reports whether the folder outer contains the path dir/name. It assumes that two buckets are in the same
// store, which mayBeOneStore checks.
func encloses(outer, dir folder, name string) bool {
	switch outer := outer.(type) {
	case localFolder:
		dir, ok := dir.(localFolder)
		if !ok {
			return false
		}
		inner, err := filepath.Rel(absolute(outer.dir), absolute(dir.path(name)))
		return err == nil && filepath.IsLocal(inner)
	case bucketFolder:
		dir, ok := dir.(bucketFolder)
		sameBucket := ok && outer.bucket == dir.bucket
		return sameBucket && strings.HasPrefix(dir.key+name, outer.key)
	}
	return false
}

// absolute returns the path without symbolic links, as far as it exists.
func absolute(p string) string {
	if a, err := filepath.Abs(p); err == nil {
		p = a
	}
	// EvalSymlinks needs an existing path, so missing parts move from the end of dir to rest.
	dir := p
	rest := ""
	for {
		resolved, err := filepath.EvalSymlinks(dir)
		isRoot := dir == filepath.Dir(dir)
		if err == nil || isRoot {
			return filepath.Join(resolved, rest)
		}
		rest = filepath.Join(filepath.Base(dir), rest)
		dir = filepath.Dir(dir)
	}
}

// same reports whether from/name and to/newName are the same file or object. Objects are compared only by bucket and
// key. Whether both are on the same server is a separate question; see mayBeOneStore.
func same(from folder, name string, to folder, newName string) bool {
	switch from := from.(type) {
	case localFolder:
		to, ok := to.(localFolder)
		if !ok {
			return false
		}
		a, errA := os.Stat(from.path(name))
		b, errB := os.Stat(to.path(newName))
		bothExist := errA == nil && errB == nil
		return bothExist && os.SameFile(a, b)
	case bucketFolder:
		to, ok := to.(bucketFolder)
		sameBucket := ok && from.bucket == to.bucket
		return sameBucket && from.key+name == to.key+newName
	}
	return false
}

const adviceForTwoStores = " (if these are two different stores, use cp and rm)"

// mayBeOneStore returns false only if two folders are certain to be in different stores. The folders must be both local
// or both remote.
//
// Two addresses can lead to the same store, and S3 has no id for a store. So the object f/name is looked up at both. If
// it is missing or different at the other address, there are two stores. Any other failure proves nothing.
func mayBeOneStore(ctx context.Context, f, other folder, name string) bool {
	a, remote := f.(bucketFolder)
	b, _ := other.(bucketFolder)
	if !remote || address(a.EndpointURL()) == address(b.EndpointURL()) {
		return true
	}
	there, err := b.StatObject(ctx, a.bucket, a.key+name, minio.StatObjectOptions{})
	if err != nil {
		return minio.ToErrorResponse(err).StatusCode != http.StatusNotFound
	}
	here, err := a.StatObject(ctx, a.bucket, a.key+name, minio.StatObjectOptions{})
	if err != nil {
		return true
	}
	return here.ETag == there.ETag && here.LastModified.Equal(there.LastModified)
}

// address returns the host and port of a URL, with one spelling for this machine.
func address(u *url.URL) string {
	host := strings.ToLower(u.Hostname())
	if ip := net.ParseIP(host); ip.IsLoopback() || ip.IsUnspecified() {
		host = "localhost"
	}
	return net.JoinHostPort(host, u.Port())
}
