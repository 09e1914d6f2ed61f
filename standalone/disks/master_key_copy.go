// A store also starts with a wrong master key, and an operator may remove a key that objects still need. So each disk
// has a copy of the master keys of the last start.
//
// Invariant: a key leaves that copy only if the key is configured elsewhere, or has been saved in a file of its own.

package disks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// CopyMasterKeys updates the backup of the master key file in a folder. inUse is the current content of the key file.
// Objects may still need keys that only the old backup has, so such keys are first preserved under another name.
func CopyMasterKeys(folder *os.Root, inUse []byte, log zerolog.Logger) error {
	if _, err := sse.ParseKeyring(inUse); err != nil {
		// There is nothing to back up. Either inUse is empty, because the keys come from the settings instead of a
		// file, or the file is invalid, which the gateway will report.
		return nil
	}

	backupName := KeyCopy(SSEKey)
	oldBackup, readErr := folder.ReadFile(backupName)
	isUpToDate := bytes.Equal(oldBackup, inUse)
	if isUpToDate && !isPublic(folder, backupName) { // a file that all users can access is rewritten to make it private
		return nil
	}

	var preserveErr error
	if readErr != nil && !errors.Is(readErr, fs.ErrNotExist) {
		preserveErr = setAsideUnreadableBackup(folder, readErr, log)
	} else {
		keysOnlyInBackup := keyfile.Dropped(inUse, oldBackup)
		preserveErr = saveRemovedMasterKeys(folder, keysOnlyInBackup, log)
	}
	if preserveErr != nil {
		return preserveErr
	}
	return replaceFile(folder, backupName, inUse)
}

// setAsideUnreadableBackup renames a backup of the master keys that could not be read, because it may hold keys that
// exist nowhere else. It tells the operator, with readErr as the reason.
func setAsideUnreadableBackup(folder *os.Root, readErr error, log zerolog.Logger) error {
	savedName := fmt.Sprintf("%s.removed-unreadable-%d", SSEKey, time.Now().UnixNano())
	if err := folder.Rename(KeyCopy(SSEKey), savedName); err != nil {
		return err
	}
	log.Warn().Err(readErr).Str("file", filepath.Join(folder.Name(), savedName)).
		Msg(`renamed an unreadable copy of the master keys; delete the file if "ozone admin check" passes`)
	return nil
}

// saveRemovedMasterKeys writes the lines that were removed from the master key file to a file of their own, and tells
// the operator. It does nothing if there are no such lines.
func saveRemovedMasterKeys(folder *os.Root, removedLines []byte, log zerolog.Logger) error {
	if len(bytes.Trim(removedLines, "\x00")) == 0 { // zeros come from a damaged sector, and are not a key
		return nil
	}
	savedName := keyfile.RemovedName(SSEKey, removedLines)
	if err := replaceFile(folder, savedName, removedLines); err != nil {
		return err
	}
	log.Warn().Str("file", filepath.Join(folder.Name(), savedName)).Msg("saved the keys that were removed from " +
		SSEKey + `; delete the file if "ozone admin check" passes, and otherwise append its lines to ` + SSEKey)
	return nil
}

// isPublic reports whether every user of the machine has access to a file.
func isPublic(folder *os.Root, name string) bool {
	info, err := folder.Stat(name)
	return err == nil && info.Mode()&0o007 != 0
}

// DropMasterKeyCopy deletes the backup copy of the master key file in a folder, provided that all its keys are among
// the configured keys. Otherwise objects may still need the backup, so it is kept, with a warning.
func DropMasterKeyCopy(folder *os.Root, configured *sse.Keyring, log zerolog.Logger) error {
	text, readErr := folder.ReadFile(KeyCopy(SSEKey))
	if errors.Is(readErr, fs.ErrNotExist) {
		return nil
	}
	copied, parseErr := sse.ParseKeyring(text)
	isDamaged := readErr != nil || parseErr != nil
	if isDamaged || !configured.Includes(copied) {
		log.Warn().Err(readErr).Str("file", filepath.Join(folder.Name(), KeyCopy(SSEKey))).
			Msg("kept a copy of the master keys that is damaged, or has a key that is not in use; " +
				`delete the file if "ozone admin check" passes`)
		return nil
	}
	return folder.Remove(KeyCopy(SSEKey))
}

// DropMasterKeyCopies cleans up after an operator has moved the master keys from their key file to the server's
// settings. Each disk still has a backup copy of that file, which DropMasterKeyCopy deletes if no key is lost that way.
// configured has the keys from the settings, or is nil if there are none.
func (s *Set) DropMasterKeyCopies(ctx context.Context, configured *sse.Keyring) error {
	if _, hasKeyFile := s.keys[SSEKey]; hasKeyFile || configured == nil {
		return nil // the keys have not moved, so the backups are still needed
	}
	return onAll(ctx, s.opts.timeouts, s.InUse(), func(disk *Disk) error {
		return DropMasterKeyCopy(disk.root, configured, s.opts.Log)
	})
}
