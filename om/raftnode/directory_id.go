package raftnode

import (
	"cmp"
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

// readID returns the id of the node to which a directory belongs.
func readID(dir string) (string, error) {
	stored, err := uncached.ReadFile(filepath.Join(dir, idFile))
	if err != nil && sectors.FindBad(filepath.Join(dir, idFile)) != nil {
		return "", errDamagedID
	} else if err != nil {
		return "", err
	}
	checksumBytes := len(checksumLine(""))
	text := string(stored[:max(len(stored)-checksumBytes, 0)])
	if string(stored) != text+checksumLine(text) { // either an older format, or damage
		return "", cmp.Or(dataformat.CheckDir(dir), errDamagedID)
	}
	return strings.TrimSpace(strings.TrimPrefix(text, formatLine())), nil
}

// lockDir locks a node's directory, unless an older build has written it.
func lockDir(dir string) (*dirlock.Lock, error) {
	if err := dataformat.CheckDir(dir); err != nil {
		return nil, err
	}
	if err := atomicfile.MkdirAll(dir, 0o750); err != nil {
		return nil, err
	}
	return dirlock.Acquire(dir)
}

// claim records that dir belongs to the node id. It fails if dir belongs to another node, because a node must
// not vote or acknowledge entries with another node's state.
func claim(dir, id string) error {
	stored, err := readID(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, errDamagedID):
		return writeID(dir, id)
	case err != nil:
		return err
	case stored != id:
		return fmt.Errorf("%s belongs to metadata server %q, but this is %q: check that directories "+
			"were not swapped and ozone.om.node.id did not change", dir, stored, id)
	}
	return nil
}
