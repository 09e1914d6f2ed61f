// Package keyfile stores keys of 256 bits in files: one line of 64 hex digits, readable by the
// owner only.
package keyfile

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// Size is the size of a key in bytes.
const Size = 32

// ErrLost is the error for a key file in a sector that is unreadable or zeroed.
var ErrLost = errors.New("the disk has lost the content")

// Parse parses the text of a key. The error does not contain the text.
func Parse(text string) ([]byte, error) {
	key, err := hex.DecodeString(usertext.Trim(string(usertext.Decode([]byte(text)))))
	if err != nil || len(key) != Size {
		return nil, fmt.Errorf("a key is %d hex digits, as `openssl rand -hex %d` prints them", 2*Size, Size)
	}
	return key, nil
}

// ParseList parses one or more keys, which are separated by white space or commas.
func ParseList(text string) (keys [][]byte, _ error) {
	text = string(usertext.Decode([]byte(text)))
	for field := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		key, err := Parse(field)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	if keys == nil {
		_, err := Parse(text) // fails, and says what a key looks like
		return nil, err
	}
	return keys, nil
}

// Read returns the content of a file with keys. It fails if others than the owner and the group of the file
// have access to it.
func Read(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if mode := info.Mode(); mode.IsRegular() && mode&0o007 != 0 {
		return nil, fmt.Errorf("every user of this machine has access to the key in %s (mode %04o): chmod o= %[1]s",
			path, mode)
	}
	content, err := usertext.ReadBytes(path, usertext.MaxFile) // not decoded, because copies are compared bytewise
	badSector := err != nil && sectors.FindBad(path) != nil
	zeroed := bytes.HasPrefix(content, make([]byte, Size)) // a key file is text, and so has no zero bytes
	if badSector || zeroed {
		return nil, fmt.Errorf("%w of %s: replace the file with your copy of the key. "+
			"If there is no copy, move the file aside and start again", ErrLost, path)
	}
	return content, err
}

// Load reads the key in the file path, see Read.
func Load(path string) ([]byte, error) { return load(path, Parse) }

func load[Keys any](path string, parse func(string) (Keys, error)) (keys Keys, _ error) {
	text, err := Read(path)
	if err != nil {
		return keys, err
	}
	if keys, err = parse(string(text)); err != nil {
		return keys, fmt.Errorf("%s: %w", path, err)
	}
	return keys, nil
}

// LoadOrCreate reads the key in the file path. If the file does not exist, it creates it with a
// random key and mode 0600. Concurrent callers all get the same key.
func LoadOrCreate(path string) (key []byte, created bool, err error) {
	return loadOrCreate(path, Parse)
}

// LoadOrCreateList is like LoadOrCreate for a file that may have several keys.
func LoadOrCreateList(path string) (keys [][]byte, created bool, err error) {
	return loadOrCreate(path, ParseList)
}

// loadOrCreate reads and parses the key file at path. If there is no such file, it first creates one with a new key.
// created reports whether this call has done so.
func loadOrCreate[Keys any](path string, parse func(string) (Keys, error)) (keys Keys, created bool, err error) {
	keys, err = load(path, parse)
	if !errors.Is(err, fs.ErrNotExist) {
		return keys, false, err
	}
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return keys, false, fmt.Errorf("create key file: %w", err)
	}
	if created, err = atomicfile.CreateFile(path, New()); err != nil {
		return keys, false, fmt.Errorf("create key file: %w", err)
	}
	// A concurrent caller may have created the file first, with another key.
	keys, err = load(path, parse)
	return keys, created, err
}

// New returns the content of a file with a new key.
func New() []byte {
	key := make([]byte, Size)
	_, _ = rand.Read(key) // never fails, see crypto/rand
	return []byte(hex.EncodeToString(key) + "\n")
}

// ServesKMS is a line among the keys of server-side encryption that has the effect of mini.s3g.kms.static. With that
// line, the setting goes wherever the keys go, such as into a restored store.
const ServesKMS = "use for aws:kms"
