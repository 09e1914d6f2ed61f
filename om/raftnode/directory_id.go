package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
)

// idFile is the file in a node's directory that holds three lines: the format, the node's id, and their CRC32C.
const idFile = "om.id"

var errDamagedID = errors.New(idFile + " is damaged; a start of the metadata server writes it again")

func formatLine() string { return fmt.Sprintln("format", dataformat.Version) }

func checksumLine(text string) string { return fmt.Sprintf("%08x\n", crc32c.Sum([]byte(text))) }

func writeID(dir, id string) error {
	text := formatLine() + id + "\n"
	return atomicfile.ReplaceFile(filepath.Join(dir, idFile), []byte(text+checksumLine(text)), atomicfile.Sync)
}

// readID returns the id of the node to which a directory belongs. The error is errDamagedID if the file with the id has
// a bad sector or a wrong checksum.
func readID(dir string) (string, error) {
	path := filepath.Join(dir, idFile)
	content, err := uncached.ReadFile(path)
	if err != nil {
		if hasBadSector := sectors.FindBad(path) != nil; hasBadSector {
			return "", errDamagedID
		}
		return "", err
	}

	id, isValid := parseIDFile(string(content))
	if !isValid {
		// A file in an older format does not parse either, but must not be mistaken for a damaged one.
		if err := dataformat.CheckDir(dir); err != nil {
			return "", err
		}
		return "", errDamagedID
	}
	return id, nil
}

// parseIDFile extracts the node's id from the content of an idFile. The file has three lines: the format version, the
// id, and a checksum of the first two lines.
func parseIDFile(content string) (id string, isValid bool) {
	checksumLength := len(checksumLine("")) // the same for any text
	if len(content) < checksumLength {
		return "", false
	}
	text := content[:len(content)-checksumLength]
	if content != text+checksumLine(text) {
		return "", false
	}
	idLine := strings.TrimPrefix(text, formatLine())
	return strings.TrimSpace(idLine), true
}

// lockDir locks a node's directory, unless it has format 1.
func lockDir(dir string) (*dirlock.Lock, error) {
	if err := dataformat.CheckDir(dir); err != nil {
		return nil, err
	}
	if err := atomicfile.MkdirAll(dir, 0o750); err != nil {
		return nil, err
	}
	return dirlock.Acquire(dir)
}

// claim records that dir belongs to the node id. It fails if dir is known to belong to another node. This catches an
// operator who mixes up directories, which would let a node vote with another node's state.
func claim(dir, id string) error {
	owner, err := readID(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return writeID(dir, id)
	case errors.Is(err, errDamagedID):
		// The owner can no longer be checked. But damage is no sign of a mix-up, so it does not prevent the start.
		return writeID(dir, id)
	case err != nil:
		return err
	case owner != id:
		return fmt.Errorf("%s belongs to metadata server %q, but this is %q: check that directories "+
			"were not swapped and ozone.om.node.id did not change", dir, owner, id)
	}
	return nil
}
