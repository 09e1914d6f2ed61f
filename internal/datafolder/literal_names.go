// Stores exist in folders with names such as "disk{1..4}" and "[DISK]/mnt/disk1". Neither reading such a name rightly
// nor correcting it may start an empty store beside them.

package datafolder

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// newFile is the file with which an operator confirms that a folder gets an empty store.
const newFile = "new"

// special matches the first character or word of a name that path does not take literally.
var special = regexp.MustCompile(`[{*$%\[,;"“]|^[~'‘]|^\w+:`)

// ParseForStore is Parse for all the folders in which a store is about to open or begin. If they have no data, it
// fails if a misspelling of them has some.
func ParseForStore(texts ...string) ([]string, error) {
	dirs, err := Parse(texts...)
	if err != nil || len(dirs) == 0 || machineURL.MatchString(dirs[0]) {
		return dirs, err
	}
	return dirs, CheckBeside(dirs, misspellingsOf(dirs)...)
}

// CheckBeside returns an error if dirs would get an empty store, although one of the others has data. It looks into
// dirs only in that case, because their disks may hang.
func CheckBeside(dirs []string, others ...string) error {
	others = slices.DeleteFunc(others, func(other string) bool { return !hasData(other) })
	isMeant := func(dir string) bool { return hasData(dir) || exists(filepath.Join(dir, newFile)) }
	if len(others) == 0 || slices.ContainsFunc(dirs, isMeant) {
		return nil
	}
	return fmt.Errorf("%s has no store, but %s has one, so nothing was started. To go on with that, write %s instead. "+
		"To begin an empty store, create %[1]s, and an empty file %[4]q in it",
		dirs[0], others[0], urls(others), newFile)
}

// misspellingsOf returns the paths to which a misspelling of dirs may have led. They begin in the working directory, as
// ~/data does, or leave the path that all dirs share at a name such as disk{1..4}. They may not exist.
func misspellingsOf(dirs []string) (paths []string) {
	var names [][]string
	for _, dir := range dirs {
		absolute, _ := filepath.Abs(dir) // if this fails, so does the start
		names = append(names, strings.Split(absolute, "/")[1:])
	}
	search := func(parent, meant string) {
		entries, _ := os.ReadDir(parent) // a store there would be out of reach too
		for _, entry := range entries {
			at := special.FindStringIndex(entry.Name())
			if at == nil || !strings.HasPrefix(meant, entry.Name()[:at[0]]) {
				continue
			}
			for _, own := range names {
				for skipped := range len(own) + 1 {
					paths = append(paths, filepath.Join(parent, entry.Name(), filepath.Join(own[skipped:]...)))
				}
			}
		}
	}
	if here, err := os.Getwd(); err == nil {
		search(here, "")
	}
	parent := "/"
	for i, name := range names[0] {
		search(parent, name)
		if slices.ContainsFunc(names, func(own []string) bool { return len(own) <= i+1 || own[i] != name }) {
			break
		}
		parent = filepath.Join(parent, name)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// errDataUnderName returns the error for a text whose names, taken literally, are folders with data.
func errDataUnderName(text string, names []string) error {
	return fmt.Errorf("%q does not mean the folder with exactly that name, but data were stored there, so nothing was "+
		"done. They may not be on the disks that you intended. To go on with them, write %s instead", text, urls(names))
}

// urls returns the spelling of paths that no shell, setting or Parse changes.
func urls(paths []string) string {
	var list []string
	for _, p := range paths {
		absolute, _ := filepath.Abs(p) // the caller has just looked into it
		list = append(list, "file://"+strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(absolute)))
	}
	return strings.Join(list, " ")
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
