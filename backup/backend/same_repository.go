package backend

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
)

// ErrSwapped is wrapped by the error for a repository that no longer has the key with which it was opened, or a file
// that was written to it.
var ErrSwapped = errors.New("does not have the same files as before: was it emptied or put back, or its disk swapped?")

// witnesses are the files that tell a repository from an older state or a copy. Only their names and ids are known.
//
// CheckEarlierWrites looks for them in batches, and lags one batch behind the writes:
//
//	write A, check, write B, check (looks for A), write C, check (looks for B)
//
// Thanks to this lag, each file needs only one check. If the repository is rolled back to before A after A's check, it
// also loses B, which had been written by then, and so the following check fails.
type witnesses struct {
	mu         sync.Mutex
	expected   []version // written before the last CheckEarlierWrites; the next one looks for them
	sinceCheck []version // written after it
}

// Expect names a file that the repository has, for CheckEarlierWrites to look for.
func (be *Backend) Expect(name string) {
	be.written.mu.Lock()
	defer be.written.mu.Unlock()
	be.written.expected = []version{{name: name}}
}

// Forget keeps CheckEarlierWrites from looking for files that are deleted on purpose.
func (be *Backend) Forget(files Files) {
	be.written.mu.Lock()
	defer be.written.mu.Unlock()
	isDeleted := func(v version) bool { return files[v.name] != nil }
	be.written.expected = slices.DeleteFunc(slices.Concat(be.written.expected, be.written.sinceCheck), isDeleted)
	be.written.sinceCheck = nil
}

// CheckEarlierWrites looks for files that we have written, and fails with ErrSwapped if one is gone. The repository has
// then been emptied, rolled back or replaced.
//
// Each call checks one batch of files, and queues the newest files for the next call. So in the sequence "write A,
// check, write B, check", the second check looks for A. If nothing new was written, the batch stays the same.
func (be *Backend) CheckEarlierWrites(ctx context.Context) error {
	err := be.Probe(ctx) // looks for the files of the current batch
	// An emptied bucket needs its key files back, so that the backup can start over. An empty folder is left alone,
	// because it may be the mount point of a missing disk.
	isSwappedBucket := errors.Is(err, ErrSwapped) && !be.OnDisk()
	if isSwappedBucket {
		if writeErr := be.rewriteKeysIfEmptied(ctx); writeErr != nil {
			return writeErr
		}
	}
	if err != nil {
		return err
	}
	be.written.nextBatch()
	return nil
}

// rewriteKeysIfEmptied writes the key file and its copy again if both are known to be gone.
//
// If somebody empties the bucket during a backup, our remaining uploads still arrive. The bucket then has files but no
// key, so it could neither be opened nor be used for a new backup.
func (be *Backend) rewriteKeysIfEmptied(ctx context.Context) error {
	names, bothMissing, err := be.badKeyFiles(ctx)
	if err == nil && bothMissing {
		return be.writeKeyFiles(ctx, names...)
	}
	return nil // even after a read error, because the caller has a more telling error to report
}

// nextBatch is called after a check has found all expected files in the repository. It replaces them with the files
// that were written in the meantime. If there are none, the old files stay, so that the next check still has something
// to look for.
func (w *witnesses) nextBatch() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sinceCheck != nil {
		w.expected = w.sinceCheck
		w.sinceCheck = nil
	}
}

// Probe verifies that a batch of recently written files still exists. A missing file means that the repository was
// emptied, rolled back or replaced, and yields ErrSwapped. Probe has no side effects.
func (be *Backend) Probe(ctx context.Context) error {
	be.written.mu.Lock()
	expected := be.written.expected
	be.written.mu.Unlock()

	listingCache := map[string][]version{} // lets lookFor find many files with one request
	for _, file := range expected {
		err := be.lookFor(ctx, file, listingCache)
		if errors.Is(err, fs.ErrNotExist) {
			swapped := fmt.Errorf("%s %w", be, ErrSwapped) // "REPOSITORY does not have the same files as before ..."
			return fmt.Errorf("%s is missing or damaged, so %w", file.name, swapped)
		}
		if err != nil {
			return be.explain("look for", file.name, err)
		}
	}
	return nil
}

// lookFor returns fs.ErrNotExist if the repository lacks the wanted version of a file. listingCache holds the versions
// that earlier calls have listed, by file name, and lookFor adds to it.
func (be *Backend) lookFor(ctx context.Context, want version, listingCache map[string][]version) error {
	if be.OnDisk() {
		// A disk is checked before every write, so a listing would be too slow. Read one byte of the file instead.
		const offset, length = 0, 1
		_, err := be.files.get(ctx, want.name, currentVersion, offset, length)
		return err
	}

	if listingCache[want.name] == nil {
		// The names of the data files of one backup round differ only after the last dash, so list them all at once.
		sharedPrefix := want.name[:strings.LastIndex(want.name, "-")+1]
		versions, err := be.storedVersions(ctx, sharedPrefix)
		if err != nil {
			return err
		}
		for _, v := range versions {
			listingCache[v.name] = append(listingCache[v.name], v)
		}
	}

	for _, v := range listingCache[want.name] {
		idUnknown := want.id == "" || v.id == "" // some servers have no version ids, and others do not list them
		if idUnknown || v.id == want.id {
			return nil
		}
	}
	return fs.ErrNotExist
}
