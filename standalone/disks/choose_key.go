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

// classifyKeyCopies groups the disks by the state of their copy of the named key file. newestSum is the checksum that
// the store last recorded for the key, or "" if the store no longer has this key.
func classifyKeyCopies(name, newestSum string, disks []*Disk) keyCopies {
	copies := keyCopies{name: name}
	for _, disk := range disks {
		content, hasFile := disk.keys[name]
		switch {
		case !hasFile:
			if usedToHaveFile := disk.label.Keys[name] != ""; usedToHaveFile {
				copies.removed = append(copies.removed, disk)
			}
		case checksum(content) == newestSum:
			copies.current = append(copies.current, disk)
		case newestSum == "" && isKeyFileUntouched(disk, name):
			// The key was removed while this disk was absent. setAsideRemovedKeys deals with the leftover file.
		case hasMissedKeyChange(disk, disks, name), startsWithZeroedSector(content):
			copies.unusable = append(copies.unusable, disk)
		default: // for example, an operator has edited the file
			copies.unrecognised = append(copies.unrecognised, disk)
		}
	}
	return copies
}

// isKeyFileUntouched reports whether the named key file is as it was when the store last used the disk. The disk's
// label has the checksum from that time.
func isKeyFileUntouched(disk *Disk, name string) bool {
	return checksum(disk.keys[name]) == disk.label.Keys[name]
}

// startsWithZeroedSector reports whether a key file, which should be text, begins with a zero byte.
func startsWithZeroedSector(content []byte) bool { return bytes.HasPrefix(content, []byte{0}) }

// hasMissedKeyChange is called for a disk whose named key file differs from the store's key. It reports whether the
// file is certainly outdated, because the key was changed while the disk was absent.
func hasMissedKeyChange(disk *Disk, allDisks []*Disk, name string) bool {
	// A file that is merely outdated still has the content that it had when the store last used this disk.
	if !isKeyFileUntouched(disk, name) {
		return false // the difference comes from an edit or from damage
	}
	// A single server starts only with a quorum of its disks, so it always knows which key is the latest.
	if !disk.label.hasJoinedCluster() {
		return true
	}
	// A machine of a cluster can start with any one disk. It may have got a new key while it ran on this disk alone, in
	// which case the other disks are the outdated ones. So require evidence of the opposite: another disk once shared
	// this disk's key, and has since moved on from it.
	return hasFormerPeerChangedKey(disk, allDisks, name)
}

// hasFormerPeerChangedKey reports whether the named key file has changed on any of the disk's peers, the disks with
// which it was last in use. At that time they all had the same key, so any difference on a peer has arisen later.
//
// Only checksums are compared, so a peer's file that was damaged or removed counts as changed too.
func hasFormerPeerChangedKey(disk *Disk, allDisks []*Disk, name string) bool {
	// The label describes the store as it was when this disk was last in use.
	peerIDs := disk.label.InUse
	sharedKeySum := disk.label.Keys[name]

	for _, other := range allDisks {
		wasPeer := slices.Contains(peerIDs, other.label.Disk)
		if wasPeer && checksum(other.keys[name]) != sharedKeySum {
			return true
		}
	}
	return false
}

// chooseKey decides which content of the named key file is right, given the copies on the disks. newestSum is the
// checksum of the current key, the one with which the store last ran.
//
// hasCandidate reports whether any copy could be right, and so tells two kinds of error apart. If it is true, copies
// conflict, and the operator must choose. If it is false, the key is lost here, but a machine of a cluster can still
// get the key from the other machines.
func chooseKey(name, newestSum string, disks []*Disk) (key []byte, hasCandidate bool, err error) {
	copies := classifyKeyCopies(name, newestSum, disks)
	switch {
	case len(copies.current) > 0:
		// Keep the current key. But if the operator has changed it on some disks, fail rather than revert that change.
		key = copies.current[0].keys[name]
		return key, true, copies.checkNoPartialChange(key)
	case len(copies.unrecognised) > 0:
		// No disk has the current key, and some have unknown content. The operator may have replaced the key.
		key, err = copies.chooseReplacement()
		return key, true, err
	case len(copies.unusable) > 0:
		// The only copies left are known to be wrong: they have missed a key change, or begin with a zeroed sector.
		return nil, false, ozerr.New(ozerr.InvalidRequest, "every copy of a key is damaged or outdated: %s. Mount a "+
			"disk that has the key, or replace these files with your copy of the key; then start again",
			copies.paths(copies.unusable))
	}
	return nil, false, nil // the store has no such key
}

