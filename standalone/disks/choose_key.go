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
	name         string
	current      []*Disk // have the key that the newest label records
	unrecognised []*Disk // have a content that no label explains
	removed      []*Disk // lack the file, although their label records it
	unusable     []*Disk // have an outdated key, or a zeroed sector
}

// classifyKeyCopies groups the disks by the state of their copy of the named key file.
//
// The label of each disk records the checksum that the key had when the disk was last in use. newestSum is the checksum
// in the newest of all labels, or "" if the store no longer has this key. So a file that matches newestSum is current,
// and a file that matches only the label of its own disk has missed a change of the key.
func classifyKeyCopies(name, newestSum string, disks []*Disk) keyCopies {
	copies := keyCopies{name: name}
	for _, disk := range disks {
		content, hasFile := disk.keys[name]
		sumInOwnLabel := disk.label.Keys[name]
		if !hasFile {
			if sumInOwnLabel != "" {
				copies.removed = append(copies.removed, disk)
			}
			continue
		}

		fileSum := checksum(content)
		matchesOwnLabel := fileSum == sumInOwnLabel
		switch {
		case fileSum == newestSum:
			copies.current = append(copies.current, disk)
		case matchesOwnLabel && newestSum == "":
			// The key was removed while this disk was absent. setAsideRemovedKeys deals with the leftover file.
		case matchesOwnLabel && !mayHaveNewerKey(disk, disks, name):
			// The key was changed while this disk was absent.
			copies.unusable = append(copies.unusable, disk)
		case bytes.HasPrefix(content, []byte{0}):
			// Key files are text, so this is a zeroed sector.
			copies.unusable = append(copies.unusable, disk)
		default:
			// The file was edited by an operator, is damaged in another way, or may have a newer key than the others.
			copies.unrecognised = append(copies.unrecognised, disk)
		}
	}
	return copies
}

// mayHaveNewerKey reports whether the named key on a disk may be newer than the different key on other disks, even
// though one of those has the newest label.
//
// That is possible only on a machine of a cluster, which can start with any one of its disks. If the machine has run
// once with only disk A and once with only disk B, their labels do not show which run came last.
func mayHaveNewerKey(disk *Disk, all []*Disk, name string) bool {
	isInCluster := disk.label.hasJoinedCluster()
	if !isInCluster {
		return false
	}
	for _, other := range all {
		hasDifferentKey := checksum(other.keys[name]) != disk.label.Keys[name]
		tookPartInLastRun := slices.Contains(disk.label.InUse, other.label.Disk)
		if hasDifferentKey && tookPartInLastRun {
			return false // both disks had the same key during that run, so the other disk got its key later
		}
	}
	return true
}

// chooseKey decides which content of the named key file is right, given the copies on the disks. newestSum is the
// checksum that the store last recorded for the file. found reports whether any disk has a usable copy. If the copies
// contradict each other, found is true and the error says so.
func chooseKey(name, newestSum string, disks []*Disk) (key []byte, found bool, err error) {
	copies := classifyKeyCopies(name, newestSum, disks)
	switch {
	case len(copies.current) > 0:
		// The recorded key still exists. It is right, unless the operator has begun to replace it on other disks.
		key = copies.current[0].keys[name]
		return key, true, copies.checkUnchanged(key)
	case len(copies.unrecognised) > 0:
		// The recorded key is gone, and the files have a new content. The operator may have replaced the key.
		key, err = copies.chooseReplacement()
		return key, true, err
	case len(copies.unusable) > 0:
		return nil, false, ozerr.New(ozerr.InvalidRequest, "every copy of a key is damaged or outdated: %s. Mount a "+
			"disk that has the key, or replace these files with your copy of the key; then start again",
			copies.paths(copies.unusable))
	}
	return nil, false, nil
}

// chooseReplacement returns the new content of a key file whose recorded key is on no disk any more. It returns an
// error if the disks disagree about the new content. At least one disk must have an unrecognised file.
func (c keyCopies) chooseReplacement() ([]byte, error) {
	var noCurrentKey []byte
	candidates := c.changed(noCurrentKey) // leaves out the files that look damaged rather than edited
	if len(candidates) == 0 {
		// All files look damaged. Use them anyway, so that the server that needs the key says what is wrong with it.
		candidates = c.unrecognised
	}

	allAgree := c.countSame(candidates[0]) == len(candidates)
	if !allAgree {
		return nil, ozerr.New(ozerr.InvalidRequest, "%s differ, but each disk needs the same keys. Copy the "+
			"right file to all folders, and keep the others in a safe place; then start again", c.paths(candidates))
	}
	return candidates[0].keys[c.name], nil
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
	return slices.DeleteFunc(slices.Clone(c.unrecognised), func(d *Disk) bool {
		// Damage produces neither a new valid key, nor the same content on two disks.
		isDamaged := !isOtherKey(c.name, d.keys[c.name], current) && c.countSame(d) == 1
		return isDamaged
	})
}

// countSame returns how many disks of c.unrecognised have the same content as d.
func (c keyCopies) countSame(d *Disk) (count int) {
	for _, o := range c.unrecognised {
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

// isOtherKey reports whether content, read from the named key file, is a valid key that really differs from key, rather
// than the same key or a damaged copy of it.
func isOtherKey(name string, content, key []byte) bool {
	if !isValidKeyFile(name, content) {
		return false
	}
	isSame := checksum(content) == checksum(key) // unlike bytes.Equal, this ignores surrounding white space
	// A flipped bit often turns one hex digit into another, which leaves the file valid.
	return !isSame && !differsInOneByte(content, key)
}

// isValidKeyFile reports whether content has the right format for the named key file.
func isValidKeyFile(name string, content []byte) bool {
	if name == SSEKey {
		_, err := sse.ParseKeyring(content)
		return err == nil
	}
	_, err := keyfile.ParseList(string(content))
	return err == nil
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
