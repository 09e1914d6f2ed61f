package place

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrHidden is wrapped by the error for an object or a delete marker that has the name of a folder. MinIO does not
// list what is in such a folder, so whoever can write to the bucket can hide files in this way, even locked ones.
var ErrHidden = errors.New("has the name of a folder of the backup, so MinIO hides the files in that folder")

func hiddenBy(address string) error {
	return fmt.Errorf(`the object or delete marker %s %w: remove all versions of that one name (see "Against `+
		`ransomware" in docs/backup.md)`, address, ErrHidden)
}

// UnlessHidden returns err, unless that is ErrHidden. It is for callers that can do with the files that are listed.
func UnlessHidden(err error) error {
	if errors.Is(err, ErrHidden) {
		return nil
	}
	return err
}

// Files has the sizes with which the versions of each file would have been written.
type Files map[string][]int64

// Has reports whether a file exists with this size.
func (f Files) Has(name string, size uint64) bool { return slices.Contains(f[name], int64(size)) }

// List returns the files below a folder, such as "packs/". They are in subfolders, whose names begin with a digit. If
// some may be hidden, it returns the others and ErrHidden. One listing decides both, because a delete marker can be
// added and removed at any moment.
func (p *Place) List(ctx context.Context, folder string) (Files, error) {
	versions, err := p.files.list(ctx, strings.TrimSuffix(folder, "/"))
	if err != nil {
		return nil, p.explain("list", folder, err)
	}
	files, hidden := Files{}, error(nil)
	for _, v := range versions {
		rest, inside := strings.CutPrefix(v.name, folder)
		if v.name+"/" == folder || (inside && rest >= "0" && rest[0] <= '9' && !strings.Contains(rest, "/")) {
			hidden = hiddenBy(p.String() + "/" + v.name)
		} else if inside && !v.void {
			files[v.name] = append(files[v.name], plainSize(v.size))
		}
	}
	if len(files) == 0 || p.OnDisk() {
		if err := p.checkThere(ctx); err != nil {
			return nil, err
		}
	}
	if hidden != nil {
		return files, hidden
	}
	return files, p.checkPrefix(ctx)
}

// checkPrefix returns ErrHidden if something has the name of the backup's own folder, or of one above it. That hides
// all files, or at a MinIO with several erasure sets only some of them.
func (p *Place) checkPrefix(ctx context.Context) error {
	b, ok := p.files.(*s3Bucket)
	for i := 0; ok && i < len(b.prefix); i++ {
		if b.prefix[i] != '/' {
			continue
		}
		if found, err := b.hasKey(ctx, b.prefix[:i]); err != nil {
			return p.explain("list", "", err)
		} else if found {
			return hiddenBy(b.address(b.prefix[:i]))
		}
	}
	return nil
}
