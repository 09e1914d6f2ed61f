package table

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/ristretto/v2/z"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// An export is the content of a raft snapshot or a backup. It consists of
//
//   - magic (8 bytes), index u64, term u64, cluster id (uvarint length, bytes)
//   - for each row, in byte order of keys: uvarint key length (never 0), uvarint value length, key, value
//   - a 0 byte, row count u64, and CRC32C u32 of all the above
const exportMagic = "OZSNAP\x00\x01"

const (
	batchBytes = 1 << 20 // that Import hands to badger at once
	maxKey     = 65000   // badger's limit
)

// Export streams all rows of this view to w, in the format that Import reads: a header, the rows, and a trailer.
// Commits can run at the same time, and only one row is in memory at a time.
//
// The trailer is written only after eachVerifiedRow has confirmed that no row is missing. So an export of a damaged
// database is never complete, and cannot replace a good one.
func (t *Txn) Export(w io.Writer) error {
	checksum := crc32c.New()
	out := bufio.NewWriterSize(io.MultiWriter(w, checksum), 256<<10)
	out.Write(t.exportHeader()) // bufio keeps the first error for Flush

	var frame []byte
	rowCount, err := t.eachVerifiedRow(func(key, value []byte) error {
		frame = binary.AppendUvarint(frame[:0], uint64(len(key)))
		frame = binary.AppendUvarint(frame, uint64(len(value)))
		frame = append(frame, key...)
		frame = append(frame, value...)
		_, err := out.Write(frame)
		return err
	})
	if err != nil {
		return fmt.Errorf("export the metadata database: %w", err)
	}

	// The trailer has an end mark, the number of rows, and the checksum of everything before the checksum.
	endMark := []byte{0} // a key length that no row has
	out.Write(binary.BigEndian.AppendUint64(endMark, rowCount))
	if err := out.Flush(); err != nil {
		return err
	}
	_, err = w.Write(binary.BigEndian.AppendUint32(nil, checksum.Sum32()))
	return err
}

// exportHeader returns the beginning of an export, with the view's raft position and the id of the cluster.
func (t *Txn) exportHeader() []byte {
	applied, _ := t.appliedRow()
	clusterID, _ := Cluster.Get(t, nil) // empty if the cluster has no id yet

	header := []byte(exportMagic)
	header = binary.BigEndian.AppendUint64(header, applied.index)
	header = binary.BigEndian.AppendUint64(header, applied.term)
	header = binary.AppendUvarint(header, uint64(len(clusterID)))
	return append(header, clusterID...)
}

// eachVerifiedRow calls f with every row that badger has for a view, and returns their number. It adds up the hashes of
// the rows on the way. If the total differs from the recorded Sum, the whole database is marked as failed.
func (t *Txn) eachVerifiedRow(f func(key, value []byte) error) (count uint64, err error) {
	var rows tally
	for key, value := range t.StoredRows(nil, nil) {
		if err := rows.add(key, value); err != nil {
			return 0, t.db.fail(err)
		}
		if err := f(key, value); err != nil {
			return 0, err
		}
		count++
	}
	// After a read error, the scan is incomplete, so a difference proves nothing.
	if err := rows.check(); err != nil && t.err == nil {
		return 0, t.db.fail(err)
	}
	return count, t.err
}

// Import creates a database in dir, which must not exist, from the stream of an Export. It returns when
// everything is verified and durable. After an error, it removes dir.
func Import(dir string, r io.Reader, o Options) (index, term uint64, err error) {
	if _, err := os.Lstat(dir); err == nil {
		return 0, 0, fmt.Errorf("import: %s exists", dir)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return 0, 0, err
	}
	p, err := importInto(dir, r, o)
	if err != nil {
		return 0, 0, errors.Join(fmt.Errorf("import the metadata database: %w", err), os.RemoveAll(dir))
	}
	return p.index, p.term, atomicfile.Sync(filepath.Dir(dir))
}

// importInto builds a database in dir from an export, makes it durable, and returns its position in the raft log.
func importInto(dir string, r io.Reader, o Options) (p position, err error) {
	in := &exportReader{r: bufio.NewReaderSize(r, 256<<10), sum: crc32c.New()}
	if p, err = in.readHeader(); err != nil {
		return p, err
	}
	o.ReadOnly = false
	// A small base size limits the memory: the imported tables get 32 times that size, and up to 16 of them wait in
	// memory for a slow disk.
	b, err := badger.OpenManaged(badgerOptions(dir, o).WithBaseTableSize(512 << 10))
	if err != nil {
		return p, err
	}
	buildErr := buildTables(b.NewStreamWriter(), in, p.index)
	closeErr := b.Close()
	if err := errors.Join(buildErr, closeErr); err != nil {
		return p, err
	}
	// badger is closed again. This DB only serves to sync the files.
	db := &DB{dir: dir, sync: atomicfile.Sync}
	if err := db.syncFiles(); err != nil {
		return p, err
	}
	return p, writeCheckpoint(dir, p, db.sync)
}

