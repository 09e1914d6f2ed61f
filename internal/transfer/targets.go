package transfer

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/text/unicode/norm"
)

// Targets keeps two sources from sharing a target. The zero value is empty. It is not safe for concurrent use.
type Targets struct {
	owners               Names[owner]
	lastDir, resolvedDir string // the files of one folder come together
	ignoresCase          *bool  // the local file system does; nil until that matters
}

// owner has the digests of a source, and of the target as that source has spelled it.
type owner struct{ source, spelling uint64 }

// Claim is the result of claiming a target.
type Claim int

const (
	Granted   Claim = iota // the target was free
	Repeated               // the same source has claimed it before
	Taken                  // another source has it
	BelowFile              // a folder of its path is claimed as a file
)

// Claim reserves the path of an object for source.
func (t *Targets) Claim(target, source string) Claim {
	return t.claim(target, target, source)
}

// ClaimFile reserves a local file for source. Paths that lead to one file through a link to a folder are one target.
// So are README and readme where the file system ignores case, as usual on macOS and on USB drives.
func (t *Targets) ClaimFile(path, source string) Claim {
	resolved := t.resolve(path)
	for above := filepath.Dir(resolved); above != filepath.Dir(above); above = filepath.Dir(above) {
		if t.owners.Find(t.fileKey(above)) != nil { // otherwise the faster of a and a/b would win
			return BelowFile
		}
	}
	return t.claim(t.fileKey(resolved), resolved, source)
}

// HasFile reports whether a source has claimed a local file.
func (t *Targets) HasFile(path string) bool { return t.owners.Find(t.fileKey(t.resolve(path))) != nil }

// resolve returns a path without links to folders. A link in the place of the file would be replaced, and stays.
func (t *Targets) resolve(path string) string {
	path = filepath.Clean(path)
	if dir := filepath.Dir(path); dir != t.lastDir {
		t.lastDir = dir
		t.resolvedDir = Resolve(dir)
	}
	return filepath.Join(t.resolvedDir, filepath.Base(path))
}

func (t *Targets) claim(key, spelling, source string) Claim {
	claimant := owner{t.digest(source), t.digest(spelling)}
	switch owner, isNew := t.owners.Add(key, claimant); {
	case isNew:
		return Granted
	case owner == claimant:
		return Repeated
	}
	return Taken
}

func (t *Targets) digest(text string) uint64 {
	_, _, digest, _ := t.owners.search(text)
	return digest
}

// fileKey returns the name under which a file is claimed: its path in one case, unless that belongs to another file.
func (t *Targets) fileKey(path string) string {
	folded := strings.ToUpper(strings.ToLower(norm.NFC.String(path))) // both, for letters such as ẞ and ς
	if owner := t.owners.Find(folded); owner == nil || owner.spelling == t.digest(path) {
		return folded
	}
	if t.ignoresCase == nil {
		t.ignoresCase = new(ignoresCase(filepath.Dir(path)))
	}
	if *t.ignoresCase {
		return folded
	}
	return "\x00" + path // no folded path begins so
}

// ignoresCase tries whether a file in dir, or in the nearest folder above it, is found under another spelling.
func ignoresCase(dir string) bool {
	name := ".ozone-" + rand.Text() + "\u00e9"
	probe := filepath.Join(dir, name)
	if err := os.WriteFile(probe, nil, 0o600); errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		return ignoresCase(filepath.Dir(dir))
	} else if err != nil {
		return false // no copy can be written there either
	}
	defer func() { _ = os.Remove(probe) }()
	_, lowerErr := os.Lstat(filepath.Join(dir, strings.ToLower(name)))
	_, decomposedErr := os.Lstat(filepath.Join(dir, norm.NFD.String(name))) // macOS ignores this even if not case
	return lowerErr == nil || decomposedErr == nil
}

// Resolve returns the absolute path without symbolic links, as far as it exists.
func Resolve(p string) string {
	// filepath.Abs would trust $PWD, which may lead through a link, so that ../ would mean another folder.
	if here, err := syscall.Getwd(); err == nil && !filepath.IsAbs(p) {
		p = filepath.Join(here, p)
	}
	// EvalSymlinks needs an existing path, so missing parts move from the end of dir to rest.
	dir := filepath.Clean(p)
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
