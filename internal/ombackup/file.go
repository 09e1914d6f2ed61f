// Package ombackup stores copies of om's metadata in files. It writes, verifies, fetches and opens
// them. It does not depend on the content of the metadata.
//
// # File
//
//	magic    "OZBACKUP"
//	u32      length of the header
//	header   JSON, see Header; its first field, "Sum", is the CRC32C of the bytes after that field
//	stream   om/table's export, or changes (see om/raftnode's Unpack), compressed with zstd
//	end      "OZBACKND", u64 bytes before the end, CRC32C u32 of all before it
//
// Integers are big-endian. A file without its end is not a backup, so an interrupted copy is
// never mistaken for a complete one.
package ombackup

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
)

const (
	magic     = "OZBACKUP"
	endMagic  = "OZBACKND"
	endSize   = 8 + 8 + 4
	maxHeader = 64 << 10
)

// MinFree is how many free bytes a disk of a datanode must have for backups.
const MinFree = 1 << 30

// ErrDamaged is wrapped by the error for a file that is not a complete backup.
var ErrDamaged = errors.New("not a complete backup")

// Header describes a backup.
type Header struct {
	Format  int
	Cluster string
	OM      string    // the om that created it
	Index   uint64    // raft index of the metadata
	Time    time.Time // when the backup was begun
	// Recovery is the id of the last recovery of the metadata, 0 if there was none.
	Recovery uint64
	Term     uint64 // raft term of Index
	After    uint64 // for changes: the Index of the file that they continue
	Secure   bool   // its secrets are encrypted with a key that the backup does not contain
	// The stream begins with a list of blocks (see BlockWriter). Such a backup is never stored as it is.
	WithBlocks bool `json:",omitempty"`
	// Excluded is a hash of the ids of the buckets whose blocks the list omits, or "" if there are none.
	Excluded string `json:",omitempty"`
	Churn    Churn  `json:",omitzero"` // only with a list of blocks
}

// Churn describes the bucket with the largest history, among the buckets that a backup includes.
type Churn struct {
	Bucket    string
	Bytes     uint64        // of its history
	Window    time.Duration // its undo window
	LiveBytes uint64        // of the objects of all included buckets
}

// Write writes a backup file, which has three parts:
//   - the magic bytes, followed by the header with its length;
//   - the output of export, compressed;
//   - a trailer with endMagic, and the length and checksum of the first two parts.
func Write(w io.Writer, h Header, export func(io.Writer) error) error {
	start, err := encodeHeader(h)
	if err != nil {
		return err
	}
	out := &summed{w: w}
	if _, err := out.Write(start); err != nil {
		return err
	}
	z, err := zstd.NewWriter(out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	if err := errors.Join(export(z), z.Close()); err != nil {
		return err
	}
	end := binary.BigEndian.AppendUint64([]byte(endMagic), out.n)
	_, err = w.Write(binary.BigEndian.AppendUint32(end, out.sum))
	return err
}

// openingWithSum returns the beginning of a header that continues with rest. Backups are sorted and continued by their
// headers alone, so a header needs its own checksum.
func openingWithSum(rest []byte) []byte { return fmt.Appendf(nil, `{"Sum":"%08x",`, crc32c.Sum(rest)) }

// matchesSum reports whether a header has the right checksum. Headers without one begin with the format instead.
func matchesSum(header []byte) bool {
	rest := header[min(len(openingWithSum(nil)), len(header)):]
	return bytes.HasPrefix(header, openingWithSum(rest)) || bytes.HasPrefix(header, []byte(`{"Format":`))
}

// summed computes the length and the CRC32C of the written bytes.
type summed struct {
	w   io.Writer
	n   uint64
	sum uint32
}

func (s *summed) Write(b []byte) (int, error) {
	n, err := s.w.Write(b)
	s.n += uint64(n)
	s.sum = crc32c.Update(s.sum, b[:n])
	return n, err
}

// Verify reads the whole file and checks it.
func Verify(path string) (Header, error) {
	h, stream, err := openFile(path)
	if err != nil {
		return h, err
	}
	_, err = io.Copy(io.Discard, stream)
	if err = errors.Join(err, stream.Close()); err != nil {
		return h, damaged(path, err)
	}
	return h, nil
}

// damaged explains why a file cannot be read. A backup in format 1 is not damaged, so it is never pruned.
func damaged(path string, err error) error {
	if errors.Is(err, dataformat.ErrOlder) {
		return fmt.Errorf("%s: %w", path, err)
	}
	return fmt.Errorf("%s: %w: %w", path, ErrDamaged, err)
}

// openFile checks the file against its checksum and returns its stream, decompressed.
func openFile(path string) (h Header, stream io.ReadCloser, err error) {
	f, err := os.Open(path)
	if err != nil {
		return h, nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(damaged(path, err), f.Close())
		}
	}()
	length, err := verifyChecksum(f)
	if err != nil {
		return h, nil, err
	}
	body := bufio.NewReader(io.NewSectionReader(f, 0, length))
	if h, err = readHeader(body); err != nil {
		return h, nil, err
	}
	z, err := zstd.NewReader(body, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return h, nil, err
	}
	return h, &opened{z, f}, nil
}

