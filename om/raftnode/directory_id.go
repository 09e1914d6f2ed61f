package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// idFile is the file in a node's directory that holds the node's id.
const idFile = "om.id"

// claim records id in the directory. It fails if that belongs to another node: votes and
// acknowledgements of one node must not come from the state of another.
func claim(dir, id string) error {
	path := filepath.Join(dir, idFile)
	stored, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return atomicfile.ReplaceFile(path, []byte(id+"\n"), atomicfile.Sync)
	case err != nil:
		return err
	case strings.TrimSpace(string(stored)) != id:
		return fmt.Errorf("%s belongs to om %q, but this is %q: check that directories "+
			"were not swapped and ozone.om.node.id did not change; otherwise %s is damaged: write %s into it",
			dir, strings.TrimSpace(string(stored)), id, path, id)
	}
	return nil
}
