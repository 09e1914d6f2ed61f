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

// ImportMemory estimates how many bytes of memory it takes to import a zip file. It scans the content without keeping
// it, and stops soon after the estimate exceeds limit. A damaged file gets an estimate too; Unzip reports the damage.
func ImportMemory(zipped []byte, limit int64) int64 {
	// Even opening the archive takes memory for each file. Count the files by the signatures of their directory
	// entries, because package zip reads all entries, whatever number the archive declares.
	fileCount := int64(bytes.Count(zipped, []byte(directoryEntry)))
	estimate := &estimatingWriter{bytes: fileCount * fileMemory} // grows with the text that is written to it
	if estimate.bytes > limit {
		return estimate.bytes
	}
	archive, err := zip.NewReader(bytes.NewReader(zipped), int64(len(zipped)))
	if err != nil {
		return estimate.bytes
	}

	maxScanned := limit / byteMemory // each byte costs at least byteMemory, so this many bytes reach the limit
	buffer := make([]byte, 32<<10)
	for _, file := range archive.File {
		content, err := file.Open()
		if err != nil {
			break // the import will get no further either
		}
		// The import keeps the file's name in memory too, and may repeat it in the response.
		nameAndContent := io.MultiReader(strings.NewReader(file.Name), content)
		_, err = io.CopyBuffer(estimate, io.LimitReader(nameAndContent, maxScanned), buffer)
		_ = content.Close()
		if err != nil {
			// The import will fail at this file, but only after allocating a buffer of the size that the file declares.
			return estimate.bytes + int64(min(file.UncompressedSize64, maxUnzipped))
		}
		if estimate.bytes > limit {
			break
		}
	}
	return estimate.bytes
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
