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
	mu        sync.Mutex
	due, next []version // written before the last CheckSame, and since
}

// Expect names a file that the place has, for CheckSame to look for.
func (p *Place) Expect(name string) {
	p.written.mu.Lock()
	defer p.written.mu.Unlock()
	p.written.due = []version{{name: name}}
}

// Forget keeps CheckSame from looking for files that are deleted on purpose.
func (p *Place) Forget(files Files) {
	p.written.mu.Lock()
	defer p.written.mu.Unlock()
	isDeleted := func(v version) bool { return files[v.name] != nil }
	p.written.due = slices.DeleteFunc(slices.Concat(p.written.due, p.written.next), isDeleted)
	p.written.next = nil
}

// CheckSame fails with ErrSwapped if the repository lacks a witness that is due. Otherwise the files written since the
// previous call, if there are any, become due for the next call.
//
// Invariant: each file is looked for after later files were written, and the next call looks for those. A rollback
// that removes a file after its check also removes the later files, so it is always noticed.
func (p *Place) CheckSame(ctx context.Context) error {
	err := p.Probe(ctx)
	if errors.Is(err, ErrSwapped) && !p.OnDisk() {
		// If the bucket was emptied during a round, it now has new packs but no key file. It could neither be opened
		// nor take a new backup, so the key files are written again.
		if bad, empty, failure := p.badKeys(ctx); empty && failure == nil {
			return cmp.Or(p.writeKey(ctx, bad...), err)
		}
	}
	p.written.mu.Lock()
	defer p.written.mu.Unlock()
	if err == nil && p.written.next != nil {
		p.written.due = p.written.next
		p.written.next = nil
	}
	return err
}

// Probe fails if CheckSame would fail, but changes nothing.
func (p *Place) Probe(ctx context.Context) error {
	p.written.mu.Lock()
	due := p.written.due
	p.written.mu.Unlock()
	listed := map[string][]version{}
	for _, want := range due {
		if err := p.lookFor(ctx, want, listed); errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s is %v, so %s %w", want.name, ErrDamaged, p, ErrSwapped)
		} else if err != nil {
			return p.explain("look for", want.name, err)
		}
	}
	return nil
}

// lookFor returns fs.ErrNotExist if a version is missing. listed has the results of earlier requests, by name.
func (p *Place) lookFor(ctx context.Context, want version, listed map[string][]version) error {
	if p.OnDisk() { // this happens before each write, for which a listing would be too slow
		_, err := p.files.get(ctx, want.name, "", 0, 1)
		return err
	}
	if listed[want.name] == nil {
		// The packs of a round differ only after the last dash, so one request lists them all.
		versions, err := p.stored(ctx, want.name[:strings.LastIndex(want.name, "-")+1])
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
