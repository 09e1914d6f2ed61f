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

// IgnoreErrHidden returns err, unless that is ErrHidden. It is for callers that can do with the files that are listed.
func IgnoreErrHidden(err error) error {
	if errors.Is(err, ErrHidden) {
		return nil
	}
	return err
}

// Files has the sizes with which the versions of each file would have been written.
type Files map[string][]int64

// Has reports whether a file exists with this size.
func (f Files) Has(name string, size uint64) bool { return slices.Contains(f[name], int64(size)) }

// List returns the files below a folder, such as "packs/". If an attacker may have kept files out of the listing, it
// returns the visible files together with ErrHidden.
func (be *Backend) List(ctx context.Context, folder string) (Files, error) {
	// MinIO omits the files below "packs/" while an object named "packs" exists. List without the slash, so that
	// checkNothingHidden gets to see such an object.
	entries, err := be.files.list(ctx, strings.TrimSuffix(folder, "/"))
	if err != nil {
		return nil, be.explain("list", folder, err)
	}
	files := filesBelow(folder, entries)

	// The caller takes unlisted files for lost, so make sure that we have listed the right repository.
	mayBeGone := len(files) == 0
	if mayBeGone || be.OnDisk() { // a disk may have been swapped for one with other files
		if err := be.checkSameRepository(ctx); err != nil {
			return nil, err
		}
	}
	return files, be.checkNothingHidden(ctx, folder, entries)
}

// filesBelow picks the backup's files in a folder from a raw listing. For each file, it returns the unencrypted size of
// every S3 version.
func filesBelow(folder string, entries []version) Files {
	files := Files{}
	for _, entry := range entries {
		// The backup never gives a file the name of a folder, so such an object is somebody else's.
		isFileInFolder := strings.HasPrefix(entry.name, folder) && !isNamedLikeFolder(entry.name, folder)
		if isFileInFolder && !entry.isMarkerOrUntrusted {
			files[entry.name] = append(files[entry.name], plainSize(entry.size))
		}
	}
	return files
}

// checkNothingHidden returns ErrHidden if entries, the raw listing of a folder, may be incomplete.
//
// MinIO does not list the files below "a/" while there is an object or a delete marker named "a". An attacker can hide
// files that way.
func (be *Backend) checkNothingHidden(ctx context.Context, folder string, entries []version) error {
	isVulnerable := be.AtMinIO() || be.OnDisk() // the files on a disk may have been copied from MinIO
	if !isVulnerable {
		return nil
	}

	// Search the listing that we have. A separate request could come after the attacker has removed the object again.
	// The direction only decides which of several such objects the error names.
	for _, entry := range slices.Backward(entries) {
		if isNamedLikeFolder(entry.name, folder) {
			return hiddenBy(be.String() + "/" + entry.name)
		}
	}
	// The same trick works on the parent folders, which the listing does not cover.
	return be.checkRootNotHidden(ctx)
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

// isSubfolderName reports whether the backup could have given this name to a subfolder. All such names begin with a
// timestamp or a number.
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

// checkRootNotHidden returns ErrHidden if a quirk of MinIO may keep the backup's files out of listings.
//
// While a bucket has an object or a delete marker named "a", MinIO does not list the files below "a/" (or, with several
// erasure sets, lists only some). So for a backup in "a/b/", neither "a" nor "a/b" may exist.
func (be *Backend) checkRootNotHidden(ctx context.Context) error {
	if !be.AtMinIO() {
		return nil
	}
	bucket := be.files.(*s3Bucket)
	for i := range len(bucket.prefix) {
		if bucket.prefix[i] != '/' {
			continue
		}
		folderName := bucket.prefix[:i]
		exists, err := bucket.hasKey(ctx, folderName)
		if err != nil {
			return be.explain("list", "", err)
		}
		if exists {
			return hiddenBy(bucket.address(folderName))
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
// Inventory repairs such a loss at once. knownFile names any file of the backup, which proves that the
// repository is still ours.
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
		_, err = be.CheckIdentityAndMendKey(ctx, knownFile)
	}
	return files, err
}
