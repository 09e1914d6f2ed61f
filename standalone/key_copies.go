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

// recoverKeyFiles restores key files from their spare copies if the disk has lost their content (keyfile.ErrLost). A
// missing or edited file is left alone, because an operator may have changed it.
func (f *oneFolder) recoverKeyFiles() error {
	for path, spare := range keyCopies(f.c.DataDir()) {
		spareContent, err := keyfile.Read(spare)
		if err != nil {
			continue // there is no usable copy; if the key is lost too, its server says what to do
		}
		present, err := keyfile.Read(path)
		if err == nil && !keyfile.Keeps(present, spareContent) {
			f.c.opts.Log.Warn().Str("file", path).Str("copy", spare).Msg("a key file lacks a key that its copy has")
		}
		if !errors.Is(err, keyfile.ErrLost) {
			continue
		}
		if err := atomicfile.ReplaceFile(path, spareContent, atomicfile.Sync); err != nil {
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

// updateKeyCopy updates the spare copy of one of the store's three key files: the master keys, the secret key or the
// admin key. If the operator has moved the file out of the folder, the copy is deleted too. om must be running already.
func (f *oneFolder) updateKeyCopy(keyPath, sparePath string, masterKeysInUse *sse.Keyring) error {
	// Losing a master key makes encrypted objects unreadable, so that copy is never blindly overwritten or deleted.
	if filepath.Base(keyPath) == disks.SSEKey {
		return f.updateMasterKeyCopy(keyPath, masterKeysInUse)
	}

	// Here the old copy is expendable. No data depends on the admin key, and om has verified the secret key at startup.
	if isMovedAway(keyPath) {
		return os.RemoveAll(sparePath)
	}
	key, err := keyfile.Read(keyPath)
	if err != nil {
		return err
	}
	spareKey, _ := keyfile.Read(sparePath) // a missing or damaged copy is replaced
	if bytes.Equal(spareKey, key) {
		return nil
	}
	return atomicfile.ReplaceFile(sparePath, key, atomicfile.Sync)
}

// updateMasterKeyCopy updates the spare copy of the master key file at path. inUse has the keys that the gateway has
// loaded.
func (f *oneFolder) updateMasterKeyCopy(path string, inUse *sse.Keyring) error {
	folder, err := os.OpenRoot(f.c.DataDir())
	if err != nil {
		return err
	}
	defer folder.Close()
	if isMovedAway(path) {
		// The operator wants no keys beside the data, so the copy should go too. DropMasterKeyCopy keeps it if it has a
		// key that inUse lacks, because it may then be the only way to decrypt some objects.
		return disks.DropMasterKeyCopy(folder, inUse, f.c.opts.Log)
	}
	content, err := keyfile.Read(path)
	if err != nil {
		return err
	}
	return disks.CopyMasterKeys(folder, content, f.c.opts.Log)
}

// isMovedAway reports whether a key file is gone, or has been replaced by a symbolic link or a pipe.
func isMovedAway(path string) bool {
	info, err := os.Lstat(path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return !info.Mode().IsRegular()
}
