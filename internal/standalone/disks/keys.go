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
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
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
		if err != nil && s.o.Role == nil { // in a cluster, Options.Keys takes the key from another machine
			return err
		}
		if found {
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

// chooseKey returns the copy of a key whose checksum matches the label. If no copy matches, the operator has changed
// the key or the store has no labels yet. chooseKey then returns the content that a majority of the copies have.
func chooseKey(name, labelled string, disks []*Disk) (key []byte, found bool, err error) {
	votes := map[string]int{}
	var paths, lost []string
	for _, d := range disks {
		if key, ok := d.keys[name]; ok && checksum(key) == labelled {
			return key, true, nil
		} else if len(key) > 0 && key[0] == 0 { // a bad sector has no vote
			lost = append(lost, filepath.Join(d.Path, name))
		} else if ok {
			votes[checksum(key)]++
			paths = append(paths, filepath.Join(d.Path, name))
		}
	}
	for _, d := range disks {
		if key, ok := d.keys[name]; ok && 2*votes[checksum(key)] > len(paths) {
			return key, true, nil
		}
	}
	if len(paths) == 0 && len(lost) > 0 {
		return nil, false, ozerr.New(ozerr.InvalidRequest, "every copy of a key is damaged: %s. Mount a disk that has "+
			"the key, or replace these files with your copy of the key; then start again", strings.Join(lost, " "))
	} else if len(paths) == 0 {
		return nil, false, nil
	}
	return nil, false, ozerr.New(ozerr.InvalidRequest, "%s differ, but each disk needs the same keys. Copy the right "+
		"file to all folders, and keep the others in a safe place; then start again", strings.Join(paths, " "))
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

// replaceKey is an operation that writes a key to a disk. An existing key file is kept under another name, because it
// may hold a new key that the operator has not yet put on all disks.
func (s *Set) replaceKey(d *Disk, name string, own []byte, has bool) error {
	if isGiven := s.o.Role != nil && name == AdminKey; has && !isGiven {
		aside := fmt.Sprintf("%s.outvoted-%d", name, time.Now().Unix())
		if err := replaceFile(d.root, aside, own); err != nil {
			return err
		}
		s.o.Log.Error().Str("file", filepath.Join(d.Path, name)).Str("kept_as", aside).
			Msg("replaced a key that differs from that of the other disks; to change a key, change it on all disks")
	}
	return replaceFile(d.root, name, s.keys[name])
}
