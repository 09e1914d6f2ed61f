// A store also starts with a wrong master key, and an operator may remove a key that objects still need. So each disk
// has a copy of the master keys of the last start.
//
// Invariant: a key leaves that copy only if the key is configured elsewhere, or has been saved in a file of its own.

package disks

import (
	"bytes"
	"context"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// SavedRemovedKeys is the message for the log after master keys were set aside.
const SavedRemovedKeys = "saved the keys that were removed from " + SSEKey +
	`; delete the file if "ozone admin check" passes, and otherwise append its lines to ` + SSEKey

// copyMasterKeys is an operation that brings the copy on a disk up to date. A damaged copy is replaced.
func (s *Set) copyMasterKeys(d *Disk) error {
	old, _ := d.root.ReadFile(KeyCopy(SSEKey))
	inUse := s.keys[SSEKey]
	if _, err := sse.ParseKeyring(inUse); err != nil || bytes.Equal(old, inUse) {
		return nil // the keys are configured, or the gateway will refuse the file
	}
	_, damage := sse.ParseKeyring(old)
	if dropped := keyfile.Dropped(inUse, old); damage == nil && len(dropped) > 0 {
		saved := keyfile.RemovedName(SSEKey, dropped)
		if err := replaceFile(d.root, saved, dropped); err != nil {
			return err
		}
		s.o.Log.Warn().Str("file", filepath.Join(d.Path, saved)).Msg(SavedRemovedKeys)
	}
	return replaceFile(d.root, KeyCopy(SSEKey), inUse)
}

// DropMasterKeyCopies deletes the copies of master keys that an operator has moved from the disks to the settings.
func (s *Set) DropMasterKeyCopies(ctx context.Context, configured *sse.Keyring) error {
	if _, isOnDisks := s.keys[SSEKey]; isOnDisks || configured == nil {
		return nil
	}
	return onAll(ctx, s.o.patience, s.InUse(), func(d *Disk) error {
		text, _ := d.root.ReadFile(KeyCopy(SSEKey))
		if copied, err := sse.ParseKeyring(text); err != nil || !configured.Includes(copied) {
			return nil
		}
		return d.root.Remove(KeyCopy(SSEKey))
	})
}
