package disks

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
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
	s.consensus.state.Keys = checksums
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
		recordedSum := s.consensus.state.Keys[name]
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
		keyOnDisk := disk.keys[name]
		if s.keyMayHaveChangedWhileAbsent(disk, name) && isOtherKey(name, keyOnDisk, keyInUse) {
			return fmt.Errorf("its %s was changed, and is not the key in use; "+
				"put the right file on all disks, and restart the server", name)
		}
	}
	return nil
}

// keyMayHaveChangedWhileAbsent reports whether an operator may have changed the named key file on a returning disk. The
// evidence is the disk's label, which has the checksum of each key file as of the disk's last use.
func (s *Set) keyMayHaveChangedWhileAbsent(disk *Disk, name string) bool {
	sumAtLastUse := disk.label.Keys[name]
	if sumAtLastUse == "" {
		return false // the disk had no such key that could have been changed
	}
	if sumNow := checksum(disk.keys[name]); sumNow != sumAtLastUse {
		return true
	}
	// A match proves nothing if the server has meanwhile run on this disk without the others. Had the operator changed
	// the key for that run, the server would have updated the checksum in the label too.
	return s.hasRunSeparately(disk)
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

// writeKeyFiles makes the key files on a disk match the keys in use, and records the mode. If the disk is new, it also
// sets up the folder. It may hang, so it must run on the disk's queue (see Disk.enqueue).
func (s *Set) writeKeyFiles(disk *Disk) error {
	if err := disk.createAndLock(); err != nil {
		return err
	}
	if err := s.clearAwayUnusedKeyFiles(disk); err != nil {
		return err
	}
	// Mark the folder before the keys are written. Otherwise, after a crash, they would look like somebody else's
	// files.
	if err := s.markFolderAsOwn(disk); err != nil {
		return err
	}
	if err := s.writeKeysInUse(disk); err != nil {
		return err
	}
	if err := s.opts.Mode.Record(filepath.Join(disk.Path, omDirName)); err != nil { // a full disk must stay in use
		s.opts.Log.Warn().Err(err).Msg("could not record whether the store is secure; the next start tries again")
	}
	return nil
}

// clearAwayUnusedKeyFiles rids a disk of redundant backups of keys, and of keys that the operator has removed from the
// store. It attempts both, and returns the first error.
func (s *Set) clearAwayUnusedKeyFiles(disk *Disk) error {
	dropErr := s.dropKeyBackups(disk)
	setAsideErr := s.setAsideRemovedKeys(disk)
	return cmp.Or(dropErr, setAsideErr)
}

// markFolderAsOwn marks a disk's folder as part of the store. The NewFile, by which the operator has allowed the use of
// the empty folder, has then served its purpose, and is removed.
func (s *Set) markFolderAsOwn(disk *Disk) error {
	if err := s.writeMultiDiskMarker(disk); err != nil {
		return err
	}
	if disk.markedNew {
		_ = disk.root.Remove(NewFile) // the file is harmless if it stays
	}
	return nil
}

// writeKeysInUse writes each key file that is missing or different on a disk. It then updates the disk's backup of the
// master keys for server-side encryption.
func (s *Set) writeKeysInUse(disk *Disk) error {
	// SSEKey sorts before SSEKeyNeeded. If a crash left only that marker, the store would refuse to start.
	for _, name := range slices.Sorted(maps.Keys(s.keys)) {
		keyInUse := s.keys[name]
		keyOnDisk, exists := disk.keys[name]
		if exists && checksum(keyOnDisk) == checksum(keyInUse) { // the checksum ignores surrounding white space
			continue
		}
		if err := s.replaceKey(disk, name, keyOnDisk, exists); err != nil {
			return err
		}
	}

	err := CopyMasterKeys(disk.root, s.keys[SSEKey], s.opts.Log)
	if isFull(err) {
		return nil // the old backup stays until a later start finds space
	}
	return err
}

// writeMultiDiskMarker writes the file that marks a folder as one of several disks, so that a single-folder server
// refuses to start on it. It must run on the disk's queue (see Disk.enqueue).
func (s *Set) writeMultiDiskMarker(disk *Disk) error {
	existing, _ := disk.root.ReadFile(MultiDiskMarker) // an unreadable file is treated like a missing one
	if string(existing) == multiDiskMarkerText {
		return nil
	}
	if s.isBeingConvertedToCluster(disk) {
		return nil // if the conversion fails, the old single-folder server must still be able to start
	}

	err := replaceFile(disk.root, MultiDiskMarker, []byte(multiDiskMarkerText))
	isAlreadyMemberDisk := disk.label.Generation > 0
	if isFull(err) && isAlreadyMemberDisk {
		return nil // an error would cost the store a working disk, so leave the marker to a later start
	}
	return err
}

// isBeingConvertedToCluster reports whether a disk holds a single-folder store that is just becoming part of a cluster.
// The conversion is final once the disk has a label file.
func (s *Set) isBeingConvertedToCluster(disk *Disk) bool {
	hasSingleFolderMetadata := disk.hasOMLog
	hasBegun := s.isInCluster() && hasSingleFolderMetadata
	hasLabel := disk.label.Generation > 0
	return hasBegun && !hasLabel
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
		if isKeyBackupNeeded(name, keysInUse, backup) {
			continue
		}
		if err := disk.root.Remove(backupName); err != nil {
			return err
		}
	}
	return nil
}

// isKeyBackupNeeded reports whether a store on several disks must keep the backup of the named key file. keysInUse and
// backup are the contents of the two files, with one key in each line.
func isKeyBackupNeeded(name string, keysInUse, backup []byte) bool {
	switch name {
	case SSEKey:
		return true // the master keys always have a backup, in case the operator removes one that objects still need
	case AdminKey:
		return false // this key only grants access, so no stored data depends on an old one
	default:
		// Other keys, such as SecretKey for the users' S3 secrets, may have encrypted stored data. So the backup is
		// needed if it has a key that keysInUse lacks.
		areAllStillInUse := keyfile.Keeps(keysInUse, backup)
		return !areAllStillInUse
	}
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
