package disks

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// label says to which store a disk belongs, and what the disk knows of the others.
type label struct {
	Disk     string // id of this disk; a disk that replaces it gets another
	Reserved uint64 // the highest generation that a server has reserved
	state
}

// state is the part of a label that is the same on all disks in use.
type state struct {
	Store string
	version
	// Stamp is random, and tells the states of a store and its clone apart if their versions are equal.
	Stamp string `json:",omitempty"`
	// Earlier has the stamps of the latest states from which this state descends, oldest first.
	Earlier []stamped `json:",omitempty"`
	Members []Member
	Former  []Former `json:",omitempty"` // the disks that have left most recently, limited to MaxDisks entries
	// Before holds the ids of the previous voters while a membership change is in progress.
	Before    []string          `json:",omitempty"`
	InUse     []string          // ids of the disks to which this state was written
	Journal   []string          // of these, the ones with a complete copy of the journal
	Tables    string            // name of the folder with om's tables, on whichever disk it is
	TablesDir string            `json:",omitempty"` // Options.TablesDir of the last start
	Cluster   string            // id that om has given to the store
	Keys      map[string]string // checksums of the key files, by name
	// Role is set if the disks are those of one machine of a cluster. See in_cluster.go.
	Role *machines.Role `json:",omitempty"`
}

// version orders the states of a store. Generation 0 means that no state has been written to the disk yet.
type version struct {
	Recovery   uint64 // time of the last Recover in microseconds since 1970, 0 if there was none
	Generation uint64
}

func (v version) compare(other version) int {
	return cmp.Or(cmp.Compare(v.Recovery, other.Recovery), cmp.Compare(v.Generation, other.Generation))
}

// Member is a disk of the store.
type Member struct {
	ID    string
	Path  string   // where it was seen last
	Mount string   // the mount point of Path at that time
	Nodes []string // ids of its datanodes
	Added bool     `json:",omitempty"` // it was added to a running server, and Options.Paths do not name it
	// Lost is set if an operator has given the disk up, so that it has no vote. The value is the version of the store's
	// state at that time.
	Lost *version `json:",omitempty"`
	// Returned is set if the disk has rejoined with its old datanodes, which om may have taken out of service. See
	// Set.ClearReturned.
	Returned bool `json:",omitempty"`
}

// Former is a disk that has left the store. It has no vote, but it may have the only copies of some data.
type Former struct {
	ID    string
	Path  string `json:",omitempty"` // where it was seen last
	Nodes []string
	// Successor is the id of the replacement disk. It is empty if an operator removed this disk without a replacement.
	Successor string `json:",omitempty"`
	// Until is the newest version of the label that this store can have written to the disk. If the disk returns with
	// a newer label, the disk has run as a separate store in the meantime.
	Until version
}

func (s state) clone() state {
	s.Members = slices.Clone(s.Members)
	s.Before = slices.Clone(s.Before)
	s.Journal = slices.Clone(s.Journal)
	s.Keys = maps.Clone(s.Keys)
	s.Former = slices.Clone(s.Former)
	return s
}

// member returns the member with this id, nil if there is none.
func (s state) member(id string) *Member {
	if i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return &s.Members[i]
	}
	return nil
}

// former returns the former member disk whose data is in a folder, or nil. It also matches by datanode id, because the
// folder's label may be damaged.
func (s state) former(c *contents) *Former {
	for i, f := range slices.Backward(s.Former) {
		if f.ID == c.label.Disk || slices.Contains(f.Nodes, c.node) {
			return &s.Former[i]
		}
	}
	return nil
}

// wasDiskRemovedAt reports whether an operator has removed the disk at a path, and no other has been there since.
func (s state) wasDiskRemovedAt(path string) bool {
	wasRemoved := slices.ContainsFunc(s.Former, func(f Former) bool { return f.Path == path && f.Successor == "" })
	isOccupied := slices.ContainsFunc(s.Members, func(m Member) bool { return m.Path == path })
	return wasRemoved && !isOccupied
}

// retire moves a member disk to the list of former disks, by which the store recognises the disk if it ever returns.
// successorID is the id of its replacement, or "". retire does nothing if no member disk has the given id.
func (s *state) retire(id, successorID string) {
	member := s.member(id)
	if member == nil {
		return
	}
	retired := Former{
		ID:        id,
		Path:      member.Path,
		Nodes:     member.Nodes,
		Successor: successorID,
		// If the disk returns with a newer version of the state than this, it has run as a separate store.
		Until: s.newestVersionExpectedOn(member),
	}

	const maxFormerDisks = MaxDisks
	oldestToForget := max(0, len(s.Former)+1-maxFormerDisks)
	s.Former = append(s.Former[oldestToForget:], retired)
	s.drop(id)
}

// newestVersionExpectedOn returns an upper bound for the version of the state that this store has written to a leaving
// disk. If the disk comes back with a higher version, it has run as a separate store in the meantime.
func (s *state) newestVersionExpectedOn(leaving *Member) version {
	if versionWhenDeclaredLost := leaving.Lost; versionWhenDeclaredLost != nil {
		return *versionWhenDeclaredLost // the store has not written to the disk since then
	}

	// Versions are ordered by Recovery first, and then by Generation. The leaving disk cannot run on its own without
	// "ozone admin disk recover", which raises Recovery. So any version with the current Recovery comes from this
	// store, however high its Generation.
	return version{Recovery: s.Recovery, Generation: math.MaxUint64}
}

// The label file holds two copies of the label. Each copy consists of the format version, JSON and a
// checksum, padded with zeros. The copies are overwritten in place, one after the other, so a label
// survives a torn write or a damaged sector, and can be changed on a full disk.
const (
	labelFile  = "label"
	labelBytes = 64 << 10
)

func labelPrefix() string { return fmt.Sprintf("format %d ", dataformat.Version) }

// parseLabel decodes a disk's label file. The file holds copies of the label, each a checksummed line that is padded
// with zeros to labelBytes. parseLabel returns the first intact copy, or false if there is none.
func parseLabel(file []byte) (l label, ok bool) {
	for part := range slices.Chunk(file, labelBytes) {
		text, ok := crc32c.ParseLine(string(bytes.TrimRight(part, "\x00")))
		text, known := strings.CutPrefix(text, labelPrefix())
		isValid := ok && known
		if isValid && json.Unmarshal([]byte(text), &l) == nil {
			return l, true
		}
	}
	return label{}, false
}

// encode returns the label as a checksummed line of JSON, padded with zeros to labelBytes. A label file holds this
// encoding twice.
func (l label) encode() ([]byte, error) {
	text, err := json.Marshal(l)
	if err != nil {
		return nil, err
	}
	line := crc32c.FormatLine(labelPrefix() + string(text))
	padded := make([]byte, labelBytes)
	if copy(padded, line) < len(line) {
		return nil, fmt.Errorf("a label of %d bytes is too large; use shorter paths", len(line))
	}
	return padded, nil
}

// writeLabel writes a disk's label file, which holds two copies of the label. A new file is created atomically. In an
// existing file, the copies are overwritten and synced one after the other, so that a crash leaves one intact.
func writeLabel(root *os.Root, l label) error {
	padded, err := l.encode()
	if err != nil {
		return err
	}
	f, err := root.OpenFile(labelFile, os.O_WRONLY, 0)
	if errors.Is(err, os.ErrNotExist) {
		return replaceFile(root, labelFile, append(padded, padded...))
	} else if err != nil {
		return err
	}
	if err = writeSynced(f, padded, 0); err == nil {
		err = writeSynced(f, padded, labelBytes)
	}
	return errors.Join(err, f.Close())
}
