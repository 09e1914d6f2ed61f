package ombackup

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

// File is a backup in a directory. Without a valid header, it holds only the path.
type File struct {
	Path string
	Header
}

// List returns the backups in dir, oldest first. It verifies only their headers. Backups of one cluster are
// sorted by recovery and raft index, not by date: otherwise an old backup could appear to be the
// newest, if a clock was fast.
func List(dir string) (files []File, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	latest := map[string]int{}  // by cluster: the position in entries of its backup with the latest date
	for i, e := range entries { // sorted by name, which begins with the date
		if !strings.HasSuffix(e.Name(), Suffix) {
			continue
		}
		f := File{Path: filepath.Join(dir, e.Name())}
		if f.Header, err = readHeaderOf(f.Path); err != nil && !errors.Is(err, ErrDamaged) {
			return nil, err
		}
		files = append(files, f)
		latest[f.Cluster] = i
	}
	// The indexes of different clusters cannot be compared, so the cluster with the latest date comes last.
	slices.SortStableFunc(files, func(a, b File) int {
		return cmp.Or(cmp.Compare(latest[a.Cluster], latest[b.Cluster]), cmp.Compare(a.Recovery, b.Recovery),
			cmp.Compare(a.Index, b.Index))
	})
	return files, nil
}

// Prune removes all backups in dir except the newest n intact ones with their changes, and the files of interrupted
// copies. Backups from before a recovery are counted separately: if the wrong backup was restored, the
// right one still exists.
func Prune(dir string, n int) error {
	all, err := List(dir)
	if err != nil {
		return err
	}
	remove, err := filepath.Glob(filepath.Join(dir, "incoming-*.tmp"))
	if err != nil {
		return err
	}
	kept := map[uint64]int{} // by recovery
	for _, f := range slices.Backward(all) {
		hasBadHeader := f.Format == 0
		drop := hasBadHeader || kept[f.Recovery] == n
		if !drop && len(all) > n { // a corrupt backup must not displace an older, intact one
			drop = isCorrupt(f.Path)
		}
		if drop {
			remove = append(remove, f.Path)
			continue
		}
		kept[f.Recovery]++
	}
	for _, path := range remove {
		changesErr := os.RemoveAll(path + changesSuffix)
		fileErr := os.Remove(path)
		if err := cmp.Or(changesErr, fileErr); err != nil {
			return err
		}
	}
	return nil
}

// isCorrupt reports whether a file has wrong content or a bad sector. Any other failed read may succeed later.
func isCorrupt(path string) bool {
	_, err := Verify(path)
	if !errors.Is(err, ErrDamaged) {
		return false
	}
	// ErrDamaged covers both wrong content and I/O errors. An I/O error counts only if FindBad reports a bad sector.
	_, isIOError := errors.AsType[*os.PathError](err)
	return !isIOError || sectors.FindBad(path) != nil
}

// Find returns the newest complete backup at path, which is a file or a directory. That may be a file of changes.
// skipped has the errors of damaged files that might have been newer, or says that a base has changes.
func Find(path string) (found string, h Header, skipped []error, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", h, nil, err
	}
	if !info.IsDir() {
		files, err := chainTo(path)
		if err == nil {
			_, h, err = verifyChain(files)
		}
		baseAndChanges, _ := chainOf(path) // the base can be restored even if its changes cannot be listed
		if len(baseAndChanges) > 1 {
			skipped = append(skipped, fmt.Errorf("the later changes in %s: name the folder %s to restore them too",
				path+changesSuffix, filepath.Dir(path)))
		}
		return path, h, skipped, err
	}
	return findInFolder(path)
}

// findInFolder finds the newest state that can be restored from a directory. It follows each base through its intact
// files of changes, and returns the path and the header of the file that reaches furthest. skipped has the errors of
// damaged files that might have been newer.
func findInFolder(path string) (found string, h Header, skipped []error, _ error) {
	all, err := List(path)
	if err != nil {
		return "", h, nil, err
	}
	for _, f := range slices.Backward(all) {
		files, listErr := chainOf(f.Path)
		if found != "" {
			// An older base can still win: its changes reach further until those of a new base have caught up.
			end, err := readHeaderOf(files[len(files)-1])
			sameHistory := f.Cluster == h.Cluster && f.Recovery == h.Recovery
			mayReachFurther := err != nil || end.Index > h.Index
			if !sameHistory || !mayReachFurther {
				continue
			}
		}
		last, reached, err := verifyChain(files)
		if err = cmp.Or(err, listErr); err != nil {
			skipped = append(skipped, err)
		}
		isNewest := found == "" || reached.Index > h.Index
		if last != "" && isNewest {
			found = last
			h = reached
		}
	}
	if found != "" {
		return found, h, skipped, nil
	}
	if len(skipped) > 0 {
		return "", h, nil, errors.Join(skipped...)
	}
	return "", h, nil, fmt.Errorf("there is no backup (*%s) in %s", Suffix, path)
}
