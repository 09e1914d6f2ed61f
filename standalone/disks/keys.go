package disks

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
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

// KeyCopy returns the name of the copy of a key file. Only a store on one disk has such copies.
func KeyCopy(name string) string { return filepath.Base(name) + ".copy" }

func checksum(key []byte) string {
	sum := sha256.Sum256(bytes.TrimSpace(key))
	return hex.EncodeToString(sum[:8])
}

// chooseKeys finds the right content of each key file, and lets Options.Keys add those that are missing.
func (s *Set) chooseKeys(disks []*Disk) error {
	s.keys = map[string][]byte{}
	if s.o.Role != nil { // keys in a blank folder are left over from an interrupted attempt
		disks = slices.DeleteFunc(slices.Clone(disks), func(d *Disk) bool { return d.blank() })
	}
	for _, name := range keyFiles() {
		key, found, err := chooseKey(name, s.auth.state.Keys[name], disks)
		// In a cluster, Options.Keys takes a lost key from another machine.
		if isReplaceable := s.isGiven(name) || (s.o.Role != nil && !found); err != nil && !isReplaceable {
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

// checkKeysUnchanged returns an error if furnish would overwrite a key that an operator has put on a returning disk.
func (s *Set) checkKeysUnchanged(d *Disk) error {
	for name, inUse := range s.keys {
		own, recorded := d.keys[name], d.label.Keys[name]
		if recorded != "" && checksum(own) != recorded && isOtherKey(name, own, inUse) && !s.isGiven(name) {
			return fmt.Errorf("its %s was changed, and is not the key in use; "+
				"put the right file on all disks, and restart the server", name)
		}
	}
	return nil
}

// furnish is an operation that writes the ListFile and the key files to a disk.
func (s *Set) furnish(d *Disk) error {
	if err := d.claim(); err != nil {
		return err
	}
	for _, name := range keyFiles() {
		if err := d.root.Remove(KeyCopy(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	// The ListFile comes first, because it shows that the other files are the store's. But the only folder of a
	// server that founds a cluster stays usable until it has its label.
	founds := s.o.Role != nil && d.hasOM && d.label.Generation == 0
	if list, _ := d.root.ReadFile(ListFile); string(list) != listText && !founds {
		if err := replaceFile(d.root, ListFile, []byte(listText)); err != nil {
			return err
		}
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
	return nil
}

// replaceKey is an operation that writes a key to a disk. A damaged or outdated file is kept under another name.
func (s *Set) replaceKey(d *Disk, name string, own []byte, has bool) error {
	if has && !s.isGiven(name) {
		aside := fmt.Sprintf("%s.outvoted-%d", name, time.Now().Unix())
		if err := replaceFile(d.root, aside, own); err != nil {
			return err
		}
		s.o.Log.Error().Str("file", filepath.Join(d.Path, name)).Str("kept_as", aside).
			Msg("replaced a damaged or outdated key file with that of the other disks")
	}
	return replaceFile(d.root, name, s.keys[name])
}
