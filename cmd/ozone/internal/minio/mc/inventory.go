package mc

import (
	"context"
	"math"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// inventory has the size and the date of each file in a folder, to compare it with another. It keeps no names, so that
// millions of files fit. Merging two listings would need even less, but stores and disks sort names differently.
type inventory struct {
	dir       folder
	files     transfer.Names[inventoried]
	unusable  skippedFiles // entries that cannot be followed, such as dangling links
	unmatched int
}

type inventoried struct {
	size      int64
	second    uint32 // of the last change, since 1970
	isMatched bool
}

func takeInventory(ctx context.Context, dir folder) (_ *inventory, err error) {
	v := &inventory{dir: dir}
	v.unusable, err = splitListError(dir.list(ctx, func(name string, file entry) error {
		second := min(max(file.modified.Unix(), 0), math.MaxUint32)
		v.files.Add(name, inventoried{size: file.size, second: uint32(second)})
		v.unmatched++
		return nil
	}))
	return v, err
}

// match returns a file, and notes that the other folder has its name too.
func (v *inventory) match(name string) (_ entry, exists bool) {
	file := v.files.Find(name)
	if file == nil {
		return entry{}, false
	}
	if !file.isMatched {
		file.isMatched = true
		v.unmatched--
	}
	return entry{file.size, time.Unix(int64(file.second), 0)}, true
}

// eachUnmatched calls f for the files that match was not asked for. It lists the folder again to learn their names,
// and ignores files that have come since the inventory.
func (v *inventory) eachUnmatched(ctx context.Context, f func(name string) error) error {
	if v.unmatched == 0 {
		return nil
	}
	_, err := splitListError(v.dir.list(ctx, func(name string, _ entry) error {
		if file := v.files.Find(name); file != nil && !file.isMatched {
			return f(name)
		}
		return nil
	}))
	return err
}
