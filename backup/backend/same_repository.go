package backend

import (
	"cmp"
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
type witnesses struct {
	mu         sync.Mutex
	expected   []version // written before the last CheckSame; the next one looks for them
	sinceCheck []version // written after it
}

// Expect names a file that the repository has, for CheckSame to look for.
func (be *Backend) Expect(name string) {
	be.written.mu.Lock()
	defer be.written.mu.Unlock()
	be.written.expected = []version{{name: name}}
}

// Forget keeps CheckSame from looking for files that are deleted on purpose.
func (be *Backend) Forget(files Files) {
	be.written.mu.Lock()
	defer be.written.mu.Unlock()
	isDeleted := func(v version) bool { return files[v.name] != nil }
	be.written.expected = slices.DeleteFunc(slices.Concat(be.written.expected, be.written.sinceCheck), isDeleted)
	be.written.sinceCheck = nil
}

// CheckSame fails with ErrSwapped if the repository was emptied, rolled back or replaced. It notices that by looking
// for recently written files, always one call late. For example, in the sequence "write A, CheckSame, write B,
// CheckSame", the second call looks for A, and a third would look for B.
//
// Invariant: each file is looked for after later files were written, and the next call looks for those. A rollback
// that removes a file after its check also removes the later files, so it is always noticed.
func (be *Backend) CheckSame(ctx context.Context) error {
	err := be.Probe(ctx)
	if errors.Is(err, ErrSwapped) && !be.OnDisk() {
		// If the bucket was emptied during a round, it now has new packs but no key file. It could neither be opened
		// nor take a new backup, so the key files are written again.
		bad, empty, readErr := be.badKeys(ctx)
		if readErr == nil && empty {
			writeErr := be.writeKey(ctx, bad...)
			return cmp.Or(writeErr, err)
		}
	}
	be.written.mu.Lock()
	defer be.written.mu.Unlock()
	if err == nil && be.written.sinceCheck != nil {
		be.written.expected = be.written.sinceCheck
		be.written.sinceCheck = nil
	}
	return err
}

// Probe fails with ErrSwapped if the repository has lost a recently written file. It looks for the same files as the
// next CheckSame, but does not move on to newer ones.
func (be *Backend) Probe(ctx context.Context) error {
	be.written.mu.Lock()
	expected := be.written.expected
	be.written.mu.Unlock()
	listed := map[string][]version{}
	for _, want := range expected {
		if err := be.lookFor(ctx, want, listed); errors.Is(err, fs.ErrNotExist) {
			swapped := fmt.Errorf("%s %w", be, ErrSwapped) // "REPOSITORY does not have the same files as before ..."
			return fmt.Errorf("%s is missing or damaged, so %w", want.name, swapped)
		} else if err != nil {
			return be.explain("look for", want.name, err)
		}
	}
	return nil
}

// lookFor returns fs.ErrNotExist if a version is missing. listed has the results of earlier requests, by name.
func (be *Backend) lookFor(ctx context.Context, want version, listed map[string][]version) error {
	if be.OnDisk() { // this happens before each write, for which a listing would be too slow
		_, err := be.files.get(ctx, want.name, "", 0, 1)
		return err
	}
	if listed[want.name] == nil {
		// The packs of a round differ only after the last dash, so one request lists them all.
		versions, err := be.storedVersions(ctx, want.name[:strings.LastIndex(want.name, "-")+1])
		if err != nil {
			return err
		}
		for _, v := range versions {
			listed[v.name] = append(listed[v.name], v)
		}
	}
	same := func(v version) bool {
		idUnknown := want.id == "" || v.id == "" // some stores have no ids, and others do not list them
		return idUnknown || v.id == want.id
	}
	if !slices.ContainsFunc(listed[want.name], same) {
		return fs.ErrNotExist
	}
	return nil
}
