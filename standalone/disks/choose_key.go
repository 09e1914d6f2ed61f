// The copies of a key file can differ for three reasons. A copy is outdated if its disk was absent during a change,
// which the label of that disk shows. A copy is damaged if it is no other key, and no other disk has the same content.
// Any other difference is the work of an operator.
//
// Invariant: only outdated and damaged copies are replaced, so an operator's change of a key is never reverted.

package disks

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// keyCopies sorts the disks by their copy of one key file.
type keyCopies struct {
	name     string
	current  []*Disk // have the key that the newest label records
	other    []*Disk // have a content that no label explains
	removed  []*Disk // lack the file, although their label records it
	unusable []*Disk // have an outdated key, or a zeroed sector
}

// classifyKeyCopies groups the disks by the state of their copy of a key file. newestSum is the file's checksum in the
// newest label, or "" if that label has no such key.
func classifyKeyCopies(name, newestSum string, disks []*Disk) keyCopies {
	c := keyCopies{name: name}
	for _, d := range disks {
		key, has := d.keys[name]
		sumInOwnLabel := d.label.Keys[name]
		if !has {
			if sumInOwnLabel != "" {
				c.removed = append(c.removed, d)
			}
			continue
		}
		fileSum := checksum(key)
		isZeroed := bytes.HasPrefix(key, []byte{0})
		switch {
		case fileSum == newestSum:
			c.current = append(c.current, d)
		case fileSum == sumInOwnLabel && newestSum == "":
			continue // the key was removed while this disk was absent, see setAsideRemovedKeys
		// The key was changed while this disk was absent. But if the disk has run without the others, its key may be
		// the newer one.
		case fileSum == sumInOwnLabel && !ranApart(d, disks, name):
			c.unusable = append(c.unusable, d)
		case isZeroed: // key files are text, so the sector is damaged
			c.unusable = append(c.unusable, d)
		default: // edited by an operator, or damaged in another way
			c.other = append(c.other, d)
		}
	}
	return c
}

// ranApart reports whether a disk of a cluster's machine has last run without any of the disks that have another key.
// Each disk can start that machine by itself, so their labels do not show which key is the newer one.
func ranApart(d *Disk, all []*Disk, name string) bool {
	if !d.label.hasLeftJournal() { // the disk is not in a cluster
		return false
	}
	for _, other := range all {
		hasOtherKey := checksum(other.keys[name]) != d.label.Keys[name]
		ranTogether := slices.Contains(d.label.InUse, other.label.Disk)
		if hasOtherKey && ranTogether {
			return false
		}
	}
	return true
}

// chooseKey decides which content of a key file is right, given the copies on the disks. newestSum is the file's
// checksum in the newest label. found reports whether any disk has a usable copy. If the copies contradict each other,
// found is true and the error says so.
func chooseKey(name, newestSum string, disks []*Disk) (key []byte, found bool, err error) {
	c := classifyKeyCopies(name, newestSum, disks)
	if len(c.current) > 0 {
		key = c.current[0].keys[name]
		return key, true, c.checkUnchanged(key)
	}
	// No disk has the recorded key. The operator may have replaced it everywhere, and then the new files must agree.
	candidates := c.changed(nil)
	// Without a valid new key, fall back to the invalid files. The server that needs the key then says what is wrong.
	if len(candidates) == 0 {
		candidates = c.other
	}
	switch {
	case len(candidates) > 0 && c.countSame(candidates[0]) == len(candidates):
		return candidates[0].keys[name], true, nil
	case len(candidates) > 0:
		return nil, true, ozerr.New(ozerr.InvalidRequest, "%s differ, but each disk needs the same keys. Copy the "+
			"right file to all folders, and keep the others in a safe place; then start again", c.paths(candidates))
	case len(c.unusable) > 0:
		return nil, false, ozerr.New(ozerr.InvalidRequest, "every copy of a key is damaged or outdated: %s. Mount a "+
			"disk that has the key, or replace these files with your copy of the key; then start again",
			c.paths(c.unusable))
	}
	return nil, false, nil
}

// checkUnchanged returns an error if an operator has changed or removed the current key on only some of the disks.
func (c keyCopies) checkUnchanged(current []byte) error {
	if changed := c.changed(current); len(changed) > 0 {
		return ozerr.New(ozerr.InvalidRequest, "a key is new in %s, but still the old one in %s. Nothing was changed. "+
			"Copy the file that you want over the others, then start again", c.paths(changed), c.paths(c.current))
	}
	if len(c.removed) > 1 { // a single missing file counts as damage, and is written again
		return ozerr.New(ozerr.InvalidRequest, "%s were removed, but not %s. Nothing was changed. Copy the file back, "+
			"or move it off the remaining disks too; then start again", c.paths(c.removed), c.paths(c.current))
	}
	return nil
}

// changed returns the disks on which an operator has replaced the current key, which is nil if no disk has that key.
func (c keyCopies) changed(current []byte) []*Disk {
	return slices.DeleteFunc(slices.Clone(c.other), func(d *Disk) bool {
		// Damage produces neither a new valid key, nor the same content on two disks.
		isDamaged := !isOtherKey(c.name, d.keys[c.name], current) && c.countSame(d) == 1
		return isDamaged
	})
}

// countSame returns how many disks of c.other have the same content as d.
func (c keyCopies) countSame(d *Disk) (count int) {
	for _, o := range c.other {
		if checksum(o.keys[c.name]) == checksum(d.keys[c.name]) {
			count++
		}
	}
	return count
}

func (c keyCopies) paths(disks []*Disk) string {
	var paths []string
	for _, d := range disks {
		paths = append(paths, filepath.Join(d.Path, c.name))
	}
	return strings.Join(paths, " ")
}

// isOtherKey reports whether the content of a key file is valid, and is neither key nor a damaged copy of key.
func isOtherKey(name string, content, key []byte) bool {
	// The file of the master keys has its own format, so for that file the second result counts.
	_, err := keyfile.ParseList(string(content))
	if name == SSEKey {
		_, err = sse.ParseKeyring(content)
	}
	if err != nil {
		return false
	}
	// A flipped bit often turns one hex digit into another, which leaves the file valid.
	return checksum(content) != checksum(key) && !differsInOneByte(content, key)
}

// differsInOneByte recognises a flipped bit, which often turns one hex digit into another.
func differsInOneByte(a, b []byte) bool {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return bytes.Equal(a[i+1:], b[i+1:])
		}
	}
	return false
}
