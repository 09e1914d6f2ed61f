package disks

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// journal describes the expected contents of om's journal. Each copy of the journal is a folder with these files:
//
//	base-INDEX-PART, base-INDEX-PART.last   om's tables as of an entry, in parts; the last one completes the base
//	log-INDEX                               the entries from INDEX on; only the newest of these files grows
//
// The previous base and the log after it are also kept, as long as there is space.
//
// A file is a sequence of records. A record consists of recordMagic, a CRC32C u32, the length u32 of its data, the
// index u64 of its last entry, and the data. The checksum also covers the file's name and the record's offset.
type journal struct {
	fileSizes         map[string]int64 // of all files but the tail
	tail              string           // name of the newest log file
	tailContent       []byte
	lastIndex         uint64         // of the last entry
	lastChecked       uint64         // the value of lastIndex at the latest check of restoreDeletedFiles
	current           map[*Disk]bool // the copies that are up to date and synced
	logBytesAtRequest int64          // size of the log when a new base was last asked for

	lastStartupIndex uint64 // index of the last entry that may use ballast
}

const (
	journalDir  = "journal"
	recordMagic = "\xf0OZJ"
	lastPart    = ".last"

	// The offsets of the fields in a record, and the size of its header.
	sumOffset    = 4
	lengthOffset = 8
	indexOffset  = 12
	recordHead   = 20

	// fileBytes is the size at which a new log file is started. Files are read and copied as a whole.
	fileBytes = 1 << 20
	// A new base is due when the log reaches minLog bytes or 1/logShare of the base, whichever is larger. When the
	// tables are rebuilt, replaying a byte of the log takes at least four times as long as loading a byte of the base.
	minLog   = 4 << 20
	logShare = 8
)

func logName(first uint64) string { return fmt.Sprintf("log-%020d", first) }

func basePrefix(index uint64) string { return fmt.Sprintf("base-%020d-", index) }

func partName(index uint64, n int) string { return fmt.Sprintf("%s%06d", basePrefix(index), n) }

// indexOf returns the index in the name of a file. ok is false if the file does not belong to a journal.
func indexOf(name string) (index uint64, ok bool) {
	part := 0
	if _, err := fmt.Sscanf(name, "base-%20d-%6d", &index, &part); err == nil {
		return index, strings.TrimSuffix(name, lastPart) == partName(index, part)
	}
	_, err := fmt.Sscanf(name, "log-%20d", &index)
	return index, err == nil && name == logName(index)
}

// padded returns the content of the tail, padded with zeros to fileBytes. New records overwrite the zeros, so a sync
// does not have to update file system metadata. No padding is left by the time the next log file is started.
func padded(content []byte) []byte {
	return slices.Concat(content, make([]byte, max(0, fileBytes-len(content))))
}

func isLog(name string) bool { return strings.HasPrefix(name, "log-") }

func recordSum(name string, offset int, record []byte) uint32 {
	position := binary.BigEndian.AppendUint64([]byte(name), uint64(offset))
	return crc32c.Update(crc32c.Sum(position), record[lengthOffset:])
}

// appendRecord adds a record to the content of a file.
func appendRecord(file []byte, name string, last uint64, data []byte) []byte {
	offset := len(file)
	file = append(file, recordMagic+"\x00\x00\x00\x00"...) // the checksum is filled in last
	file = binary.BigEndian.AppendUint32(file, uint32(len(data)))
	file = append(binary.BigEndian.AppendUint64(file, last), data...)
	binary.BigEndian.PutUint32(file[offset+sumOffset:], recordSum(name, offset, file[offset:]))
	return file
}

// recordAt returns the record at an offset, nil if there is no good one.
func recordAt(file []byte, name string, offset int) []byte {
	if len(file)-offset < recordHead || string(file[offset:offset+sumOffset]) != recordMagic {
		return nil
	}
	end := offset + recordHead + int(binary.BigEndian.Uint32(file[offset+lengthOffset:]))
	storedSum := binary.BigEndian.Uint32(file[offset+sumOffset:])
	if end > len(file) || storedSum != recordSum(name, offset, file[offset:end]) {
		return nil
	}
	return file[offset:end]
}

// merged is a file, put together from its copies.
type merged struct {
	content   []byte   // the valid records, with their headers
	payloads  [][]byte // the data of each record
	lastIndex uint64   // index in the last record

	repairs []outcome[string] // the paths of the copies that Set.load has written again
}

