package standalone

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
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
func (f *oneFolder) recoverKeyFiles() error {
	for path, spare := range keyCopies(f.c.DataDir()) {
		content, err := keyfile.Read(spare)
		if err != nil {
			continue // the server that needs the key says what to do
		}
		if present, err := keyfile.Read(path); !errors.Is(err, keyfile.ErrLost) {
			if err == nil && !keyfile.Keeps(present, content) {
				f.c.opts.Log.Warn().Str("file", path).Str("copy", spare).Msg("a key file lacks a key that its copy has")
			}
			continue
		}
		if err := atomicfile.ReplaceFile(path, content, atomicfile.Sync); err != nil {
			return err
		}
		f.c.opts.Log.Warn().Str("file", path).Msg("replaced a damaged key file with its copy")
	}
	return nil
}

// updateKeyCopies makes the copies equal to the key files with which the store has started.
func (f *oneFolder) updateKeyCopies(inUse *sse.Keyring) {
	for path, spare := range keyCopies(f.c.DataDir()) {
		if err := f.updateKeyCopy(path, spare, inUse); err != nil { // the next start tries again
			f.c.opts.Log.Warn().Err(err).Str("file", spare).Msg("could not update the copy of a key file")
		}
	}
}

// updateKeyCopy leaves no copy of a key that the operator has moved elsewhere, with or without a symbolic link.
//
// A store also starts with a wrong master key, so master keys that the file has lost are set aside. om refuses a wrong
// secret key, and no data depends on the admin key.
func (f *oneFolder) updateKeyCopy(path, spare string, inUse *sse.Keyring) error {
	if info, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) || (err == nil && !info.Mode().IsRegular()) {
		if filepath.Base(path) == disks.SSEKey && !includesKeysOf(inUse, spare) {
			return nil
		}
		return os.RemoveAll(spare)
	}
	content, err := keyfile.Read(path)
	old, _ := keyfile.Read(spare) // a damaged copy is replaced
	if err != nil || bytes.Equal(old, content) {
		return err
	}
	if filepath.Base(path) == disks.SSEKey && !keyfile.Keeps(content, old) {
		if err := f.setAside(path, keyfile.Dropped(content, old)); err != nil {
			return err
		}
	}
	return atomicfile.ReplaceFile(spare, content, atomicfile.Sync)
}

// includesKeysOf reports whether the master keys in use make a file with master keys dispensable.
func includesKeysOf(inUse *sse.Keyring, path string) bool {
	keys, err := sse.ReadKeyring(path)
	return err != nil || inUse.Includes(keys)
}

// setAside saves the lines that a key file has lost, under a name that other lines do not get.
func (f *oneFolder) setAside(path string, lines []byte) error {
	saved := keyfile.RemovedName(path, lines)
	if _, err := atomicfile.CreateFile(saved, lines); err != nil {
		return err
	}
	f.c.opts.Log.Warn().Str("file", saved).Msg(disks.SavedRemovedKeys)
	return nil
}
