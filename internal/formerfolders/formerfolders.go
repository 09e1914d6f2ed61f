// Package formerfolders remembers, outside of a store, in which folders it has run and on which mounts they were. A
// folder whose disk is not mounted looks like that of a new store, and nothing in it can tell the two apart.
package formerfolders

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
)

// Record is a file with a line for each folder: its absolute path and, after tabs, its mount. The zero value remembers
// nothing.
type Record struct {
	File string
	// IsOfService says that the file belongs to one store, which is not expected in any other folders. Otherwise all
	// stores of a user share the file, and they run without it if it cannot be used.
	IsOfService bool
	// MountTable replaces /proc/self/mountinfo in tests.
	MountTable string
}

// InHome returns the record of the user with that home directory, which may be "".
func InHome(home string) Record {
	if home == "" {
		return Record{}
	}
	return Record{File: filepath.Join(home, ".ozone", "folders")}
}

type entry struct {
	folder string
	mount  mount // the zero value if the folder is on no mount of its own
}

// Remember records the folders of a store that has started. Only the working ones are looked at, because the others
// may hang or lack their disks. These keep their earlier mounts.
func (r Record) Remember(folders, working []string) error {
	if r.File == "" {
		return nil
	}
	if err := r.update(folders, working); err != nil && r.IsOfService {
		return err
	}
	return nil // a home directory is often read-only in a container
}

func (r Record) update(folders, working []string) error {
	table := readMounts(r.MountTable)
	mountOfRecord := table.mountOf(filepath.Dir(r.File)) // if this one is missing, so is the record
	updated := func(entries []entry) []entry {
		entries = slices.Clone(entries)
		for _, folder := range folders {
			i := slices.IndexFunc(entries, func(e entry) bool { return e.folder == folder })
			if i < 0 {
				i = len(entries)
				entries = append(entries, entry{folder: folder})
			}
			if slices.Contains(working, folder) {
				entries[i].mount = mount{}
				if m := table.mountOf(folder); m != mountOfRecord {
					entries[i].mount = m
				}
			}
		}
		return slices.DeleteFunc(entries, func(e entry) bool {
			if r.IsOfService {
				return !slices.Contains(folders, e.folder)
			}
			return e.mount == mount{}
		})
	}
	if entries, err := r.read(); err != nil || slices.Equal(entries, updated(entries)) {
		return err
	}

	// Stores may start at the same time. The lock is on the directory, because the file is replaced.
	if err := atomicfile.MkdirAll(filepath.Dir(r.File), 0o700); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(r.File))
	if err != nil {
		return err
	}
	defer dir.Close()
	_ = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX) // without locks, as on NFS, the next start adds a lost line
	entries, err := r.read()
	if err != nil {
		return err
	}
	var text []byte
	for _, e := range updated(entries) {
		text = fmt.Appendf(text, "%s\t%s\t%s\n", e.folder, e.mount.point, e.mount.root)
	}
	return atomicfile.ReplaceFile(r.File, text, atomicfile.Sync)
}

func (r Record) read() (entries []entry, _ error) {
	if r.File == "" {
		return nil, nil
	}
	text, err := presence.ReadFile(r.File)
	if err != nil && r.IsOfService {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		folder, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		point, root, _ := strings.Cut(rest, "\t")
		entries = append(entries, entry{folder, mount{point, root}})
	}
	return entries, nil
}

// Overlooked is a store that a start on empty folders would miss.
type Overlooked struct {
	Folders []string // none if there is no such store
	Mount   string   // where the first folder's disk was mounted; "" if the service has run on other folders
}

// Find looks for a store that should be in these folders, which have none. It does not look into any folder.
func (r Record) Find(folders []string) (Overlooked, error) {
	entries, err := r.read()
	if err != nil {
		return Overlooked{}, err
	}
	table := readMounts(r.MountTable)
	var others []string
	for _, e := range entries {
		if !slices.Contains(folders, e.folder) {
			others = append(others, e.folder)
		} else if table.lacks(e.mount) {
			return Overlooked{Folders: []string{e.folder}, Mount: unescape(e.mount.point)}, nil
		}
	}
	if r.IsOfService && len(others) == len(entries) {
		return Overlooked{Folders: others}, nil
	}
	return Overlooked{}, nil
}

// Check returns an error if Find finds a store. The caller skips the check if a folder has the file marker.
func (r Record) Check(folders []string, marker string) error {
	found, err := r.Find(folders)
	switch {
	case err != nil || len(found.Folders) == 0:
		return err
	case found.Mount != "":
		return ozerr.New(ozerr.Unavailable, "%s has had a store, but the disk that was mounted at %s is missing. "+
			"Nothing was changed. Mount it, then start again. To begin an empty store without it, create the folder, "+
			"and an empty file %q in it", found.Folders[0], found.Mount, marker)
	}
	return ozerr.New(ozerr.InvalidRequest, "this service has run on %s, but its settings now name only folders "+
		"without a store. Nothing was changed. Correct MINIO_VOLUMES, and check the other settings too. To begin an "+
		"empty store, create an empty file %q in %s", strings.Join(found.Folders, " "), marker, folders[0])
}
