// The source and the target of a command may be the same, or one may lie in the other.

package mc

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// checkOverlap refuses a job that would destroy a file of its own source. Overlapping paths are harmless if two buckets
// only share their name, and are in different stores.
func (c *copier) checkOverlap(ctx context.Context, j job) error {
	_, fromLocal := j.from.(localFolder)
	if _, toLocal := j.to.(localFolder); fromLocal != toLocal {
		return nil
	}
	isOntoItself := !j.isListed && same(j.from, j.name, j.to, j.newName)
	isIntoSource := j.isListed && encloses(j.from, j.to, j.newName)
	problem := ""
	switch {
	case c.moves && isIntoSource: // each copy would be listed and moved again
		problem = "the target is in the source" + adviceForTwoStores
	case c.moves && isOntoItself: // the only copy would be deleted
		problem = "source and target are the same" + adviceForTwoStores
	case isIntoSource && isSubfolder(j.from, j.to): // in "cp -r a/ ./", a/a/x would replace a/x, perhaps unread
		problem = "the copy of " + j.name + " would be in the source; copy the folder to another place first"
	}
	if problem != "" && mayBeOneStore(ctx, j.from, j.to, j.name) {
		return errors.New(problem)
	}
	return nil
}

// amongCopies returns a test for the files of source that lie in target, as backup/ does in "cp -r ./ backup/". They
// are no part of the source, or the listing would find each new copy, and never end.
func amongCopies(source, target folder) func(name string) bool {
	from, isRemote := source.(bucketFolder)
	to, _ := target.(bucketFolder)
	isNested := isSubfolder(target, source) && (!isRemote || address(from.EndpointURL()) == address(to.EndpointURL()))
	return func(name string) bool { return isNested && encloses(target, source, name) }
}

// isSubfolder reports whether the path of inner lies strictly below the path of outer.
func isSubfolder(inner, outer folder) bool {
	return encloses(outer, inner, "") && !encloses(inner, outer, "") // equal paths enclose each other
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
		inner, err := filepath.Rel(transfer.Resolve(outer.dir), transfer.Resolve(dir.path(name)))
		return err == nil && filepath.IsLocal(inner)
	case bucketFolder:
		dir, ok := dir.(bucketFolder)
		sameBucket := ok && outer.bucket == dir.bucket
		return sameBucket && strings.HasPrefix(dir.key+name, outer.key)
	}
	return false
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
