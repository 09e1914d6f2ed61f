package om

import (
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// rememberKeyFile keeps the content of a key file in memory, so that scrubFiles can later detect damage to the file.
// It does nothing if path is "".
func (s *Server) rememberKeyFile(path string) error {
	if path == "" {
		return nil
	}
	if s.cfg.isInMultiDiskServer() {
		return nil // such a server detects damage by comparing the copies of the key on its disks
	}
	content, err := keyfile.Read(path)
	if err != nil {
		return err
	}
	s.keysInUse = append(s.keysInUse, keyInUse{path, content})
	return nil
}

// keyInUse is a key file as it was at the start.
type keyInUse struct {
	path    string
	content []byte
}

// scrubFiles verifies the files of this om, and returns the damage. A key file that has changed is not overwritten,
// because an operator may have prepared it for the next start. The key in use is saved beside it.
func (s *Server) scrubFiles() ([]*ompb.Finding, error) {
	damage, scrubErr := s.node.Scrub() // the key files are checked even if this fails
	for _, key := range s.keysInUse {
		stored, _ := uncached.ReadFile(key.path) // an unreadable file counts as changed
		if keyfile.Keeps(stored, key.content) {
			continue
		}
		saved := keyfile.InUseName(key.path, key.content)
		if _, err := atomicfile.CreateFile(saved, key.content); err != nil {
			saved = "your copy of the key" // the advice below cannot name a file
		}
		damage = append(damage, &ompb.Finding{Severity: ompb.Finding_WARNING, Text: fmt.Sprintf(
			"%s no longer has the key that is in use; unless you have changed the key, replace the file with %s",
			key.path, saved)})
	}
	return damage, scrubErr
}
