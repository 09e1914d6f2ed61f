package standalone

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/standalone/disks"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// keyCopies maps the key files of a folder to their copies. A store on one disk has these copies because one bad
// sector would otherwise cost all encrypted objects, or all secrets of users.
func keyCopies(dir string) map[string]string {
	copies := map[string]string{}
	for _, name := range []string{disks.AdminKey, disks.SecretKey, disks.SSEKey} {
		copies[filepath.Join(dir, name)] = filepath.Join(dir, disks.KeyCopy(name))
	}
	return copies
}

// recoverKeyFiles replaces the key files whose content the disk has lost. A missing or edited file is left alone.
func (c *Cluster) recoverKeyFiles() error {
	for path, spare := range keyCopies(c.DataDir()) {
		if _, err := keyfile.Read(path); !errors.Is(err, keyfile.ErrLost) {
			continue
		}
		content, err := keyfile.Read(spare)
		if err != nil {
			continue // the server that needs the key says what to do
		}
		if err := atomicfile.ReplaceFile(path, content, atomicfile.Sync); err != nil {
			return err
		}
		c.opts.Log.Warn().Str("file", path).Msg("replaced a damaged key file with its copy")
	}
	return nil
}

// updateKeyCopies makes the copies equal to the key files with which the store has started.
func (c *Cluster) updateKeyCopies() {
	for path, spare := range keyCopies(c.DataDir()) {
		if err := updateKeyCopy(path, spare); err != nil { // if the disk is full, the next start tries again
			c.opts.Log.Warn().Err(err).Str("file", spare).Msg("could not update the copy of a key file")
		}
	}
}

// updateKeyCopy leaves no copy of a key that the operator has moved elsewhere, with or without a symbolic link.
func updateKeyCopy(path, spare string) error {
	if info, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) || (err == nil && !info.Mode().IsRegular()) {
		return os.RemoveAll(spare)
	}
	content, err := keyfile.Read(path)
	if old, _ := keyfile.Read(spare); err != nil || bytes.Equal(old, content) {
		return err
	}
	return atomicfile.ReplaceFile(spare, content, atomicfile.Sync)
}
