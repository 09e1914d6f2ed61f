// A path such as store/photos/2026 can name an object, the folder 2026/, or the beginning of 2026-old/.

package mc

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
)

func (t target) lacksSlash() bool { return t.key != "" && !strings.HasSuffix(t.key, "/") }

// withSlashIfFolder turns a path such as photos/2026 into photos/2026/ if that folder exists, as MinIO's client does.
// If there is also an object photos/2026, the object wins, and the path stays as it is. With versions, a folder that
// holds only deleted objects counts too.
func (t target) withSlashIfFolder(ctx context.Context, versions bool) (target, error) {
	if !t.lacksSlash() {
		return t, nil
	}
	isFolder, err := t.hasKeysBelow(ctx, versions)
	if err != nil {
		return t, ignoreClientError(err) // a user who may not list the folder gets the path as it is
	}
	if !isFolder {
		return t, nil
	}

	_, err = t.StatObject(ctx, t.bucket, t.key, minio.StatObjectOptions{})
	if isObject := err == nil; isObject {
		return t, nil
	}
	t.key += "/"
	return t, ignoreClientError(err) // 404 or 403 just means that the user can see no such object
}

// isOnlyObject reports whether a path without a slash at its end names an object, and no folder that has objects.
func (t target) isOnlyObject(ctx context.Context) (bool, error) {
	options := minio.ListObjectsOptions{Prefix: t.key, MaxKeys: 1} // HEAD would fail for an object with SSE-C
	for first := range t.ListObjectsIter(ctx, t.bucket, options) {
		if first.Err != nil || first.Key != t.key {
			return false, ignoreClientError(first.Err) // for a user who may not list, it is a folder
		}
		isFolder, err := t.hasKeysBelow(ctx, false /* versions */)
		return !isFolder, err
	}
	return false, ctx.Err()
}

// hasKeysBelow reports whether any key begins with t's key and a slash. With versions, deleted objects count too.
func (t target) hasKeysBelow(ctx context.Context, versions bool) (bool, error) {
	options := minio.ListObjectsOptions{Prefix: t.key + "/", Recursive: true, WithVersions: versions, MaxKeys: 1}
	// The first item, which is either an object or an error, settles the question.
	for first := range t.ListObjectsIter(ctx, t.bucket, options) {
		return first.Err == nil, first.Err
	}
	return false, ctx.Err() // a canceled listing may look empty
}

// ignoreClientError returns nil in place of an answer with a status from 400 to 499.
func ignoreClientError(err error) error {
	status := minio.ToErrorResponse(err).StatusCode
	if status >= http.StatusBadRequest && status < http.StatusInternalServerError {
		return nil
	}
	return err
}

// checkUnambiguous keeps a recursive change from hitting more objects than the user expects.
// For example, it refuses the path logs if both logs/ and logs-old exist. "ls" shows only logs/ for that path, but
// MinIO's client would change logs-old too. With versions, deleted objects count too.
func (t target) checkUnambiguous(ctx context.Context, versions bool) error {
	if !t.lacksSlash() {
		return nil
	}
	isFolder := false
	neighbor := ""
	return t.each(ctx, minio.ListObjectsOptions{WithVersions: versions}, func(o minio.ObjectInfo) error {
		if o.Key == t.key+"/" {
			isFolder = true
		} else if o.Key != t.key {
			neighbor = o.Key
		}
		if !isFolder || neighbor == "" {
			return nil
		}
		return fmt.Errorf("the path names a folder, but also matches %q: "+
			"end the path with a slash, and name the other objects separately if you mean them too", neighbor)
	})
}
