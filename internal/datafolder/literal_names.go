// Stores exist in folders with names such as "disk{1..4}" and "[DISK]/mnt/disk1". Neither reading such a name rightly
// nor correcting it may start an empty store beside them.

package datafolder

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
)

const (
	// newFile is the file with which an operator confirms that a folder gets an empty store.
	newFile = "new"
	// maxSearched is how many entries below a misspelt name are searched for data.
	maxSearched = 200
)

// ParseForStore is Parse for all the folders in which a store is about to open or begin. It fails if a misspelling of
// them has the data that they lack.
func ParseForStore(texts ...string) ([]string, error) {
	dirs, err := Parse(texts...)
	if err != nil || len(dirs) == 0 || machineURL.MatchString(dirs[0]) {
		return dirs, err
	}
	return dirs, CheckBeside(dirs, misspellingsOf(dirs)...)
}

// CheckBeside returns an error if dirs would get an empty store although one of the others has data, or if the others
// have a disk of the datanode in dirs. It looks into dirs only then, because their disks may hang.
func CheckBeside(dirs []string, others ...string) error {
	others = slices.DeleteFunc(others, func(other string) bool { return !hasData(other) })
	if len(others) == 0 {
		return nil
	}
	isMeant := func(dir string) bool { return hasData(dir) || exists(filepath.Join(dir, newFile)) }
	empty := slices.DeleteFunc(slices.Clone(dirs), isMeant)
	if len(empty) < len(dirs) { // the store is here, so a second one beside it does no harm
		others = slices.DeleteFunc(others, func(other string) bool {
			id := datanodeID(other)
			return id == "" || !slices.ContainsFunc(dirs, func(dir string) bool { return datanodeID(dir) == id })
		})
	}
	if len(empty) == 0 || len(others) == 0 {
		return nil
	}
	all := append(slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return !isMeant(dir) }), others...)
	step := urls(all) + " instead"
	if len(others) > 1 {
		step += ", or only the folders that were used together"
	}
	return fmt.Errorf("%q has no data, but %q has, so nothing was started. To go on with them, write %s. "+
		"To begin without them, create an empty file %q in the first folder", empty[0], others[0], step, newFile)
}

// misspellingsOf returns the folders with data to which a misspelling of dirs may have led. Such a path has a name that
// Parse does not take literally: in the working directory, like ~/data, or on the way that dirs share, like disk{1..4}.
func misspellingsOf(dirs []string) (found []string) {
	here, _ := os.Getwd() // if this fails, no relative path has worked
	parents := []string{here}
	var stems []string // such as "disk" for /mnt/disk1
	shared, _ := filepath.Abs(dirs[0])
	for _, dir := range dirs {
		absolute, _ := filepath.Abs(dir) // if this fails, so does the start
		stems = append(stems, words(filepath.Base(absolute))...)
		for shared != "/" && shared != "." && !strings.HasPrefix(absolute, shared+"/") {
			shared = filepath.Dir(shared)
		}
	}
	for parents = append(parents, shared); shared != filepath.Dir(shared); parents = append(parents, shared) {
		shared = filepath.Dir(shared)
	}

	for _, parent := range parents {
		entries, _ := os.ReadDir(parent) // a store there would be out of reach too
		for _, entry := range entries {
			if isLiteral(entry.Name()) && isLiteral(entry.Name()+"/data") {
				continue
			}
			for _, name := range dataBelow(parent, entry.Name()) {
				isStem := func(word string) bool { return slices.Contains(stems, word) }
				isSimilar := len(stems) == 0 || slices.ContainsFunc(words(name), isStem)
				if isSimilar || strings.Contains(name, "$") { // a variable can stand for any name
					found = append(found, filepath.Join(parent, name))
				}
			}
		}
	}
	// A misspelling right beside the folders is the likeliest. Others may belong to other servers.
	first, _ := filepath.Abs(dirs[0]) // as above
	isElsewhere := func(dir string) bool { return filepath.Dir(dir) != filepath.Dir(first) }
	if beside := slices.DeleteFunc(slices.Clone(found), isElsewhere); len(beside) > 0 {
		found = beside
	}
	slices.Sort(found)
	return slices.Compact(found)
}

func words(name string) []string {
	return strings.FieldsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) })
}

func isLiteral(text string) bool {
	dir, _ := path(text) // "" after an error
	return dir == text
}

// dataBelow returns the folders with data in and below the entry top of parent, relative to parent.
func dataBelow(parent, top string) (names []string) {
	searched := 0
	_ = filepath.WalkDir(filepath.Join(parent, top), func(dir string, entry fs.DirEntry, err error) error {
		searched++
		switch {
		case searched > maxSearched:
			return fs.SkipAll
		case err == nil && entry.IsDir() && hasData(dir):
			names = append(names, strings.TrimPrefix(dir, parent))
			return fs.SkipDir
		}
		return nil
	})
	return names
}

// errDataUnderName returns the error for a text whose names, taken literally, are folders with data.
func errDataUnderName(text string, names []string) error {
	return fmt.Errorf("%q does not mean the folder with exactly that name, but data were stored there, so nothing was "+
		"done. They may not be on the disks that you intended. To go on with them, write %s instead",
		text, urls(names))
}

// urls returns the spelling of paths that no shell, setting or Parse changes.
func urls(paths []string) string {
	var list []string
	for _, p := range paths {
		list = append(list, fileURL(p))
	}
	return strings.Join(list, " ")
}

func fileURL(dir string) string {
	absolute, _ := filepath.Abs(dir) // it is only for a message
	return "file://" + strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(absolute))
}

// hasData reports whether dir belongs to a store, an om, a datanode or a backup.
func hasData(dir string) bool {
	signs := []string{"om/om.id", "label", "datanode-1", ".mini-ozone", "om.id", "datanode.id", "slot-0", "key.copy"}
	return slices.ContainsFunc(signs, func(sign string) bool { return exists(filepath.Join(dir, sign)) })
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// datanodeID returns the id that all disks of a separate datanode share, or "".
func datanodeID(dir string) string {
	id, _ := os.ReadFile(filepath.Join(dir, "datanode.id"))
	return string(id)
}
