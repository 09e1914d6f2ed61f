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
	current ballot      // durable; a change needs both locks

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
	votesFile  = "votes"
	ballotSize = 4096 // bytes of a copy, padded with zeros

	// A copy begins with the checksum of all that follows. These are the offsets of the other fields.
	voteLengthOffset = 4
	voteBodyOffset   = 8
)

// openVotes opens or creates the file in dir that stores raft's term and vote. It makes the file durable first, so
// that the node does not act on a vote that a power loss could still erase.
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
	// If the previous process was killed before its sync, the vote just read may exist only in the page cache.
	if err := file.Sync(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &votes{file: file, path: path, current: stored}, nil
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
	firstBytes := make([]byte, ballotSize)
	secondBytes := make([]byte, ballotSize)
	first, firstErr := readBallot(file, 0, firstBytes)
	second, secondErr := readBallot(file, ballotSize, secondBytes)

	newest := first
	switch {
	case firstErr != nil && secondErr != nil:
		return ballot{}, noVote(path, firstErr, secondErr)
	case firstErr != nil:
		newest = second
	case secondErr == nil && second.Writes > first.Writes:
		newest = second
	}

	// Bring both copies up to date if they differ in any byte. They can differ even with equal Writes counters, because
	// the write after a failed one reuses its number.
	if !bytes.Equal(firstBytes, secondBytes) {
		return newest, replaceVotes(path, newest)
	}
	return newest, nil
}

// noVote returns the error about two bad copies. It is ErrDamaged only if both could be read: an
// unreadable copy may be good and readable again later.
func noVote(path string, first, second error) error {
	if errors.Is(first, errDamagedBallot) && errors.Is(second, errDamagedBallot) {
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
	if len(body) > ballotSize-voteBodyOffset {
		return nil, fmt.Errorf("raftnode: vote of %d bytes is too large", len(body))
	}
	out := make([]byte, ballotSize)
	binary.LittleEndian.PutUint32(out[voteLengthOffset:], uint32(len(body)))
	copy(out[voteBodyOffset:], body)
	binary.LittleEndian.PutUint32(out, crc32c.Sum(out[voteLengthOffset:]))
	return out, nil
}

// errDamagedBallot means that a copy was read, but is damaged.
var errDamagedBallot = errors.New("checksum mismatch")

// readBallot reads, verifies and decodes the ballot at an offset of the vote file. It leaves the raw bytes in buf,
// which must be ballotSize zeros to begin with. A ballot is stored as:
//
//	checksum of the rest (4 bytes) | length of the body (4 bytes) | JSON body | zeros as padding
func readBallot(file io.ReaderAt, offset int64, buf []byte) (decoded ballot, err error) {
	// A file that ends early is no read error. The checksum decides whether anything but padding is missing.
	if _, err := file.ReadAt(buf, offset); err != nil && !errors.Is(err, io.EOF) {
		return ballot{}, err
	}

	storedSum := binary.LittleEndian.Uint32(buf)
	bodyLength := binary.LittleEndian.Uint32(buf[voteLengthOffset:])
	const maxBodyLength = ballotSize - voteBodyOffset
	if crc32c.Sum(buf[voteLengthOffset:]) != storedSum || bodyLength > maxBodyLength {
		return ballot{}, errDamagedBallot
	}

	body := buf[voteBodyOffset : voteBodyOffset+bodyLength]
	if err := json.Unmarshal(body, &decoded); err != nil {
		return decoded, fmt.Errorf("%w: %w", errDamagedBallot, err)
	}
	return decoded, nil
}

// write stores b durably. The file holds two copies of the ballot. They are written and synced one after the other, so
// that a crash can tear only one of them.
func (v *votes) write(b ballot) error {
	encoded, err := b.encode()
	if err != nil {
		return err
	}
	v.writing.Store(true)
	defer v.writing.Store(false)
	for _, at := range []int64{0, ballotSize} {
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

// scrub compares the vote file with the ballot in memory, and rewrites the file if they differ.
func (v *votes) scrub() (repaired bool, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	encoded, err := v.current.encode()
	if err != nil {
		return false, err
	}
	want := append(encoded, encoded...) // the file holds the ballot twice

	stored, _ := uncached.ReadFile(v.path) // a missing or unreadable file fails the comparison, and is rewritten too
	if bytes.HasPrefix(stored, want) {     // a start never reads beyond the two copies
		return false, nil
	}
	return true, v.rewriteFile()
}

// rewriteFile stores the current ballot in a new vote file, and reopens v.file. Writing through the old handle would
// not do, because its file may have been deleted or replaced. The caller holds mu.
func (v *votes) rewriteFile() error {
	// Even a replacement that fails may have got as far as renaming the new file, so reopen in any case.
	replaceErr := replaceVotes(v.path, v.current)
	_ = v.file.Close() // nothing can be lost: every write was synced

	// If the file cannot be opened, v.file stays closed, so that no further vote is stored or sent.
	file, openErr := os.OpenFile(v.path, os.O_RDWR, 0)
	if openErr == nil {
		v.file = file
	}
	return errors.Join(replaceErr, openErr)
}

// Set returns when the value is durable.
func (v *votes) Set(key, value []byte) error {
	return v.setAll(map[string][]byte{string(key): value})
}

// setAll stores the values atomically, and returns when they are durable.
func (v *votes) setAll(values map[string][]byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	next := ballot{Writes: v.current.Writes + 1, Values: maps.Clone(v.current.Values)}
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
	v.current = next
	return nil
}

// Get returns the durable value, or nil for a key that was never set. Get does not wait for a write in progress.
func (v *votes) Get(key []byte) ([]byte, error) {
	v.reading.Lock()
	defer v.reading.Unlock()
	return bytes.Clone(v.current.Values[string(key)]), nil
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
