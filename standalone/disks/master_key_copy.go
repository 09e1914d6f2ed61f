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

// CopyMasterKeys makes the copy in a folder equal to inUse, the content of the key file. Keys that only the old copy
// has are saved first. An unreadable copy may have such keys too, and is renamed.
func CopyMasterKeys(folder *os.Root, inUse []byte, log zerolog.Logger) error {
	if _, err := sse.ParseKeyring(inUse); err != nil {
		return nil // the keys are configured, or the gateway will refuse the file
	}
	old, err := folder.ReadFile(KeyCopy(SSEKey))
	dropped := keyfile.Dropped(inUse, old)
	switch {
	case bytes.Equal(old, inUse) && !isPublic(folder, KeyCopy(SSEKey)): // a public copy is rewritten as private
		return nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		saved := fmt.Sprintf("%s.removed-unreadable-%d", SSEKey, time.Now().UnixNano())
		if err := folder.Rename(KeyCopy(SSEKey), saved); err != nil {
			return err
		}
		log.Warn().Err(err).Str("file", filepath.Join(folder.Name(), saved)).
			Msg(`renamed an unreadable copy of the master keys; delete the file if "ozone admin check" passes`)
	case len(bytes.Trim(dropped, "\x00")) > 0: // a zeroed sector has no key
		saved := keyfile.RemovedName(SSEKey, dropped)
		if err := replaceFile(folder, saved, dropped); err != nil {
			return err
		}
		log.Warn().Str("file", filepath.Join(folder.Name(), saved)).Msg("saved the keys that were removed from " +
			SSEKey + `; delete the file if "ozone admin check" passes, and otherwise append its lines to ` + SSEKey)
	}
	return replaceFile(folder, KeyCopy(SSEKey), inUse)
}

// isPublic reports whether every user of the machine has access to a file.
func isPublic(folder *os.Root, name string) bool {
	info, err := folder.Stat(name)
	return err == nil && info.Mode()&0o007 != 0
}

// DropMasterKeyCopy deletes the copy in a folder if all its keys are known to be among the configured keys.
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

// DropMasterKeyCopies deletes the copies of master keys that an operator has moved from the disks to the settings.
func (s *Set) DropMasterKeyCopies(ctx context.Context, configured *sse.Keyring) error {
	if _, isOnDisks := s.keys[SSEKey]; isOnDisks || configured == nil {
		return nil
	}
	return onAll(ctx, s.o.patience, s.InUse(), func(d *Disk) error {
		return DropMasterKeyCopy(d.root, configured, s.o.Log)
	})
}
