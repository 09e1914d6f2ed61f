// Package dataformat names the format of directories, backups and connections, and recognises the format of the
// unpublished builds before it. Their data are never converted, and never changed.
package dataformat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

const (
	// Version is the format of this build, and the first that a release has. Directories, backups and the first bytes
	// of connections state it where older builds look, so these builds refuse them too.
	Version = 2
	// Older is the format of the unpublished builds before the first release.
	Older = 1
)

// ErrOlder is wrapped by the error for a directory or a backup in the older format.
var ErrOlder = errors.New("the data have the format of an unpublished build, which this version cannot read; " +
	"they were left as they are")

// CheckDir returns ErrOlder if an older build has used dir: as the directory of an om or a datanode, as the parent of
// the slots of datanodes, or as a folder of a store. It only reads. Call it before anything is written to dir, even a
// lock file. A file that is damaged or cannot be read is no sign of an older build; its owner reports the fault.
func CheckDir(dir string) error {
	older := isOlderOM(dir) || isOlderOM(filepath.Join(dir, "om"))
	for _, datanode := range []string{".", "slot-0", "datanode-1"} {
		older = older || isOlderDatanode(filepath.Join(dir, datanode))
	}
	if older {
		return ozerr.Wrap(ozerr.InvalidArgument, ErrOlder, "%s", dir)
	}
	return nil
}

// isOlderOM reports whether om.id has only the id. This build writes the format before it.
func isOlderOM(dir string) bool {
	id, complete := strings.CutSuffix(read(dir, "om.id"), "\n")
	isOneWord := id != "" && !strings.ContainsAny(id, " \n")
	return complete && isOneWord
}

func isOlderDatanode(dir string) bool {
	return read(dir, "version") == fmt.Sprintln(Older) && read(dir, "datanode.id") != ""
}

func read(dir, name string) string {
	content, _ := os.ReadFile(filepath.Join(dir, name))
	return string(content)
}
