package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrHidden is wrapped by the error for a listing that may lack files. MinIO does not list what is in a folder if an
// object or a delete marker has its name, so whoever can write to the bucket can hide files, even locked ones.
var ErrHidden = errors.New("it may hide files of the backup")

func hiddenBy(address string) error {
	return fmt.Errorf("the object or delete marker %s has the name of a folder, so %w: remove all versions of that "+
		`one name (see "MinIO as a backup repository" in docs/limits.md)`, address, ErrHidden)
}

// UnlessHidden returns err, unless that is ErrHidden. It is for callers that can do with the files that are listed.
func UnlessHidden(err error) error {
	if errors.Is(err, ErrHidden) {
		return nil
	}
	return err
}

// Files has the sizes with which the versions of each file would have been written.
type Files map[string][]int64

// Has reports whether a file exists with this size.
func (f Files) Has(name string, size uint64) bool { return slices.Contains(f[name], int64(size)) }

// List returns the files below a folder, such as "packs/".
//
// MinIO omits the content of a folder from listings if an object or a delete marker has the same name as the folder. An
// attacker can hide files that way. If List finds such an object, it returns the visible files together with ErrHidden.
func (be *Backend) List(ctx context.Context, folder string) (Files, error) {
	// Without the slash, the listing also shows an object that is named like the folder. A separate request for that
	// object could be fooled, because the attacker can add and remove a delete marker at any time.
	versions, err := be.files.list(ctx, strings.TrimSuffix(folder, "/"))
	if err != nil {
		return nil, be.explain("list", folder, err)
	}

	files := Files{}
	var hiddenErr error
	for _, v := range versions {
		if isNamedLikeFolder(v.name, folder) {
			hiddenErr = hiddenBy(be.String() + "/" + v.name)
		} else if strings.HasPrefix(v.name, folder) && !v.void { // void: a delete marker, or an untrusted version
			files[v.name] = append(files[v.name], plainSize(v.size))
		}
	}

	// The repository may be gone, or its disk swapped. That must not look like a loss of files.
	if len(files) == 0 || be.OnDisk() {
		if err := be.checkThere(ctx); err != nil {
			return nil, err
		}
	}

	isVulnerable := be.AtMinIO() || be.OnDisk() // the files on a disk may have been copied from MinIO
	if hiddenErr != nil && isVulnerable {
		return files, hiddenErr
	}
	// The same trick works on the parent folders, which our listing did not cover.
	return files, be.checkPrefix(ctx)
}

// isNamedLikeFolder reports whether an object has the name of folder, or a name that the backup could give to a direct
// subfolder. For "packs/", examples are "packs" and "packs/20270101T120000.000000Z".
func isNamedLikeFolder(objectName, folder string) bool {
	if objectName == strings.TrimSuffix(folder, "/") {
		return true
	}
	rest, isInside := strings.CutPrefix(objectName, folder)
	return isInside && isSubfolderName(rest)
}

// isSubfolderName reports whether a name begins with a digit and has no slash.
func isSubfolderName(name string) bool {
	if name == "" || strings.Contains(name, "/") {
		return false
	}
	return '0' <= name[0] && name[0] <= '9'
}

// Folders returns the names of the subfolders of a folder, such as "points/". Its cost does not depend on their files.
func (be *Backend) Folders(ctx context.Context, folder string) ([]string, error) {
	names, err := be.files.folders(ctx, folder)
	return names, be.explain("list", folder, err)
}

// AtMinIO reports whether the backup is in a MinIO, whose object lock does not hold against the key of the bucket. Of
// the ways in which that key can hide files, List notices only the plainest.
func (be *Backend) AtMinIO() bool {
	b, ok := be.files.(*s3Bucket)
	return ok && b.isMinIO.Load()
}

// checkPrefix returns ErrHidden if something has the name of the backup's own folder, or of one above it. That hides
// all files, or at a MinIO with several erasure sets only some of them.
func (be *Backend) checkPrefix(ctx context.Context) error {
	if !be.AtMinIO() {
		return nil
	}
	b := be.files.(*s3Bucket)
	for i := range len(b.prefix) { // for the prefix "a/b/", look for "a" and "a/b"
		if b.prefix[i] != '/' {
			continue
		}
		if found, err := b.hasKey(ctx, b.prefix[:i]); err != nil {
			return be.explain("list", "", err)
		} else if found {
			return hiddenBy(b.address(b.prefix[:i]))
		}
	}
	return nil
}

// WithPrefix returns the files whose names begin with one of the prefixes. Unlike List, it does not check whether
// somebody has tampered with the bucket to keep files out of the listing.
func (be *Backend) WithPrefix(ctx context.Context, prefixes ...string) (Files, error) {
	files := Files{}
	for _, prefix := range prefixes {
		versions, err := be.storedVersions(ctx, prefix)
		if err != nil {
			return nil, be.explain("list", prefix, err)
		}
		for _, v := range versions {
			files[v.name] = append(files[v.name], plainSize(v.size))
		}
	}
	return files, nil
}

// Inventory lists the files below the given folders. The result may include other files of the repository.
//
// The listing also reveals whether the key file or its copy has been lost. Nothing can be restored without the key, so
// Inventory repairs such a loss at once. knownFile names any file of the backup, by which MendKey can recognize it.
func (be *Backend) Inventory(ctx context.Context, knownFile string, folders ...string) (Files, error) {
	prefixes := []string{""} // in a bucket, a single listing covers everything
	if be.OnDisk() {         // a disk may have unrelated folders that we cannot read
		prefixes = append([]string{keyFilesPrefix}, folders...)
	}
	files, err := be.WithPrefix(ctx, prefixes...)
	if err != nil {
		return nil, err
	}

	if files[keyFile] == nil || files[keyCopy] == nil {
		_, err = be.MendKey(ctx, knownFile)
	}
	return files, err
}
