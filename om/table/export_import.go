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

// eachVerifiedRow calls visit with every stored row that the transaction sees, and returns the number of rows. If rows
// turn out to be damaged or missing, it marks the whole database as failed.
func (t *Txn) eachVerifiedRow(visit func(key, value []byte) error) (count uint64, err error) {
	// One of the rows holds the expected checksum of all the others. The verifier picks that row out as it passes, and
	// computes the actual checksum from the rest.
	var verifier sumVerifier
	for key, value := range t.StoredRows(nil, nil) {
		if err := verifier.add(key, value); err != nil {
			return 0, t.db.fail(err)
		}
		if err := visit(key, value); err != nil {
			return 0, err
		}
		count++
	}

	if t.err != nil { // a read error has cut the scan short, so a wrong checksum would prove nothing
		return count, t.err
	}
	if err := verifier.check(); err != nil {
		return 0, t.db.fail(err)
	}
	return count, nil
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
func importInto(dir string, r io.Reader, options Options) (position, error) {
	export := &exportReader{r: bufio.NewReaderSize(r, 256<<10), sum: crc32c.New()}
	applied, err := export.readHeader()
	if err != nil {
		return applied, err
	}

	store, err := openBadgerForImport(dir, options)
	if err != nil {
		return applied, err
	}
	buildErr := buildTables(store.NewStreamWriter(), export, applied.index)
	closeErr := store.Close()
	if err := errors.Join(buildErr, closeErr); err != nil {
		return applied, err
	}
	return applied, checkpointClosedDB(dir, applied)
}

// openBadgerForImport creates a badger database in dir, tuned so that a bulk load needs little memory.
func openBadgerForImport(dir string, options Options) (*badger.DB, error) {
	// badger builds each table file in memory, and up to 16 of them can be waiting for a slow disk. So keep the files
	// small. In a bulk load they get 32 times the base size, which makes 16 MiB each.
	const baseTableSize = 512 << 10

	options.ReadOnly = false
	return badger.OpenManaged(badgerOptions(dir, options).WithBaseTableSize(baseTableSize))
}

// checkpointClosedDB makes the files of the closed database in dir durable, and then records applied as its checkpoint.
func checkpointClosedDB(dir string, applied position) error {
	db := &DB{dir: dir, sync: atomicfile.Sync} // syncFiles works on the directory alone, and needs no open database
	if err := db.syncFiles(); err != nil {
		return err
	}
	return writeCheckpoint(dir, applied, db.sync)
}

// buildTables loads the rows of an export into badger, and verifies that the export is complete and undamaged. All rows
// get raftIndex as their version. They are sorted already, so w writes them straight into table files, without logs and
// compactions.
func buildTables(w *badger.StreamWriter, export *exportReader, raftIndex uint64) error {
	defer w.Cancel()
	if err := w.Prepare(); err != nil {
		return err
	}
	batch := z.NewBuffer(2*batchBytes, "import")
	defer func() { _ = batch.Release() }() // cannot fail for a buffer in memory

	var verifier sumVerifier
	rowCount, err := export.eachRow(func(key, value []byte) error {
		if err := verifier.add(key, value); err != nil {
			return err
		}
		badger.KVToBuffer(&pb.KV{Key: key, Value: value, Version: raftIndex}, batch)
		return writeIfFull(w, batch)
	})
	if err != nil {
		return err
	}
	damageErr := cmp.Or(export.readTrailer(rowCount), verifier.check())

	// Finish the writer in the same way whether or not the export is damaged, and report all errors together. No
	// damaged rows survive: after any error, Import removes the directory.
	writeErr := w.Write(batch)
	flushErr := w.Flush()
	return errors.Join(damageErr, writeErr, flushErr)
}

// writeIfFull hands a batch of rows to badger and empties it, once it has grown beyond batchBytes.
func writeIfFull(w *badger.StreamWriter, batch *z.Buffer) error {
	if batch.LenNoPadding() <= batchBytes {
		return nil
	}
	if err := w.Write(batch); err != nil {
		return err
	}
	batch.Reset()
	return nil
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

// take reads the next n bytes, and adds them to the running checksum. n may come from a damaged export, so it is
// checked before that much memory is allocated.
func (s *exportReader) take(n uint64) ([]byte, error) {
	const maxPlausibleLength = MaxValue + 64<<10
	if n > maxPlausibleLength {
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

// eachRow calls visit with every row of the export, and returns the number of rows. It stops before the trailer.
func (s *exportReader) eachRow(visit func(key, value []byte) error) (count uint64, err error) {
	var previousKey []byte
	for {
		key, value, err := s.readRow()
		if err != nil {
			return 0, err
		}
		if key == nil { // the rows have ended
			return count, nil
		}

		// badger would end the process if it were given a key that is too long or out of order.
		if len(key) > maxKey || bytes.Compare(key, previousKey) <= 0 {
			return 0, fmt.Errorf("%w: export with a bad key in row %d", ErrCorrupt, count)
		}
		if err := visit(key, value); err != nil {
			return 0, err
		}
		previousKey = key
		count++
	}
}

// readRow returns the next row of an export, or a nil key after the last row. A row consists of the length of its key,
// the length of its value, the key and the value. A key length of 0 marks the end.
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
