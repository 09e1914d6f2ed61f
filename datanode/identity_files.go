package datanode

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

// copySuffix names the copy of an id file. The file itself is plain text. The copy ends in a checksum, so it reveals a
// damaged file and restores it. This matters because a single wrong bit gives another valid UUID, and under another id
// om would not know the datanode's blocks.
const copySuffix = ".copy"

// remedy is how an operator repairs an id file.
const remedy = "restore its content or, if other datanodes have the blocks, empty the directory, " +
	"so that they are copied here again; that destroys every block that has no other copy"

// copiedFiles are the id files with a copy. The list of directories has none, because it
// changes, and damage in it only reports a missing directory that never existed.
var copiedFiles = [...]string{versionFile, nodeFile, clusterFile}

// ClusterOf returns the id of the cluster to which the datanode in a directory on this machine belongs, "" if there is
// none yet.
func ClusterOf(dir string) (string, error) { return peek(dir, clusterFile) }

// IDOf returns the id of the datanode in a directory on this machine, "" if there is none yet.
func IDOf(dir string) (string, error) { return peek(dir, nodeFile) }

// peek returns the content of an id file without restoring the file, because the directory may be another server's.
func peek(dir, name string) (string, error) {
	id := &identity{fs: vfs.Disk{}}
	if saved := id.readCopy(dir, name); saved != "" {
		return saved, nil
	}
	return id.read(dir, name)
}

// read returns the trimmed content of an id file, or "" if there is no such file.
//
// Most id files have a copy with a checksum. An intact copy takes precedence: if the file is missing or damaged, read
// restores it from the copy.
func (id *identity) read(dir, name string) (string, error) {
	content, readErr := vfs.ReadFile(id.fs, path.Join(dir, name), maxIDFile)
	text := strings.TrimSpace(strings.Trim(string(content), "\x00")) // a file that damage has zeroed counts as empty

	if copyText := id.readCopy(dir, name); copyText != "" {
		// The copy makes up for damage to one file, but must not hide that the whole disk is failing.
		if id.suggestsDiskFailure(readErr, dir, name) {
			return "", readErr
		}
		if text != copyText {
			id.restoreFromCopy(dir, name, text, copyText)
		}
		return copyText, nil
	}

	// There is no intact copy, so the result depends on the file alone.
	switch {
	case isNotExist(readErr):
		return "", nil
	case name == dirsFile:
		// Every start writes this file anew, so it may be empty or lie in a bad sector. Only a failing disk matters.
		if id.suggestsDiskFailure(readErr, dir, name) {
			return "", readErr
		}
		return text, nil
	case readErr != nil:
		return "", readErr
	case text == "": // no crash can leave an empty file, so this is damage
		return "", refused(dir, "%s is empty; %s", name, remedy)
	default:
		return text, nil
	}
}

// suggestsDiskFailure reports whether readErr, the result of reading an id file, may mean that the whole disk is
// failing. A missing file or a bad sector affects only that file.
func (id *identity) suggestsDiskFailure(readErr error, dir, name string) bool {
	if readErr == nil || isNotExist(readErr) {
		return false
	}
	return !id.hasBadSector(dir, name)
}

// restoreFromCopy overwrites a damaged id file with the text of its intact copy, and logs the damage. A failed write is
// only logged, because the copy can still be used.
func (id *identity) restoreFromCopy(dir, name, damagedText, copyText string) {
	err := id.put(dir, name, copyText+"\n")
	id.log.Error().AnErr("error", err).Str("dir", dir).Str("file", name).
		Str("had", fmt.Sprintf("%.60q", damagedText)).Str("has", copyText).
		Msg("restored a damaged file from its copy")
}

// hasBadSector reports whether an id file is known to begin in a bad sector of the disk.
func (id *identity) hasBadSector(dir, name string) bool {
	f, err := id.fs.Open(path.Join(dir, name))
	if err != nil {
		return false // the sector cannot be tested, so it cannot be blamed
	}
	defer f.Close()
	const startOfFile = 0
	return sectors.IsBad(f, startOfFile)
}

// readCopy returns the content of the copy of an id file, "" if it is missing, unreadable
// or damaged.
func (id *identity) readCopy(dir, name string) string {
	b, err := vfs.ReadFile(id.fs, path.Join(dir, name+copySuffix), maxIDFile)
	if text, ok := crc32c.ParseLine(string(b)); err == nil && ok {
		return text
	}
	return ""
}

// write replaces the content of an id file.
func (id *identity) write(dir, name, text string) error {
	// Some id files are protected by a checksummed copy, which wins if the two differ. Write the copy first, so that
	// after a crash in between, the next start completes the change.
	if slices.Contains(copiedFiles[:], name) {
		if err := id.put(dir, name+copySuffix, crc32c.FormatLine(text)); err != nil {
			return err
		}
	}
	return id.put(dir, name, text+"\n")
}

func (id *identity) put(dir, name, content string) error {
	return vfs.WriteFile(id.fs, path.Join(dir, name), []byte(content))
}

// restoreIDFileCopies writes the checksummed copies of the id files in dir that are missing or damaged. Errors are only
// logged, because the datanode works without the copies.
func (id *identity) restoreIDFileCopies(dir string) {
	for _, name := range copiedFiles {
		text, err := id.read(dir, name)
		exists := err == nil && text != ""
		if exists && id.readCopy(dir, name) == "" {
			err = id.put(dir, name+copySuffix, crc32c.FormatLine(text))
		}
		if err != nil {
			id.log.Warn().Err(err).Str("dir", dir).Str("file", name).Msg("copying an id file failed")
		}
	}
}

// LastPathOf returns the path at which a datanode with one directory has last used that directory, or "".
func LastPathOf(dir string) string {
	path, _ := vfs.ReadFile(vfs.Disk{}, filepath.Join(dir, dirsFile), maxIDFile) // the datanode reports a damaged file
	return strings.TrimSpace(string(path))
}
