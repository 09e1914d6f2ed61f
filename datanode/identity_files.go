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

// read returns the trimmed content of an id file. Such a file can have a copy with a checksum. If the file is missing,
// unreadable or different, it is restored from that copy. If neither exists, the result is "".
//
// An empty file without a copy is an error, because no crash can leave one. Only the list of directories may be empty.
func (id *identity) read(dir, name string) (string, error) {
	b, err := vfs.ReadFile(id.fs, path.Join(dir, name), maxIDFile)
	missing := isNotExist(err)
	ofCopy := id.readCopy(dir, name)
	mayBeEmpty := missing || name == dirsFile
	if err != nil && !missing {
		// A bad sector costs only this file. Any other error may be a failure of the disk.
		replaceable := ofCopy != "" || name == dirsFile // each start writes the list of directories anew
		if !replaceable || !id.hasBadSector(dir, name) {
			return "", err
		}
	}
	text := strings.TrimSpace(strings.Trim(string(b), "\x00"))
	switch {
	case ofCopy != "" && ofCopy != text: // the copy wins, because only the copy has a checksum
		err := id.put(dir, name, ofCopy+"\n")
		id.log.Error().AnErr("error", err).Str("dir", dir).Str("file", name).Str("had", fmt.Sprintf("%.60q", text)).
			Str("has", ofCopy).
			Msg("restored a damaged file from its copy")
		return ofCopy, nil
	case text == "" && !mayBeEmpty:
		return "", refused(dir, "%s is empty; %s", name, remedy)
	}
	return text, nil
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

// restoreCopies writes the checksummed copies of the id files in dir that are missing or damaged. Errors are only
// logged, because the datanode works without the copies.
func (id *identity) restoreCopies(dir string) {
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