// chooseReplacement returns the new content of a key file after the operator has replaced the key on all disks. It
// returns an error if the disks disagree about that content.
//
// It chooses among c.unrecognised, the disks whose file has content unknown to the store. There must be at least one.
func (c keyCopies) chooseReplacement() ([]byte, error) {
	// Unknown content comes from an edit or from damage. Prefer the files that look edited: those that hold a
	// well-formed key, or have the same content on two disks.
	candidates := c.editedByOperator(nil /* no old key is left to compare with */)
	if len(candidates) == 0 {
		// All files look damaged. Use them anyway, so that the server that needs the key says what is wrong with it.
		candidates = c.unrecognised
	}

	newKey := candidates[0].keys[c.name]
	if allAgree := countKeyFiles(candidates, c.name, newKey) == len(candidates); !allAgree {
		return nil, ozerr.New(ozerr.InvalidRequest, "%s differ, but each disk needs the same keys. Copy the "+
			"right file to all folders, and keep the others in a safe place; then start again", c.paths(candidates))
	}
	return newKey, nil
}

// checkNoPartialChange returns an error if an operator has changed or removed a key file on some disks, while the disks
// in c.current still have currentKey. c.current must not be empty.
func (c keyCopies) checkNoPartialChange(currentKey []byte) error {
	if changed := c.editedByOperator(currentKey); len(changed) > 0 {
		return ozerr.New(ozerr.InvalidRequest, "the key in %s is not that of the last start, which is in %s. "+
			"Nothing was changed. Save a copy of both, copy the file that you want over the others, and start again",
			c.paths(changed), c.paths(c.current))
	}
	if len(c.removed) > 1 { // a single missing file counts as damage, and is written again
		return ozerr.New(ozerr.InvalidRequest, "%s were removed, but not %s. Nothing was changed. Copy the file back, "+
			"creating its folder if necessary, and start again. If your settings now supply this key, move the file "+
			"off the remaining disks instead", c.paths(c.removed), c.paths(c.current))
	}
	return nil
}

// editedByOperator returns the disks whose key file has unknown content that looks deliberate rather than damaged.
// currentKey is the key with which the store last ran, or nil if no disk has it any more.
func (c keyCopies) editedByOperator(currentKey []byte) (edited []*Disk) {
	for _, disk := range c.unrecognised {
		content := disk.keys[c.name]
		// Damage produces neither a new valid key, nor the same content on two disks.
		if isOtherKey(c.name, content, currentKey) || countKeyFiles(c.unrecognised, c.name, content) > 1 {
			edited = append(edited, disk)
		}
	}
	return edited
}

// countKeyFiles returns on how many of the disks the named key file has the given content.
func countKeyFiles(disks []*Disk, name string, content []byte) (count int) {
	for _, disk := range disks {
		if checksum(disk.keys[name]) == checksum(content) { // unlike bytes.Equal, this ignores surrounding white space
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
	if !IsValidKeyFile(name, content) {
		return false
	}
	isSame := checksum(content) == checksum(key) // unlike bytes.Equal, this ignores surrounding white space
	// A flipped bit often turns one hex digit into another, which leaves the file valid.
	return !isSame && !differsInOneByte(content, key)
}

// IsValidKeyFile reports whether content has the right format for the named key file.
func IsValidKeyFile(name string, content []byte) bool {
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