// opened is the stream of an open file.
type opened struct {
	*zstd.Decoder
	file *os.File
}

func (o *opened) Close() error {
	o.Decoder.Close()
	return o.file.Close()
}

// verifyChecksum verifies a backup file against the length and the checksum in its trailer, the last endSize bytes. It
// returns the length of the file without the trailer.
func verifyChecksum(f *os.File) (length int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	if length = info.Size() - endSize; length < 0 {
		return 0, fmt.Errorf("it has only %d bytes", info.Size())
	}
	var end [endSize]byte // 8 bytes of magic, 8 of length, and 4 of checksum
	if _, err := f.ReadAt(end[:], length); err != nil {
		return 0, err
	}
	if string(end[:8]) != endMagic || binary.BigEndian.Uint64(end[8:]) != uint64(length) {
		return 0, errors.New("its end is missing")
	}
	sum := crc32c.New()
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, length)); err != nil {
		return 0, err
	}
	if sum.Sum32() != binary.BigEndian.Uint32(end[16:]) {
		return 0, errors.New("its checksum differs")
	}
	return length, nil
}

// readHeaderOf returns the header of the file without checking the rest.
func readHeaderOf(path string) (Header, error) {
	f, err := os.Open(path)
	if err != nil {
		return Header{}, err
	}
	defer f.Close()
	h, err := readHeader(bufio.NewReader(f))
	if err != nil {
		return Header{}, damaged(path, err)
	}
	return h, nil
}

// encodeHeader returns the start of a backup file: the magic, the length of the header, and the header in JSON.
func encodeHeader(header Header) ([]byte, error) {
	header.Format = dataformat.Version
	plain, err := json.Marshal(header)
	if err != nil {
		return nil, err
	}

	// Insert a checksum as the first field of the JSON object. It covers all the text that follows it.
	rest := bytes.TrimPrefix(plain, []byte("{")) // `"Format":2,...}`
	opening := openingWithSum(rest)              // `{"Sum":"1a2b3c4d",`
	withSum := append(opening, rest...)

	magicAndLength := binary.BigEndian.AppendUint32([]byte(magic), uint32(len(withSum)))
	return append(magicAndLength, withSum...), nil
}

// readHeader reads the start of a backup file: the magic, 4 bytes with the length of the header, and the header in
// JSON. Its errors are worded to follow "not a complete backup: ".
func readHeader(r io.Reader) (h Header, err error) {
	var start [len(magic) + 4]byte
	if _, err := io.ReadFull(r, start[:]); err != nil {
		return h, err
	}
	n := binary.BigEndian.Uint32(start[len(magic):])
	if string(start[:len(magic)]) != magic || n > maxHeader {
		return h, errors.New("it does not begin as one")
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return h, err
	}
	if err := json.Unmarshal(body, &h); err != nil {
		return h, err
	}
	switch h.Format {
	case dataformat.Version:
		if !matchesSum(body) {
			return h, errors.New("the checksum of its header differs")
		}
		return h, nil
	case dataformat.Older:
		return h, dataformat.ErrOlder
	}
	return h, fmt.Errorf("it has format %d, and this version reads format %d", h.Format, dataformat.Version)
}