// buildTables writes the rows of the stream at an index, and checks its end and their Sum. The rows are sorted, so they
// go straight into the tables of the lowest level, without logs and compactions.
func buildTables(w *badger.StreamWriter, in *exportReader, index uint64) error {
	defer w.Cancel()
	if err := w.Prepare(); err != nil {
		return err
	}
	batch := z.NewBuffer(2*batchBytes, "import")
	defer func() { _ = batch.Release() }() // it is in memory
	var last []byte
	var rows tally
	for count := uint64(0); ; count++ {
		key, value, err := in.readRow()
		switch {
		case err != nil:
			return err
		case key == nil: // the rows have ended
			trailerErr := in.readTrailer(count)
			sumErr := rows.check()
			writeErr := w.Write(batch)
			flushErr := w.Flush()
			return errors.Join(cmp.Or(trailerErr, sumErr), writeErr, flushErr)
		case len(key) > maxKey || bytes.Compare(key, last) <= 0: // badger would end the process
			return fmt.Errorf("%w: export with a bad key in row %d", ErrCorrupt, count)
		}
		if err := rows.add(key, value); err != nil {
			return err
		}
		last = key
		badger.KVToBuffer(&pb.KV{Key: key, Value: value, Version: index}, batch)
		if batch.LenNoPadding() > batchBytes {
			if err := w.Write(batch); err != nil {
				return err
			}
			batch.Reset()
		}
	}
}

// exportReader reads an export and keeps its checksum.
type exportReader struct {
	r   *bufio.Reader
	sum hash.Hash32
}

func (s *exportReader) ReadByte() (byte, error) {
	b, err := s.r.ReadByte()
	if err == nil {
		s.sum.Write([]byte{b})
	}
	return b, unexpected(err)
}

// take reads n bytes. n comes from the stream and may be wrong, so take checks it first.
func (s *exportReader) take(n uint64) ([]byte, error) {
	if n > MaxValue+1<<16 {
		return nil, fmt.Errorf("%w: export with a frame of %d bytes", ErrCorrupt, n)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(s.r, b); err != nil {
		return nil, unexpected(err)
	}
	s.sum.Write(b)
	return b, nil
}

// readHeader reads the position, and skips the cluster id.
func (s *exportReader) readHeader() (p position, err error) {
	b, err := s.take(8 + 8 + 8) // magic, index, term
	if err != nil {
		return p, err
	}
	if string(b[:8]) != exportMagic {
		return p, fmt.Errorf("%w: not an export of a metadata database", ErrCorrupt)
	}
	p = position{binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])}
	n, err := binary.ReadUvarint(s)
	if err != nil {
		return p, err
	}
	_, err = s.take(n)
	return p, err
}

// readRow returns the next row, nil after the last.
func (s *exportReader) readRow() (key, value []byte, err error) {
	keyLength, err := binary.ReadUvarint(s)
	if err != nil || keyLength == 0 {
		return nil, nil, err
	}
	valueLength, err := binary.ReadUvarint(s)
	if err != nil {
		return nil, nil, err
	}
	if key, err = s.take(keyLength); err != nil {
		return nil, nil, err
	}
	value, err = s.take(valueLength)
	return key, value, err
}

// readTrailer reads the end of an export, and verifies the number of rows and the checksum.
func (s *exportReader) readTrailer(rows uint64) error {
	b, err := s.take(8)
	if err != nil {
		return err
	}
	if n := binary.BigEndian.Uint64(b); n != rows {
		return fmt.Errorf("%w: export of %d rows has %d", ErrCorrupt, n, rows)
	}
	want := s.sum.Sum32() // before take adds the stored checksum to the sum
	if b, err = s.take(4); err != nil {
		return err
	}
	if binary.BigEndian.Uint32(b) != want {
		return fmt.Errorf("%w: checksum of the export", ErrCorrupt)
	}
	return nil
}

// unexpected turns io.EOF into io.ErrUnexpectedEOF, because a stream has its own end mark.
func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
