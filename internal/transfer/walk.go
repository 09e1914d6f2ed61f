package transfer

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
)

// ErrLinkToFolder is the problem of a symbolic link that Walk does not follow, because it may lead in a circle.
var ErrLinkToFolder = errors.New("it is a symbolic link to a folder, which needs a command of its own")

// namesAtOnce is how many names of one folder Walk takes from each reading of that folder.
const namesAtOnce = 100_000

// Visitor gets a path below the walked folder, with slashes. For a symbolic link, info describes the file behind it.
// If the entry cannot be followed, as a dangling link, info is nil and problem says why.
type Visitor func(name string, info fs.FileInfo, problem error) error

// Walk calls visit for everything below the folder dir, in the order of the names, and for a folder before its
// entries. dir itself may be a link. An error of visit ends the walk, and so does a folder that cannot be read.
//
// Unlike filepath.WalkDir, Walk needs no more memory for a folder with millions of files.
func Walk(ctx context.Context, dir string, visit Visitor) error {
	return walk(ctx, dir+"/", "", namesAtOnce, visit)
}

// walk visits what is below top+folder. Each of the two ends with a slash, unless it is empty.
func walk(ctx context.Context, top, folder string, atOnce int, visit Visitor) error {
	for after := ""; ; {
		names, err := namesAfter(top+folder, after, atOnce)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := ctx.Err(); err != nil {
				return err
			}
			info, problem := follow(top + folder + name)
			err := visit(folder+name, info, problem)
			if err == nil && problem == nil && info.IsDir() {
				err = walk(ctx, top, folder+name+"/", atOnce, visit)
			}
			if err != nil {
				return err
			}
		}
		if len(names) < atOnce {
			return nil
		}
		after = names[len(names)-1]
	}
}

// namesAfter returns the first n names in dir that sort after the given one. It reads the whole folder each time: some
// file systems skip entries if a folder stays open while a move deletes from it.
func namesAfter(dir, after string, n int) ([]string, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var names []string
	last := "" // once n names are known, the last of them
	for {
		more, err := f.Readdirnames(1024)
		ended := errors.Is(err, io.EOF)
		if err != nil && !ended {
			return nil, err
		}
		for _, name := range more {
			if name > after && (last == "" || name < last) {
				names = append(names, name)
			}
		}
		if ended || len(names) >= 2*n {
			slices.Sort(names)
			if len(names) > n {
				names = slices.Delete(names, n, len(names))
				last = names[n-1]
			}
		}
		if ended {
			return names, nil
		}
	}
}

// follow describes an entry of a folder, or the file to which it links.
func follow(path string) (fs.FileInfo, error) {
	info, err := os.Lstat(path)
	if err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return info, err
	}
	if info, err = os.Stat(path); err == nil && info.IsDir() {
		return nil, ErrLinkToFolder
	}
	return info, err
}
