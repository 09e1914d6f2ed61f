package testenv

import (
	"errors"
	"os"
	"syscall"
)

// DeleteInUse deletes a folder of a running server. os.RemoveAll fails if the server creates a file there after the
// folder was listed, so DeleteInUse then begins again.
func DeleteInUse(dir string) error {
	for {
		if err := os.RemoveAll(dir); !errors.Is(err, syscall.ENOTEMPTY) {
			return err
		}
	}
}
