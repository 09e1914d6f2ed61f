// Package dataformat names the format of directories, backups and connections, and recognises format 1, whose data
// are never converted, and never changed.
package dataformat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

const (
	// Version is the format of every release. Directories, backups and the first bytes of connections state it in the
	// same place as format 1 does, so programs of that format refuse them too.
	Version = 2
	// Older is the format that no release has had.
	Older = 1
)

// ErrOlder is wrapped by the error for a directory or a backup in the older format.
var ErrOlder = errors.New("the data have the format of an unpublished build, which this version cannot read; " +
	"they were left as they are")

// CheckDir returns ErrOlder if dir holds data of an om or a datanode in the older format. Call it before anything is
// written to dir, even a lock file. CheckDir itself only reads. It ignores damaged and unreadable files, which are
// reported later by the code that needs them.
func CheckDir(dir string) error {
	// dir may belong to a single server, or have a subdirectory for each of several servers. Of numbered
	// subdirectories, only the first is checked.
	omDirs := []string{
		dir,
		filepath.Join(dir, "om"), // if dir is a folder of "ozone server"
	}
	datanodeDirs := []string{
		dir,
		filepath.Join(dir, "slot-0"),     // if several datanode processes share dir
		filepath.Join(dir, "datanode-1"), // if dir is a folder of "ozone server"
	}
	if slices.ContainsFunc(omDirs, isOlderOM) || slices.ContainsFunc(datanodeDirs, isOlderDatanode) {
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