// merge assembles a file by taking each record from any copy in which the record is valid. It stops at the first offset
// where no copy has a valid record. Any bytes after that offset normally come from an interrupted write. However, each
// record is synced before the next is written, so a valid record further on proves that the file is damaged.
func merge(name string, copies [][]byte) (m merged, damaged bool) {
	for {
		record := recordInAnyCopy(copies, name, len(m.content))
		if record == nil {
			return m, hasRecordAfter(copies, name, len(m.content))
		}
		m.content = append(m.content, record...)
		m.payloads = append(m.payloads, record[recordHead:])
		m.lastIndex = binary.BigEndian.Uint64(record[indexOffset:])
	}
}

// recordInAnyCopy returns the record at an offset of a file, or nil if no copy has a valid record there.
func recordInAnyCopy(copies [][]byte, name string, offset int) []byte {
	for _, file := range copies {
		if record := recordAt(file, name, offset); record != nil {
			return record
		}
	}
	return nil
}

// hasRecordAfter reports whether a valid record begins anywhere after the offset, in any copy of a file.
func hasRecordAfter(copies [][]byte, name string, offset int) bool {
	for _, file := range copies {
		for at := offset + 1; at < len(file); at++ {
			if bytes.HasPrefix(file[at:], []byte(recordMagic)) && recordAt(file, name, at) != nil {
				return true
			}
		}
	}
	return false
}

// complete reports whether m holds all records of a file that is not the tail. next is the name of the file after it.
func (m merged) complete(name, next string) bool {
	if isLog(name) {
		return len(m.payloads) > 0 && next == logName(m.lastIndex+1)
	}
	return len(m.payloads) == 1 // a part of a base is a single record
}

// forgetBrokenBases forgets the last part of each base that lacks an earlier part. Such a base then counts as
// incomplete, and does not supersede older files.
func (j *journal) forgetBrokenBases() {
	for name := range j.fileSizes {
		if index, _ := indexOf(name); strings.HasSuffix(name, lastPart) {
			for n := 0; partName(index, n)+lastPart != name; n++ {
				if _, ok := j.fileSizes[partName(index, n)]; !ok {
					delete(j.fileSizes, name)
					break
				}
			}
		}
	}
}

// names returns the names of all files in order: first the bases, then the log files, which end with the tail.
func (j *journal) names() []string { return append(slices.Sorted(maps.Keys(j.fileSizes)), j.tail) }

// base returns the index of the newest complete base, 0 if there is none.
func (j *journal) base() uint64 { return j.baseBefore(math.MaxUint64) }

// previousBase returns the index of the complete base before the newest, 0 if the journal lacks it or its log.
func (j *journal) previousBase() uint64 {
	if previous := j.baseBefore(j.base()); j.logWith(previous+1) != "" {
		return previous
	}
	return 0
}

// baseBefore returns the index of the newest complete base below limit, 0 if there is none.
func (j *journal) baseBefore(limit uint64) (index uint64) {
	for name := range j.fileSizes {
		if !strings.HasSuffix(name, lastPart) {
			continue
		}
		if i, _ := indexOf(name); i < limit {
			index = max(index, i)
		}
	}
	return index
}

// logWith returns the name of the log file that contains the entry at index, or "" if the log begins after that entry.
func (j *journal) logWith(index uint64) (file string) {
	for _, name := range j.names() {
		if isLog(name) && name <= logName(index) {
			file = name
		}
	}
	return file
}

// trim forgets all bases except the last two complete ones, and also forgets the log that precedes those two.
func (j *journal) trim() { j.fileSizes = j.filesFrom(cmp.Or(j.previousBase(), j.base())) }

// dropPrevious forgets everything that the newest complete base replaces. The parts of a newer base stay.
func (j *journal) dropPrevious() {
	first := j.logWith(j.base() + 1)
	newest := basePrefix(j.base())
	maps.DeleteFunc(j.fileSizes, func(name string, _ int64) bool { // names sort by their index
		isOlderBase := name < newest
		isOlderLog := isLog(name) && name < first
		return isOlderBase || isOlderLog
	})
}

// filesFrom returns the sizes of the files that are needed from the base with this index on: that base, the log after
// it, and the newest complete base.
func (j *journal) filesFrom(base uint64) map[string]int64 {
	files := maps.Clone(j.fileSizes)
	first := j.logWith(base + 1)
	oldest := basePrefix(base)
	newest := basePrefix(j.base())
	maps.DeleteFunc(files, func(name string, _ int64) bool {
		if isLog(name) {
			return name < first // names sort by their index
		}
		return !strings.HasPrefix(name, oldest) && !strings.HasPrefix(name, newest)
	})
	return files
}

// sizes returns the bytes in the newest base and in the log after it, without the tail.
func (j *journal) sizes() (base, log int64) {
	for name, size := range j.filesFrom(j.base()) {
		if isLog(name) {
			log += size
		} else {
			base += size
		}
	}
	return base, log
}
