package coreutils

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
	"github.com/u-root/u-root/pkg/tarutil"
)

// tarArchive defines the flags of a minimal tar, and returns the function that runs it. It supports what "kubectl cp"
// uses: "tar cf - PATH" and "tar -xmf - -C FOLDER".
func tarArchive(f *pflag.FlagSet) func([]string) error {
	create := f.BoolP("create", "c", false, "")
	extract := f.BoolP("extract", "x", false, "")
	list := f.BoolP("list", "t", false, "")
	name := f.StringP("file", "f", "-", "")
	dir := f.StringP("directory", "C", "", "")
	f.BoolP("touch", "m", false, "") // times are never restored
	f.BoolP("verbose", "v", false, "")
	return func(paths []string) error {
		if *create {
			reads := *extract || *list
			if reads || len(paths) == 0 {
				return errUsage
			}
			return withArchive(*name, os.Stdout, os.Create, func(to *os.File) error { return pack(to, *dir, paths) })
		}
		hasOneMode := *extract != *list
		if !hasOneMode || len(paths) > 0 { // only whole archives can be read
			return errUsage
		}
		if *list {
			return withArchive(*name, os.Stdin, os.Open, func(from *os.File) error { return tarutil.ListArchive(from) })
		}
		return withArchive(*name, os.Stdin, os.Open, func(from *os.File) error { return unpack(from, *dir) })
	}
}

// withArchive calls use with the named file, or with standard if the name is "-".
func withArchive(name string, standard *os.File, open func(string) (*os.File, error), use func(*os.File) error) error {
	if name == "-" {
		return use(standard)
	}
	file, err := open(name)
	if err != nil {
		return err
	}
	return errors.Join(use(file), file.Close())
}

// pack writes an archive of the paths, which are relative to dir. As in GNU tar, names lose their leading slashes.
func pack(to io.Writer, dir string, paths []string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	makeRelative := func(h *tar.Header) bool {
		h.Name = strings.TrimLeft(h.Name, "/")
		return true
	}
	return tarutil.CreateTar(to, paths, &tarutil.Opts{ChangeDirectory: dir, Filters: []tarutil.Filter{makeRelative}})
}

// unpack extracts an archive into dir. It fails at an entry that would lie outside of dir.
func unpack(from io.Reader, dir string) error {
	dir = cmp.Or(dir, ".")
	// tarutil calls the filter createParent before it extracts an entry. A filter can only skip the entry, so it leaves
	// its error here, and skips all later entries too.
	var failure error
	createParent := func(h *tar.Header) bool { // an archive need not have entries for its folders
		if !filepath.IsLocal(h.Name) {
			failure = fmt.Errorf("%s is outside of %s", h.Name, dir)
		} else if failure == nil {
			failure = os.MkdirAll(filepath.Join(dir, filepath.Dir(filepath.Clean(h.Name))), 0o755)
		}
		return failure == nil
	}
	err := tarutil.ExtractDir(from, dir, &tarutil.Opts{Filters: []tarutil.Filter{createParent}})
	return errors.Join(failure, err)
}
