package api

import (
	"archive/zip"
	"bytes"
	"io"
	"strings"
	"unicode/utf8"
)

// The bytes of memory that the parts of an export take while they are parsed, compared, and named in the response.
const (
	fileMemory    = 2 << 10
	valueMemory   = 512 // of JSON or XML
	escapedMemory = 64  // a byte that can be six times as long in the response
	byteMemory    = 8
)

// directoryEntry begins each entry in the directory of a zip file.
const directoryEntry = "PK\x01\x02"

// ImportMemory estimates how many bytes of memory it takes to import a zip file: a fixed amount for each file in it,
// plus an amount that depends on the file's text.
//
// It stops counting once the total exceeds limit. It also stops where the archive is damaged, because the import will
// get no further either.
func ImportMemory(zipped []byte, limit int64) int64 {
	total := countZipEntries(zipped) * fileMemory
	if total > limit { // even opening the archive could take too much memory
		return total
	}
	archive, err := zip.NewReader(bytes.NewReader(zipped), int64(len(zipped)))
	if err != nil {
		return total
	}

	buffer := make([]byte, 32<<10)
	for _, file := range archive.File {
		memory, damaged := textMemory(file, limit, buffer)
		total += memory
		if damaged || total > limit {
			break
		}
	}
	return total
}

// countZipEntries returns an upper bound on the number of files in a zip archive, without opening it. It counts the
// signatures of directory entries, because package zip reads all entries, whatever number the archive declares.
func countZipEntries(zipped []byte) int64 { return int64(bytes.Count(zipped, []byte(directoryEntry))) }

// textMemory estimates the memory that an import needs for the name and the content of one zipped file. It streams the
// text through buffer, and reads no more than it takes to reach limit.
func textMemory(file *zip.File, limit int64, buffer []byte) (memory int64, damaged bool) {
	content, err := file.Open()
	if err != nil {
		return 0, true
	}
	defer func() { _ = content.Close() }()

	text := io.MultiReader(strings.NewReader(file.Name), content)
	maxLength := limit / byteMemory // every byte of text costs at least byteMemory
	var estimate estimatingWriter   // adds up the cost of each byte that is written to it
	if _, err := io.CopyBuffer(&estimate, io.LimitReader(text, maxLength), buffer); err != nil {
		// The import will fail at this file, but only after allocating a buffer of the size that the file declares.
		return estimate.bytes + int64(min(file.UncompressedSize64, MaxUnzipped)), true
	}
	return estimate.bytes, false
}

// estimatingWriter adds up the memory for the text that is written to it.
type estimatingWriter struct{ bytes int64 }

// Write adds the memory that importing text will take to the estimate. It does not keep the text.
func (e *estimatingWriter) Write(text []byte) (int, error) {
	for _, b := range text {
		switch {
		case b == ',', b == '{', b == '[', b == '<': // another value of JSON or XML begins
			e.bytes += valueMemory
		case b == '&', b == '>', b < ' ', b >= utf8.RuneSelf: // the response may escape it, as in \u0026
			e.bytes += escapedMemory
		default:
			e.bytes += byteMemory
		}
	}
	return len(text), nil
}
