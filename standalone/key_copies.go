package standalone

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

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

// recoverKeyFiles restores key files from their spare copies if the disk has lost their content (keyfile.ErrLost), and
// the secret key also if its file is gone. Other missing or edited files are left alone, because an operator may have
// changed them.
func (f *oneFolder) recoverKeyFiles() error {
	for path, spare := range keyCopies(f.c.DataDir()) {
		spareContent, err := keyfile.Read(spare)
		if err != nil || !disks.IsValidKeyFile(filepath.Base(path), spareContent) {
			continue // there is no usable copy; if the key is lost too, its server says what to do
		}
		present, err := keyfile.Read(path)
		if err == nil && !keyfile.Keeps(present, spareContent) {
			f.c.opts.Log.Warn().Str("file", path).Str("copy", spare).Msg("a key file lacks a key that its copy has")
		}
		if !errors.Is(err, keyfile.ErrLost) && !f.isMissingSecretKey(path) {
			continue
		}
		if err := atomicfile.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			return err
		}
		if err := atomicfile.ReplaceFile(path, spareContent, atomicfile.Sync); err != nil {
			return err
		}
		f.c.opts.Log.Warn().Str("file", path).Msg("replaced a damaged or missing key file with its copy")
	}
	return nil
}

// isMissingSecretKey reports whether path is the file of the secret key, and is gone although no setting explains why.
// The file lies in om's folder, so a recovery of the metadata leaves the store without it.
func (f *oneFolder) isMissingSecretKey(path string) bool {
	if path != filepath.Join(f.c.DataDir(), disks.SecretKey) || f.c.secretKeyConfigured() || f.hasLostSecretKeys() {
		return false
	}
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// hasLostSecretKeys reports whether the operator has told om to start without a key that stored secrets need.
func (f *oneFolder) hasLostSecretKeys() bool {
	return len(f.c.opts.Conf.Strings("ozone.om.s3.secret.key.lost")) > 0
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

	// No data depend on the admin key. The old copy of the secret key is expendable only if om has verified at startup
	// that it can decrypt all secrets.
	isVerified := f.c.Secure() && !f.hasLostSecretKeys()
	if filepath.Base(keyPath) == filepath.Base(disks.SecretKey) && !isVerified {
		if err := f.setAsideSecretKeyCopy(keyPath, sparePath); err != nil {
			return err
		}
	}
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

// setAsideSecretKeyCopy renames the spare copy of the secret key, unless the key file has all keys of the copy.
func (f *oneFolder) setAsideSecretKeyCopy(keyPath, sparePath string) error {
	spare, err := os.ReadFile(sparePath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && !isMovedAway(keyPath) {
		if present, _ := keyfile.Read(keyPath); keyfile.Keeps(present, spare) { // an unreadable file has no keys
			return nil
		}
	}
	saved := fmt.Sprintf("%s.old-%d", sparePath, time.Now().UnixNano())
	if err := os.Rename(sparePath, saved); err != nil {
		return err
	}
	f.c.opts.Log.Warn().Str("file", saved).Msg("set aside the old copy of secret.key; " +
		"keep the file, and append its lines to secret.key if the access keys of users fail in secure mode")
	return nil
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
