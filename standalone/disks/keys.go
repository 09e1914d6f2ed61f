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
	SecretKey = oldOM + "/secret.key"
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

// chooseKeys finds the right content of each key file, and lets Options.Keys add those that are missing.
func (s *Set) chooseKeys(disks []*Disk) error {
	s.keys = map[string][]byte{}
	// On a machine of a cluster, keys in a blank folder are left over from an interrupted start, and do not count.
	if s.o.Role != nil {
		disks = slices.DeleteFunc(slices.Clone(disks), func(d *Disk) bool { return d.blank() })
	}
	for _, name := range keyFiles() {
		key, found, err := chooseKey(name, s.auth.state.Keys[name], disks)
		// In a cluster, Options.Keys takes a lost key from another machine.
		comesFromCluster := s.o.Role != nil && !found
		isReplaceable := s.isGiven(name) || comesFromCluster
		if err != nil && !isReplaceable {
			return err
		}
		if found && err == nil {
			s.keys[name] = key
		}
	}
	if s.o.Keys != nil {
		if err := s.o.Keys(s.keys); err != nil {
			return err
		}
	}
	s.auth.state.Keys = map[string]string{}
	for name, key := range s.keys {
		s.auth.state.Keys[name] = checksum(key)
	}
	return nil
}

// isGiven reports whether a key file only repeats a setting, so that operators do not change the file.
func (s *Set) isGiven(name string) bool { return s.o.Role != nil && name == AdminKey }

// checkKeysUnchanged protects a new key on a returning disk, which writeKeyFiles would overwrite with the key in use.
// It returns an error if the disk may have such a key.
func (s *Set) checkKeysUnchanged(d *Disk) error {
	for name, inUse := range s.keys {
		onDisk := d.keys[name]
		sumInLabel := d.label.Keys[name]
		if sumInLabel == "" || s.isGiven(name) {
			continue
		}
		wasEdited := checksum(onDisk) != sumInLabel
		// In a cluster, any one disk can start its machine. If this disk last ran without all those that are in use
		// now, it may have got a newer key then, although its own label agrees with the file.
		ranAlone := d.label.hasLeftJournal() && len(common(d.label.InUse, s.committed().InUse)) == 0
		mayBeNewer := wasEdited || ranAlone
		if mayBeNewer && isOtherKey(name, onDisk, inUse) {
			return fmt.Errorf("its %s was changed, and is not the key in use; "+
				"put the right file on all disks, and restart the server", name)
		}
	}
	return nil
}

// writeKeyFiles is an operation that writes the ListFile and the key files to a disk.
func (s *Set) writeKeyFiles(d *Disk) error {
	if err := d.claim(); err != nil {
		return err
	}
	dropErr := s.dropKeyCopies(d)
	setAsideErr := s.setAsideRemovedKeys(d)
	if err := cmp.Or(dropErr, setAsideErr); err != nil {
		return err
	}
	// The ListFile is written before the keys. After a crash, it shows that the files in the folder are the store's.
	if err := s.writeListFile(d); err != nil {
		return err
	}
	if d.markedNew {
		_ = d.root.Remove(NewFile) // a leftover file is harmless
	}
	for name, right := range s.keys {
		if own, has := d.keys[name]; !has || checksum(own) != checksum(right) {
			if err := s.replaceKey(d, name, own, has); err != nil {
				return err
			}
		}
	}
	if err := CopyMasterKeys(d.root, s.keys[SSEKey], s.o.Log); !isFull(err) {
		return err
	}
	return nil // the old copy stays until a start finds space
}

// writeListFile is an operation that marks a folder as one of several disks.
func (s *Set) writeListFile(d *Disk) error {
	list, _ := d.root.ReadFile(ListFile) // an unreadable file is treated like a missing one
	if string(list) == listText {
		return nil
	}
	hasLabel := d.label.Generation > 0
	foundsCluster := s.o.Role != nil && d.hasOM
	if foundsCluster && !hasLabel { // until the folder has its label, it must stay usable as a single server
		return nil
	}
	err := replaceFile(d.root, ListFile, []byte(listText))
	if isFull(err) && hasLabel { // the label marks the folder until there is space
		return nil
	}
	return err
}

// dropKeyCopies is an operation that deletes the copies that a store with one folder had of its key files. A copy stays
// if it has a key that is not in use, because that copy may be the last one.
func (s *Set) dropKeyCopies(d *Disk) error {
	for name, inUse := range s.keys {
		spare, err := d.root.ReadFile(KeyCopy(name))
		if err != nil { // there is no copy, or its keys are unknown
			continue
		}
		if name == SSEKey { // CopyMasterKeys looks after that copy
			continue
		}
		mayBeNeeded := name != AdminKey && !keyfile.Keeps(inUse, spare) // no data depends on an admin key
		if mayBeNeeded {
			continue
		}
		if err := d.root.Remove(KeyCopy(name)); err != nil {
			return err
		}
	}
	return nil
}

// setAsideRemovedKeys is an operation that renames outdated key files on a returning disk. The operator may have
// removed a key from the other disks while this disk was absent. If the file stayed, the next start would take it for a
// new key, and copy it back to all disks.
func (s *Set) setAsideRemovedKeys(d *Disk) error {
	for name, content := range d.keys {
		_, isInUse := s.keys[name]
		differsFromLabel := checksum(content) != d.label.Keys[name]
		if isInUse || differsFromLabel {
			continue
		}
		renameErr := d.root.Rename(name, setAsideName(name))
		syncErr := syncFile(d.root, filepath.Dir(name))
		if err := cmp.Or(renameErr, syncErr); err != nil {
			return err
		}
		s.o.Log.Error().Str("file", filepath.Join(d.Path, name)).
			Msg("renamed a key file that was removed from the other disks")
	}
	return nil
}

// setAsideName returns the name under which a key file is set aside.
func setAsideName(name string) string { return fmt.Sprintf("%s.outvoted-%d", name, time.Now().Unix()) }

// replaceKey is an operation that writes the key in use to a disk. If the disk has a damaged or outdated file (hasOld),
// its content old is kept under another name, unless the file only repeats a setting.
func (s *Set) replaceKey(d *Disk, name string, old []byte, hasOld bool) error {
	if hasOld && !s.isGiven(name) {
		aside := setAsideName(name)
		if err := replaceFile(d.root, aside, old); err != nil {
			return err
		}
		s.o.Log.Error().Str("file", filepath.Join(d.Path, name)).Str("kept_as", aside).
			Msg("replaced a damaged or outdated key file with that of the other disks")
	}
	return replaceFile(d.root, name, s.keys[name])
}
