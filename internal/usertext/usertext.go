// Package usertext reads what people save or type: files, standard input, secrets and booleans. Commands and servers
// read such input only through this package, so that a file or a value means the same in every place.
//
// Text is UTF-8. A byte order mark, as Notepad and PowerShell write it, is dropped, and if it is one of UTF-16, the
// text is converted. Nothing else is guessed.
package usertext

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/dustin/go-humanize"
	"golang.org/x/term"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxFile is the limit for files that have none of their own, in bytes.
const MaxFile = 4 << 20

// NewReader returns the text of r. It is for lists of any length, and for answers to questions. Given its own
// result, it returns that, so that a second question continues in the buffer of the first.
func NewReader(r io.Reader) *bufio.Reader {
	if text, ok := r.(*bufio.Reader); ok {
		return text
	}
	if _, ok := terminal(r); ok { // the decoder would wait for three bytes, although the user has pressed Enter
		return bufio.NewReader(r)
	}
	return bufio.NewReader(transform.NewReader(r, unicode.BOMOverride(transform.Nop)))
}

// Decode returns the text that content holds.
func Decode(content []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content) // these decoders never fail
	return text
}

// ReadFile returns the text of a file. It fails if that has more than limit bytes, or is in another encoding.
func ReadFile(path string, limit int64) ([]byte, error) {
	text, err := ReadCommented(path, limit)
	if err == nil && !IsText(string(text)) {
		return nil, fmt.Errorf("%s: %w", path, ErrEncoding)
	}
	return text, err
}

// ErrEncoding is the error for what fails IsText.
var ErrEncoding = errors.New("the text is not UTF-8: save it with that encoding")

// IsText reports whether decoded content is UTF-8. JSON's decoder would replace other bytes silently, which changes a
// password or the prefix of a Deny. UTF-16 without its mark has zeros.
func IsText(text string) bool { return utf8.ValidString(text) && !strings.Contains(text, "\x00") }

// ReadCommented is ReadFile for a format whose comments may be in any encoding. Its parser checks the rest.
func ReadCommented(path string, limit int64) ([]byte, error) {
	return read(path, limit, func(file io.Reader) io.Reader { return NewReader(file) })
}

// ReadBytes is ReadFile for a file that is not text, such as an archive.
func ReadBytes(path string, limit int64) ([]byte, error) {
	return read(path, limit, func(file io.Reader) io.Reader { return file })
}

func read(path string, limit int64, decode func(io.Reader) io.Reader) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	tooLarge := fmt.Errorf("%s is larger than the limit of %s", path, humanize.IBytes(uint64(limit)))
	if info.Size() > 2*(limit+1) { // UTF-16 takes up to twice the space, and has a mark
		return nil, tooLarge
	}
	content, err := io.ReadAll(io.LimitReader(decode(file), limit+1)) // a pipe has no size
	if err != nil {
		return nil, err
	}
	if int64(len(content)) > limit {
		return nil, tooLarge
	}
	return content, nil
}

// terminal returns the file descriptor of r, if that is a terminal.
func terminal(r io.Reader) (fd int, ok bool) {
	file, ok := r.(*os.File)
	if !ok {
		return 0, false
	}
	fd = int(file.Fd())
	return fd, term.IsTerminal(fd)
}
