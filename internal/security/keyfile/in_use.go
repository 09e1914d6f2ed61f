package keyfile

import (
	"bytes"
	"crypto/sha256"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// Keeps reports whether the present content of a key file has every line that the file had when it was loaded.
func Keeps(present, loaded []byte) bool { return len(Dropped(present, loaded)) == 0 }

// Dropped returns the lines that a key file had when it was loaded, and that its present content lacks.
func Dropped(present, loaded []byte) (dropped []byte) {
	lines := map[string]bool{"": true} // an empty line is never missed
	for line := range bytes.Lines(usertext.Decode(present)) {
		lines[usertext.Trim(string(line))] = true
	}
	for line := range bytes.Lines(usertext.Decode(loaded)) {
		if !lines[usertext.Trim(string(line))] {
			dropped = append(dropped, line...)
		}
	}
	return dropped
}

// InUseName returns the name under which a server saves the keys that it has loaded, if their file has lost them.
func InUseName(path string, loaded []byte) string {
	return fmt.Sprintf("%s.in-use-%.4x", path, sha256.Sum256(loaded))
}

// RemovedName returns the name under which a server saves the lines that a key file has lost since the last start.
func RemovedName(path string, lines []byte) string {
	return fmt.Sprintf("%s.removed-%.4x", path, sha256.Sum256(lines))
}
