// Package place stores encrypted files that never change, in a folder or in an S3 bucket. It does not know what
// they contain.
package place

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"time"
)

// ErrDamaged is wrapped by the error for a file that is missing or does not decrypt. Trying again will not help.
var ErrDamaged = errors.New("missing or damaged")

// storage is a folder or a bucket. Names have slashes. A missing file is fs.ErrNotExist.
type storage interface {
	fmt.Stringer // without credentials
	// put returns when the file is on stable storage. lockUntil may be zero.
	put(ctx context.Context, name string, data []byte, lockUntil time.Time) error
	// get returns up to n bytes. With oldest, they are from the first version of the file that still exists.
	get(ctx context.Context, name string, off, n int64, oldest bool) ([]byte, error)
	// list returns the files in and below a folder, with the sizes of their oldest versions.
	list(ctx context.Context, folder string) (map[string]int64, error)
	// remove deletes all versions of a file. It returns errLocked if one is locked.
	remove(ctx context.Context, name string) error
	// lock extends the lock of the oldest version.
	lock(ctx context.Context, name string, until time.Time) error
	hasLocks(ctx context.Context) (bool, error)
}

var errLocked = errors.New("the file is locked")

// Options say where a backup is.
type Options struct {
	// Address is a folder, or a URL such as https://KEY:SECRET@s3.example.com/bucket/prefix.
	Address  string
	Password string
	// Transport makes the requests to a bucket; nil: the default one.
	Transport http.RoundTripper
}

// Place is a backup whose key is known. It is safe for concurrent use.
type Place struct {
	files storage
	key   []byte
}

// String returns the address without credentials.
func (p *Place) String() string { return p.files.String() }

// Object returns the bucket and the key of a file that every backup has. Both are "" for a folder.
func (p *Place) Object() (bucket, key string) {
	if b, ok := p.files.(*s3Bucket); ok {
		return b.bucket, b.prefix + keyFile
	}
	return "", ""
}

// IsFolder reports whether an address names a folder.
func IsFolder(address string) bool { return !strings.Contains(address, "://") }

// Open opens a backup. With create, it begins a new one if the place is empty.
func Open(ctx context.Context, o Options, create bool) (*Place, error) {
	if o.Password == "" {
		return nil, errors.New("a backup needs a password: set OZONE_BACKUP_PASSWORD")
	}
	files, err := openStorage(o)
	if err != nil {
		return nil, err
	}
	p := &Place{files: files}
	if err = p.readKey(ctx, o.Password); create && errors.Is(err, fs.ErrNotExist) {
		err = p.createKey(ctx, o.Password)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, p.notThere()
	} else if err != nil {
		return nil, fmt.Errorf("open the backup in %s: %w", p, err)
	}
	return p, nil
}

func openStorage(o Options) (storage, error) {
	if IsFolder(o.Address) {
		return openFolder(o.Address)
	}
	return openBucket(o)
}

func (p *Place) notThere() error {
	if _, ok := p.files.(folder); ok {
		return fmt.Errorf(`there is no backup in %s: is its disk mounted? ("ozone backup run --new" begins one)`, p)
	}
	return fmt.Errorf("there is no backup in %s: is the address right?", p)
}

// Write encrypts and stores a file. It uses the memory of data, which should come from Buffer. Unless lockUntil is
// zero, nobody can delete the file before then.
func (p *Place) Write(ctx context.Context, name string, data []byte, lockUntil time.Time) error {
	err := p.files.put(ctx, name, seal(p.cipher(name), data), lockUntil)
	if errors.Is(err, fs.ErrNotExist) {
		return p.notThere()
	}
	return p.explain("write", name, err)
}

// Read returns segment i of a file that was written with size bytes.
//
// Object lock does not prevent newer versions and delete markers. So if the current version does not decrypt, Read
// tries the oldest one.
func (p *Place) Read(ctx context.Context, name string, size, i int64) ([]byte, error) {
	return p.read(ctx, name, size, i, i+1)
}

// ReadAll returns a whole file that was written with size bytes.
func (p *Place) ReadAll(ctx context.Context, name string, size int64) ([]byte, error) {
	return p.read(ctx, name, size, 0, segments(size))
}

func (p *Place) read(ctx context.Context, name string, size, first, end int64) ([]byte, error) {
	off := first * sealedSegment
	n := min(end*sealedSegment, sealedSize(size)) - off
	for _, oldest := range []bool{false, true} {
		sealed, err := p.files.get(ctx, name, off, n, oldest)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, p.explain("read", name, err)
		}
		if data, ok := unseal(p.cipher(name), sealed, first, size); ok && int64(len(sealed)) == n {
			return data, nil
		}
	}
	if err := p.checkThere(ctx); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%s/%s is %w", p, name, ErrDamaged)
}

// checkThere tells a backup that lacks files from one whose disk is not mounted.
func (p *Place) checkThere(ctx context.Context) error {
	_, err := p.files.get(ctx, keyFile, 0, maxKeyFile, true)
	if errors.Is(err, fs.ErrNotExist) {
		return p.notThere()
	}
	return p.explain("read", keyFile, err)
}

// List returns the files in and below a folder, with the sizes with which they were written.
func (p *Place) List(ctx context.Context, folder string) (map[string]int64, error) {
	files, err := p.files.list(ctx, folder)
	if err != nil {
		return nil, p.explain("list", folder, err)
	}
	for name, stored := range files {
		files[name] = max(stored-(stored+sealedSegment-1)/sealedSegment*tagSize, 0)
	}
	if len(files) == 0 {
		err = p.checkThere(ctx)
	}
	return files, err
}

// Remove deletes a file, unless it is locked.
func (p *Place) Remove(ctx context.Context, name string) (removed bool, err error) {
	if err = p.files.remove(ctx, name); errors.Is(err, errLocked) {
		return false, nil
	}
	return err == nil, p.explain("delete", name, err)
}

// HasLocks reports whether the place is a bucket with object lock.
func (p *Place) HasLocks(ctx context.Context) (bool, error) {
	has, err := p.files.hasLocks(ctx)
	return has, p.explain("ask for the object lock of", "", err)
}

// Lock extends the lock of a file.
func (p *Place) Lock(ctx context.Context, name string, until time.Time) error {
	return p.explain("lock", name, p.files.lock(ctx, name, until))
}

// LockKey extends the lock of the key, without which no other file can be read.
func (p *Place) LockKey(ctx context.Context, until time.Time) error {
	return p.Lock(ctx, keyFile, until)
}

func (p *Place) explain(what, name string, err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	return fmt.Errorf("%s %s/%s: %w", what, p, name, err)
}
