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

// asFolder adds the slash to a key that names a folder and no object, as MinIO's client does. With versions, a folder
// of deleted objects counts too. A user who may not list the folder gets the key as it is.
func (t target) asFolder(ctx context.Context, versions bool) (target, error) {
	if !t.lacksSlash() {
		return t, nil
	}
	below := minio.ListObjectsOptions{Prefix: t.key + "/", Recursive: true, WithVersions: versions, MaxKeys: 1}
	// The loop runs once at most: one key below the path shows that the folder exists.
	for first := range t.ListObjectsIter(ctx, t.bucket, below) {
		if first.Err != nil {
			return t, ignoreClientError(first.Err)
		}
		_, err := t.StatObject(ctx, t.bucket, t.key, minio.StatObjectOptions{})
		if isObject := err == nil; !isObject {
			t.key += "/"
		}
		return t, ignoreClientError(err) // a status such as 404 or 403 is no error here
	}
	return t, ctx.Err()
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
