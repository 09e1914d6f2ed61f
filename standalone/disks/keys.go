package disks

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
)

// Names of the key files, of which every disk has a copy.
const (
	AdminKey  = adminkey.FileName
	SecretKey = omDirName + "/secret.key"
	SSEKey    = "sse.key"
	// SSEKeyNeeded is an empty marker file. It records that the store has had keys for SSE-S3, here or elsewhere.
	SSEKeyNeeded = "sse.key.needed"
)

func keyFiles() []string { return []string{AdminKey, SecretKey, SSEKey, SSEKeyNeeded} }

// KeyCopy returns the name of the copy of a key file. A store on several disks copies only the SSEKey.
func KeyCopy(name string) string { return filepath.Base(name) + ".copy" }

func checksum(key []byte) string {
	sum := sha256.Sum256(bytes.TrimSpace(key))
	return hex.EncodeToString(sum[:8])
}

// chooseKeys determines at startup which keys the store uses, and stores them in s.keys. They come from the key files
// on the given disks, and from the callback in the options, which adds any missing keys.
func (s *Set) chooseKeys(disks []*Disk) error {
	if err := s.loadKeysFromDisks(disks); err != nil {
		return err
	}
	if addMissingKeys := s.opts.Keys; addMissingKeys != nil {
		if err := addMissingKeys(s.keys); err != nil {
			return err
		}
	}

	// The store's state records a checksum of each key, by which a later start recognises edited or damaged files.
	checksums := map[string]string{}
	for name, key := range s.keys {
		checksums[name] = checksum(key)
	}
	s.authority.state.Keys = checksums
	return nil
}

// loadKeysFromDisks fills s.keys with the right content of each key file that the disks have. It fails if the copies of
// a file are all unusable or contradict each other, unless the key is available from elsewhere.
func (s *Set) loadKeysFromDisks(disks []*Disk) error {
	if s.isInCluster() {
		// Keys in a folder without any data of a store are left over from an interrupted start, and do not count.
		disks = slices.DeleteFunc(slices.Clone(disks), (*Disk).blank)
	}

	s.keys = map[string][]byte{}
	for _, name := range keyFiles() {
		recordedSum := s.authority.state.Keys[name]
		key, hasUsableCopy, err := chooseKey(name, recordedSum, disks)
		if err != nil {
			comesFromOtherMachine := s.isInCluster() && !hasUsableCopy
			if s.isKeyFromSettings(name) || comesFromOtherMachine {
				continue // the caller obtains this key afterwards
			}
			return err
		}
		if hasUsableCopy {
			s.keys[name] = key
		}
	}
	return nil
}

// isKeyFromSettings reports whether the server generates the named key file from its settings at each start. Operators
// do not edit such a file, so it is always safe to overwrite.
func (s *Set) isKeyFromSettings(name string) bool { return s.isInCluster() && name == AdminKey }

// checkKeysUnchanged returns an error if a disk that returns to the running store may have a newer key than the one in
// use. Admitting the disk would overwrite that key, and so undo an operator's change.
func (s *Set) checkKeysUnchanged(disk *Disk) error {
	for name, keyInUse := range s.keys {
		if s.isKeyFromSettings(name) { // operators do not edit such a file
			continue
		}
		sumAtLastUse := disk.label.Keys[name]
		if sumAtLastUse == "" { // the disk did not have this key when it was last in use
			continue
		}

		keyOnDisk := disk.keys[name]
		wasEdited := checksum(keyOnDisk) != sumAtLastUse
		ranSeparately := s.hasRunSeparately(disk) // the key may have been changed for that run
		mayBeNewer := wasEdited || ranSeparately
		if mayBeNewer && isOtherKey(name, keyOnDisk, keyInUse) {
			return fmt.Errorf("its %s was changed, and is not the key in use; "+
				"put the right file on all disks, and restart the server", name)
		}
	}
	return nil
}

// hasRunSeparately reports whether none of the disks now in use took part in the last run of the given disk. That is
// possible only on a machine of a cluster, which can start with any one of its disks.
func (s *Set) hasRunSeparately(disk *Disk) bool {
	if !disk.label.hasJoinedCluster() {
		return false
	}
	inBothRuns := common(disk.label.InUse, s.committed().InUse)
	return len(inBothRuns) == 0
}

