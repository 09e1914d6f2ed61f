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
	"so that they are copied here again"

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
	content, err := vfs.ReadFile(id.fs, path.Join(dir, name), maxIDFile)
	exists := !isNotExist(err)
	copyText := id.readCopy(dir, name)
	hasCopy := copyText != ""
	isDispensable := name == dirsFile // every start writes the list of directories anew

	if err != nil && exists {
		// A bad sector affects only this file, so we can go on if we do not need it. Any other error may mean that the
		// whole disk is failing.
		canDoWithout := hasCopy || isDispensable
		canGoOn := canDoWithout && id.hasBadSector(dir, name)
		if !canGoOn {
			return "", err
		}
	}

	text := strings.TrimSpace(strings.Trim(string(content), "\x00")) // a file that damage has zeroed counts as empty
	if hasCopy && copyText != text {
		id.restoreFromCopy(dir, name, text, copyText)
		return copyText, nil
	}

	isEmpty := exists && text == ""
	if isEmpty && !isDispensable { // no crash can leave an empty file, so this is damage
		return "", refused(dir, "%s is empty; %s", name, remedy)
	}
	return text, nil
}

// restoreFromCopy overwrites a damaged id file with the text of its intact copy, and logs the damage. A failed write is
// only logged, because the copy can still be used.
func (id *identity) restoreFromCopy(dir, name, damagedText, copyText string) {
	err := id.put(dir, name, copyText+"\n")
	id.log.Error().AnErr("error", err).Str("dir", dir).Str("file", name).
		Str("had", fmt.Sprintf("%.60q", damagedText)).Str("has", copyText).
		Msg("restored a damaged file from its copy")
}

func (id *identity) hasBadSector(dir, name string) bool {
	f, err := id.fs.Open(path.Join(dir, name))
	if err != nil {
		return false
	}
	defer f.Close()
	return sectors.IsBad(f, 0)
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

// write replaces an id file. It writes the copy first, from which the next start completes
// an interrupted write.
func (id *identity) write(dir, name, text string) error {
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
