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

// ImportMemory estimates how many bytes the import of a zip file takes, without keeping its content. The estimate
// ends soon after it exceeds limit. Errors in the file are left to Unzip.
func ImportMemory(zipped []byte, limit int64) int64 {
	// The files are counted by the signatures of their directory entries, because package zip reads all entries,
	// whatever number the file declares.
	e := estimate{bytes: fileMemory * int64(bytes.Count(zipped, []byte(directoryEntry)))}
	if e.bytes > limit {
		return e.bytes
	}
	r, err := zip.NewReader(bytes.NewReader(zipped), int64(len(zipped)))
	if err != nil {
		return e.bytes
	}
	buffer := make([]byte, 32<<10)
	for _, f := range r.File {
		content, err := f.Open()
		if err != nil {
			break
		}
		// Each byte counts at least byteMemory, so reading more than limit/byteMemory would tell nothing new.
		named := io.MultiReader(strings.NewReader(f.Name), content)
		_, err = io.CopyBuffer(&e, io.LimitReader(named, limit/byteMemory), buffer)
		_ = content.Close()
		if err != nil { // Unzip reserves the declared size before it finds the error
			return e.bytes + int64(min(f.UncompressedSize64, maxUnzipped))
		}
		if e.bytes > limit {
			break
		}
	}
	return e.bytes
}

// estimate adds up the memory for the text that is written to it.
type estimate struct{ bytes int64 }

// Write adds the memory that importing text will take to the estimate. It does not keep the text.
func (e *estimate) Write(text []byte) (int, error) {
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
