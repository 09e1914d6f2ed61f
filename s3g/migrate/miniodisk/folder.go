// Package miniodisk reads the folder of a single-drive MinIO, and changes nothing in it. It verifies all that it reads,
// follows no symbolic link, and names the file in every error. ../DESIGN.md describes the format.
package miniodisk

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// SystemFolder has MinIO's settings and users. It lies beside the buckets.
const SystemFolder = ".minio.sys"

// maxFile bounds the files that are read whole. An xl.meta has all versions of a key, with the content of small ones.
const maxFile = 256 << 20

const importAdvice = `start MinIO, and copy from it with "ozone s3 import" (docs/guides/minio.md)`

var errLink = errors.New("it is a symbolic link; put what it leads to in its place")

// Folder is the path of a MinIO's data.
type Folder string

// Open returns the folder at path, or an error that says what to do if it is not that of a single-drive MinIO.
func Open(path string) (Folder, error) {
	f := Folder(path)
	file, err := f.resolve(SystemFolder + "/format.json")
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("%w: name the complete folder of a MinIO, with its hidden files", err)
	}
	if err != nil {
		return "", err
	}
	text, err := readFile(file)
	if err != nil {
		return "", err
	}
	var format struct{ Version, Format string }
	if err := json.Unmarshal(text, &format); err != nil {
		return "", inFile(file, err)
	}
	if format.Format == "xl" {
		return "", fmt.Errorf("%s is one of several drives of a MinIO: %s", path, importAdvice)
	}
	if format.Format != "xl-single" || format.Version != "1" {
		return "", fmt.Errorf("%s has MinIO's format %q, which cannot be read: %s", path, format.Format, importAdvice)
	}
	if _, err := f.ServerSettings(); errors.Is(err, errSealed) {
		return "", err
	}
	return f, nil
}

// Buckets returns the names of the buckets in ascending order. To MinIO, any folder with a valid name is a bucket.
func (f Folder) Buckets() (names []string, _ error) {
	entries, err := os.ReadDir(string(f))
	for _, entry := range entries {
		if !entry.Type().IsRegular() && s3utils.CheckValidBucketName(entry.Name()) == nil {
			names = append(names, entry.Name())
		}
	}
	return names, err
}

// ServerActivity returns a value that changes whenever MinIO starts or writes, because it prepares each write in a
// temporary folder. A copy of the volume may change the value too; Inventory.Fingerprint tells the two apart. It is 0
// if that folder is missing.
func (f Folder) ServerActivity() int64 {
	return f.sumOfTimes(SystemFolder+"/tmp", SystemFolder+"/tmp/.trash")
}

// Activity is like ServerActivity, but also changes when a file is put into one of the buckets.
func (f Folder) Activity() int64 {
	buckets, _ := f.Buckets() // what cannot be read changes the sum too
	return f.ServerActivity() + f.sumOfTimes(buckets...)
}

func (f Folder) sumOfTimes(names ...string) (sum int64) {
	for _, name := range names {
		if info, err := os.Lstat(filepath.Join(string(f), name)); err == nil {
			sum += info.ModTime().UnixNano()
		}
	}
	return sum
}

// resolve returns the path of an existing file or folder, to which no symbolic link leads. The error wraps
// fs.ErrNotExist if there is none.
func (f Folder) resolve(relative string) (string, error) {
	path := string(f)
	for name := range strings.SplitSeq(relative, "/") {
		const longestName = 255
		isSpecial := name == "." || name == ".."
		isImpossible := name == "" || len(name) > longestName
		if isSpecial || isImpossible {
			return "", inFile(relative, fs.ErrNotExist)
		}
		path = filepath.Join(path, name)
		info, err := os.Lstat(path)
		if err != nil {
			return "", err
		}
		if info.Mode().Type() == fs.ModeSymlink {
			return "", inFile(path, errLink)
		}
	}
	return path, nil
}

// openFile opens a regular file, and returns its size.
func openFile(path string) (*os.File, int64, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0) // a pipe must not block
	if errors.Is(err, syscall.ELOOP) {
		err = inFile(path, errLink)
	}
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = inFile(path, errors.New("it is not a regular file"))
	}
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return file, info.Size(), nil
}

func readFile(path string) ([]byte, error) {
	file, size, err := openFile(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if size > maxFile {
		return nil, inFile(path, errors.New("it is too large"))
	}
	content := make([]byte, size)
	_, err = io.ReadFull(file, content)
	return content, inFile(path, err)
}

// inFile adds a path to an error, which may be nil.
func inFile(path string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: "read", Path: path, Err: err}
}
