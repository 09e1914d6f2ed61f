package mc

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// skippedFiles is the error of a listing or a mirror that is complete except for these names. Each has its reason.
type skippedFiles map[string]error

func (s skippedFiles) Error() string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		lines = append(lines, "skipped: "+name+"; "+errorText(s[name]))
	}
	return strings.Join(lines, "\n")
}

// asError returns s as an error, or nil if nothing was skipped.
func (s skippedFiles) asError() error {
	if len(s) == 0 {
		return nil
	}
	return s
}

// splitListError interprets the error of folder.list. Either the listing has reached its end and only left out some
// entries, which are returned in unlisted, or it has failed with fatalErr.
func splitListError(err error) (unlisted skippedFiles, fatalErr error) {
	if errors.As(err, &unlisted) {
		return unlisted, nil
	}
	return nil, err
}

// maxReasons is how many failures an error describes. A wrong policy fails every file of a large source.
const maxReasons = 1000

// failedPaths are the paths in the source of a mirror that could not be listed or copied. It is safe for concurrent
// use.
type failedPaths struct {
	isExcluded func(name string) bool // the failure of such a path is no error

	mu          sync.Mutex
	names       transfer.Names[struct{}]
	reasons     skippedFiles
	undescribed int
}

func (f *failedPaths) add(name string, reason error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.names.Add(name, struct{}{})
	switch {
	case f.isExcluded(name) || f.isExcluded(name+"/"):
	case len(f.reasons) < maxReasons:
		f.reasons[name] = reason
	default:
		f.undescribed++
	}
}

// cover reports whether a name is at or below a failed path.
func (f *failedPaths) cover(name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	// For a/b/c, this looks up a, a/b and a/b/c.
	for i, c := range name + "/" {
		if c == '/' && f.names.Find(name[:i]) != nil {
			return true
		}
	}
	return false
}

// asError returns the failures, or nil.
func (f *failedPaths) asError() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.undescribed > 0 {
		return fmt.Errorf("%w\nand %d more files were skipped", f.reasons, f.undescribed)
	}
	return f.reasons.asError()
}
