package raftnode

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// votes stores raft's current term and vote. One flipped bit could make a node vote twice in a
// term, and raft-wal's own store has no checksum. So the file holds two copies, each with a
// checksum. Both are written and synced, one after the other, before a vote is sent. If one
// copy is torn, damaged or unreadable, the other one holds every vote that was sent. Without a good copy,
// the node must not vote. The file also records how far the log has reached, see recordReached.
type votes struct {
	file voteFile
	path string

	mu      ticks.Mutex // held while the file is written
	reading sync.Mutex  // never held while the disk is used
	now     ballot      // durable; a change needs both locks

	writing      atomic.Bool
	slowProgress atomic.Pointer[time.Time] // the end of the last slow sync
}

// voteFile is an *os.File, or a faulty disk in tests.
type voteFile interface {
	io.WriterAt
	io.Closer
	Sync() error
}

// ballot is the content of a copy.
type ballot struct {
	Writes uint64 // number of writes; the copy with more is newer
	Values map[string][]byte
}

const (
	votesFile = "votes"
	voteCopy  = 4096 // bytes of a copy, padded with zeros

	// A copy begins with the checksum of all that follows. These are the offsets of the other fields.
	voteLengthOffset = 4
	voteBodyOffset   = 8
)

// openVotes opens the file in dir, or creates it.
func openVotes(dir string) (*votes, error) {
	path := filepath.Join(dir, votesFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if err := replaceVotes(path, ballot{Values: map[string][]byte{}}); err != nil {
			return nil, err
		}
	}
	if err := atomicfile.Sync(dir); err != nil { // a killed process may not have synced the file's name
		return nil, err
	}
	stored, err := readVotes(path)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	// A killed process may have left a copy in the page cache only.
	if err := file.Sync(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &votes{file: file, path: path, now: stored}, nil
}

// replaceVotes writes both copies to a new file, and so to other sectors. The old file stays
// until they are durable.
func replaceVotes(path string, b ballot) error {
	encoded, err := b.encode()
	if err != nil {
		return err
	}
	return atomicfile.ReplaceFile(path, append(encoded, encoded...), atomicfile.Sync)
}

func readVotes(path string) (_ ballot, err error) {
	file, err := os.Open(path)
	if err != nil {
		return ballot{}, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	return recoverVotes(path, file)
}

// recoverVotes reads the two copies in the vote file, and returns the newest that is intact. If the copies differ, it
// also rewrites the file.
//
// One intact copy is enough. A vote is sent only after both copies are synced, so each has every vote that was sent.
func recoverVotes(path string, file io.ReaderAt) (ballot, error) {
	firstBytes := make([]byte, voteCopy)
	secondBytes := make([]byte, voteCopy)
	first, firstErr := readBallot(file, 0, firstBytes)
	second, secondErr := readBallot(file, voteCopy, secondBytes)

	newest := first
	switch {
	case firstErr != nil && secondErr != nil:
		return ballot{}, noVote(path, firstErr, secondErr)
	case firstErr != nil:
		newest = second
	case secondErr == nil && second.Writes > first.Writes:
		newest = second
	}

	// Comparing the Writes counters would not do: after a failed write, the next write uses the same number again.
	if !bytes.Equal(firstBytes, secondBytes) {
		return newest, replaceVotes(path, newest)
	}
	return newest, nil
}

// noVote returns the error about two bad copies. It is ErrDamaged only if both could be read: an
// unreadable copy may be good and readable again later.
func noVote(path string, first, second error) error {
	if errors.Is(first, errBallot) && errors.Is(second, errBallot) {
		return fmt.Errorf("%w: both copies of the vote in %s: %w", ErrDamaged, path, first)
	}
	return fmt.Errorf("no good copy of the vote in %s (%w; %w): the disk fails. Start this metadata server on "+
		"another disk: with an empty directory if the other metadata servers have a leader, "+
		"or with a copy of this directory if there are no others",
		path, first, second)
}

// encode returns one of the two copies in the file of votes: checksum, length, JSON, and zeros as padding.
func (b ballot) encode() ([]byte, error) {
	body, err := json.Marshal(b)
	if err != nil {
		return nil, err
	}
	if len(body) > voteCopy-voteBodyOffset {
		return nil, fmt.Errorf("raftnode: vote of %d bytes is too large", len(body))
	}
	out := make([]byte, voteCopy)
	binary.LittleEndian.PutUint32(out[voteLengthOffset:], uint32(len(body)))
	copy(out[voteBodyOffset:], body)
	binary.LittleEndian.PutUint32(out, crc32c.Sum(out[voteLengthOffset:]))
	return out, nil
}

// errBallot means that a copy was read, but is damaged.
var errBallot = errors.New("checksum mismatch")

// readBallot reads and verifies the copy at an offset. Its bytes go to encoded.
func readBallot(file io.ReaderAt, at int64, encoded []byte) (b ballot, err error) {
	if _, err := file.ReadAt(encoded, at); err != nil && !errors.Is(err, io.EOF) {
		return b, err
	}
	length := binary.LittleEndian.Uint32(encoded[voteLengthOffset:])
	storedSum := binary.LittleEndian.Uint32(encoded)
	if crc32c.Sum(encoded[voteLengthOffset:]) != storedSum || length > voteCopy-voteBodyOffset {
		return b, errBallot
	}
	if err := json.Unmarshal(encoded[voteBodyOffset:][:length], &b); err != nil {
		return b, fmt.Errorf("%w: %w", errBallot, err)
	}
	return b, nil
}

// write makes b durable in the first copy, then in the second.
func (v *votes) write(b ballot) error {
	encoded, err := b.encode()
	if err != nil {
		return err
	}
	v.writing.Store(true)
	defer v.writing.Store(false)
	for _, at := range []int64{0, voteCopy} {
		began := time.Now()
		if _, err := v.file.WriteAt(encoded, at); err != nil {
			return err
		}
		if err := v.file.Sync(); err != nil {
			return err
		}
		if now := time.Now(); now.Sub(began) >= slowSync {
			v.slowProgress.Store(&now) // elections and clients wait longer for a disk that is slow but works
		}
	}
	return nil
}

// scrub compares the file with the present vote, and writes the file again if it differs.
func (v *votes) scrub() (repaired bool, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	want, err := v.now.encode()
	stored, _ := uncached.ReadFile(v.path) // a missing or unreadable file differs too
	if err != nil {
		return false, err
	}
	if bytes.HasPrefix(stored, append(want, want...)) { // the file holds the vote twice
		return false, nil
	}
	// The open file may have been deleted or replaced, so write a new file and open that. If opening
	// fails, no further vote is stored or sent.
	err = replaceVotes(v.path, v.now)
	_ = v.file.Close() // every write was synced
	file, openErr := os.OpenFile(v.path, os.O_RDWR, 0)
	if openErr == nil {
		v.file = file
	}
	return true, errors.Join(err, openErr)
}

// Set returns when the value is durable.
func (v *votes) Set(key, value []byte) error {
	return v.setAll(map[string][]byte{string(key): value})
}

// setAll stores the values atomically, and returns when they are durable.
func (v *votes) setAll(values map[string][]byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	next := ballot{Writes: v.now.Writes + 1, Values: maps.Clone(v.now.Values)}
	if next.Values == nil {
		next.Values = map[string][]byte{}
	}
	for key, value := range values {
		next.Values[key] = bytes.Clone(value)
	}
	if err := v.write(next); err != nil {
		return err
	}
	// Readers take only this second lock, so that they never wait for the disk.
	v.reading.Lock()
	defer v.reading.Unlock()
	v.now = next
	return nil
}

// Get returns the durable value, or nil for a key that was never set. Get does not wait for a write in progress.
func (v *votes) Get(key []byte) ([]byte, error) {
	v.reading.Lock()
	defer v.reading.Unlock()
	return bytes.Clone(v.now.Values[string(key)]), nil
}

// SetUint64 sets a number, see Set.
func (v *votes) SetUint64(key []byte, value uint64) error {
	return v.Set(key, binary.LittleEndian.AppendUint64(nil, value)) // the encoding of raft-wal
}

// GetUint64 returns 0 for a key that was never set.
func (v *votes) GetUint64(key []byte) (uint64, error) {
	b, err := v.Get(key)
	if err != nil || len(b) == 0 {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fmt.Errorf("raftnode: stored %s is not a number", key)
	}
	return binary.LittleEndian.Uint64(b), nil
}

func (v *votes) close() error { return v.file.Close() }