// writeKeyFiles marks a disk's folder as part of the store, and makes its key files match the keys in use. It may hang,
// so it must run on the disk's queue (see Disk.enqueue).
func (s *Set) writeKeyFiles(disk *Disk) error {
	if err := disk.claim(); err != nil { // creates and locks the folder
		return err
	}

	// Clear away key files that the store no longer uses.
	dropErr := s.dropKeyBackups(disk)
	setAsideErr := s.setAsideRemovedKeys(disk)
	if err := cmp.Or(dropErr, setAsideErr); err != nil {
		return err
	}

	// Write the store's marker file before the keys. Otherwise, after a crash, the keys would look like foreign files.
	if err := s.writeListFile(disk); err != nil {
		return err
	}
	if disk.markedNew {
		// The operator created this file to allow the use of the empty folder. It is harmless if it stays.
		_ = disk.root.Remove(NewFile)
	}

	for name, keyInUse := range s.keys {
		keyOnDisk, exists := disk.keys[name]
		if exists && checksum(keyOnDisk) == checksum(keyInUse) {
			continue
		}
		if err := s.replaceKey(disk, name, keyOnDisk, exists); err != nil {
			return err
		}
	}

	// The master keys of server-side encryption also have a backup file on each disk.
	err := CopyMasterKeys(disk.root, s.keys[SSEKey], s.opts.Log)
	if isFull(err) {
		return nil // the old backup stays until a later start finds space
	}
	return err
}

// writeListFile writes the ListFile, a marker with a fixed text that keeps a single-folder server from using the disk's
// folder. It must run on the disk's queue (see Disk.enqueue).
func (s *Set) writeListFile(disk *Disk) error {
	existing, _ := disk.root.ReadFile(ListFile) // an unreadable file is treated like a missing one
	if string(existing) == listText {
		return nil
	}

	// The label is another file, which records the disk's membership. A disk that is just joining has none yet.
	hasLabel := disk.label.Generation > 0

	// If a machine of a cluster has the metadata of a single-folder server, that server is being converted into the
	// cluster. Until the label makes the conversion final, the old server must still be able to start.
	isBeingConverted := s.isInCluster() && disk.hasOM
	if isBeingConverted && !hasLabel {
		return nil
	}

	err := replaceFile(disk.root, ListFile, []byte(listText))
	if isFull(err) && hasLabel {
		return nil // the label is marker enough until there is space
	}
	return err
}

// dropKeyBackups deletes backups of key files that a disk no longer needs. A single-folder store keeps a backup beside
// each key file. Once the store has grown to several disks, the other disks serve that purpose.
//
// It must run on the disk's queue (see Disk.enqueue).
func (s *Set) dropKeyBackups(disk *Disk) error {
	for name, keysInUse := range s.keys {
		backupName := KeyCopy(name)
		backup, err := disk.root.ReadFile(backupName)
		if err != nil {
			continue // there is no backup, or no way to tell whether it is still needed
		}
		if name == SSEKey {
			continue // the master keys keep their backup even on several disks; see CopyMasterKeys
		}

		// A file can hold several keys. Stored data may still depend on a key that survives only in the backup.
		keysOnlyInBackup := keyfile.Dropped(keysInUse, backup)
		protectsData := name != AdminKey
		if protectsData && len(keysOnlyInBackup) > 0 {
			continue
		}
		if err := disk.root.Remove(backupName); err != nil {
			return err
		}
	}
	return nil
}

// setAsideRemovedKeys renames the key files on a disk that the operator removed from the other disks while this disk
// was absent. If such a file stayed, the next start would mistake it for a new key, and copy it back to all disks.
//
// It must run on the disk's queue (see Disk.enqueue).
func (s *Set) setAsideRemovedKeys(disk *Disk) error {
	for name, content := range disk.keys {
		if _, isInUse := s.keys[name]; isInUse {
			continue
		}
		if sumAtLastUse := disk.label.Keys[name]; checksum(content) != sumAtLastUse {
			continue // not a leftover: the file was added or changed since the disk was last in use
		}

		renameErr := disk.root.Rename(name, setAsideName(name))
		syncErr := syncFile(disk.root, filepath.Dir(name))
		if err := cmp.Or(renameErr, syncErr); err != nil {
			return err
		}
		s.opts.Log.Error().Str("file", filepath.Join(disk.Path, name)).
			Msg("renamed a key file that was removed from the other disks")
	}
	return nil
}

// setAsideName returns the name under which a key file is set aside.
func setAsideName(name string) string { return fmt.Sprintf("%s.outvoted-%d", name, time.Now().Unix()) }

// replaceKey writes the key in use to the named key file on a disk. If the file exists, the caller passes its damaged
// or outdated content as oldContent. replaceKey must run on the disk's queue (see Disk.enqueue).
func (s *Set) replaceKey(disk *Disk, name string, oldContent []byte, fileExists bool) error {
	// Save the old content first, so that no key is ever lost. That is unnecessary for a file that the server generates
	// from its settings.
	if fileExists && !s.isKeyFromSettings(name) {
		savedName := setAsideName(name)
		if err := replaceFile(disk.root, savedName, oldContent); err != nil {
			return err
		}
		s.opts.Log.Error().Str("file", filepath.Join(disk.Path, name)).Str("kept_as", savedName).
			Msg("replaced a damaged or outdated key file with that of the other disks")
	}
	return replaceFile(disk.root, name, s.keys[name])
}
