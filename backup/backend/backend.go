// Package backend stores encrypted files that never change, in a folder or in an S3 bucket. It does not know what
// they contain.
package backend

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
)

// ErrDamaged is wrapped by the error for a file that is missing or does not decrypt. Trying again will not help.
var ErrDamaged = errors.New("missing or damaged")

// ErrRefused is wrapped by the error for a file of which the bucket hands out no version, although it does hand out
// the key file. Somebody else may have added it with an encryption of his own.
var ErrRefused = errors.New("the bucket refuses to read it")

// ErrNotThere is wrapped by the error for a repository without key files.
var ErrNotThere = errors.New("there is no backup")

// storage is a folder or a bucket. Names have slashes. A missing file is fs.ErrNotExist.
type storage interface {
	fmt.Stringer // without credentials
	// put returns the id of the version when it is on stable storage. lockUntil may be zero.
	put(ctx context.Context, name string, data []byte, lockUntil time.Time) (string, error)
	// get returns up to n bytes of a version; "" is the current one.
	get(ctx context.Context, name, versionID string, off, n int64) ([]byte, error)
	// list returns the versions of the files whose names begin with a prefix, including delete markers and
	// untrusted versions.
	list(ctx context.Context, prefix string) ([]version, error)
	// folders returns the names of the folders in a folder, whose name ends with a slash.
	folders(ctx context.Context, parent string) ([]string, error)
	// remove deletes all versions of a file. It returns errLocked if one is locked.
	remove(ctx context.Context, name string) error
	// removeVersion deletes one version, or returns errLocked.
	removeVersion(ctx context.Context, v version) error
	// lock extends the lock of a version.
	lock(ctx context.Context, v version, until time.Time) error
	hasLocks(ctx context.Context) (bool, error)
}

// version is a version of a file. We write only one. But object lock does not keep others from adding more, and some
// stores let them choose the date. So nothing but its content tells which one is ours.
type version struct {
	name, id, etag      string
	size                int64 // as stored
	isMarkerOrUntrusted bool  // it is a delete marker or the backup's folder, or was stored after the attack
}

// currentVersion is the version id with which storage.get reads the newest version of a file.
const currentVersion = ""

var errLocked = errors.New("the file is locked")

// Temporary is the folder for files that another writer may delete at any time.
const Temporary = "progress/"

// Options say where a backup is.
type Options struct {
	// Address is a folder, or a URL such as https://KEY:SECRET@s3.example.com/bucket/prefix.
	Address  string
	Password string
	// Attacked hides all that was stored after it, unless it is zero. An attacker may have known the password.
	Attacked    time.Time
	Authorities *x509.CertPool // that may sign the certificate of the bucket's store; nil: the system's
	// Transport makes the requests to a bucket; nil: the default one.
	Transport http.RoundTripper
}

// Backend gives access to a backup repository whose key is known. It is safe for concurrent use.
type Backend struct {
	files         storage
	keys          [][]byte // the first is used for writing; see tryKeyFile
	ownKeyContent []byte   // the content of the file with the first
	written       witnesses
}

// String returns the address without credentials.
func (be *Backend) String() string { return be.files.String() }

// IsIn reports whether the repository is located in a particular S3 store. etagInStore looks up an object in that
// store, and returns its ETag, or "" if there is no such object.
//
// Every repository has a key file with random content. So if the store has that file under the same name and with the
// same ETag, the store holds the repository.
func (be *Backend) IsIn(ctx context.Context, etagInStore func(bucket, key string) string) (bool, error) {
	remote, isBucket := be.files.(*s3Bucket)
	if !isBucket {
		return false, nil
	}
	etag := etagInStore(remote.bucket, remote.prefix+keyFile)
	keyVersions, err := be.storedVersions(ctx, keyFile)
	hasSameETag := func(v version) bool { return v.etag == etag }
	return etag != "" && slices.ContainsFunc(keyVersions, hasSameETag), err
}

// IsFolder reports whether an address names a folder.
func IsFolder(address string) bool {
	if strings.Contains(address, "://") {
		return false
	}
	// KEY:SECRET@HOST/BUCKET is a URL that lacks its scheme. As a path, it would show the secret in messages.
	before, _, hasAt := strings.Cut(address, "@")
	hasCredentials := hasAt && strings.Contains(before, ":")
	return !hasCredentials || filepath.IsAbs(address)
}

// Open opens a backup. With create, it begins a new one if the repository is empty.
func Open(ctx context.Context, opts Options, create bool) (*Backend, error) {
	if opts.Password == "" {
		return nil, errors.New("a backup needs a password: set OZONE_BACKUP_PASSWORD")
	}
	files, err := openStorage(opts)
	if err != nil {
		return nil, err
	}

	be := &Backend{files: files}
	err = be.loadOrCreateKey(ctx, opts.Password, create)
	if errors.Is(err, fs.ErrNotExist) { // without a key file, there is no backup
		return nil, be.notThere()
	}
	if err != nil {
		return nil, fmt.Errorf("open the backup in %s: %w", be, err)
	}
	return be, nil
}

// loadOrCreateKey loads the backup's encryption key from its key files. If there are none, it generates a key if create
// is set, and otherwise returns fs.ErrNotExist.
func (be *Backend) loadOrCreateKey(ctx context.Context, password string, create bool) error {
	if err := be.unlockKeys(ctx, password); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	// On a MinIO server, an attacker can make the backup's whole folder look empty. Rule that out, so that we do not
	// begin a new backup on top of an existing one.
	if err := be.checkRootNotHidden(ctx); err != nil {
		return err
	}
	if !create {
		return fs.ErrNotExist
	}
	return be.createKey(ctx, password)
}

func openStorage(o Options) (storage, error) {
	if !IsFolder(o.Address) {
		return openBucket(o)
	} else if !o.Attacked.IsZero() {
		return nil, errors.New("a folder keeps no earlier versions of its files, so it cannot go back before an attack")
	}
	return openFolder(o.Address)
}

func (be *Backend) notThere() error {
	if be.OnDisk() {
		return fmt.Errorf("%w in %s: is its disk mounted?", ErrNotThere, be)
	}
	return fmt.Errorf("%w in %s: is the address right?", ErrNotThere, be)
}

// OnDisk reports whether the repository is a folder. Its disk may be taken away or swapped at any time.
func (be *Backend) OnDisk() bool {
	_, ok := be.files.(folder)
	return ok
}

// Write encrypts and stores a file. It uses the memory of data, which should come from Buffer. Unless lockUntil is
// zero, nobody can delete the file before then.
func (be *Backend) Write(ctx context.Context, name string, data []byte, lockUntil time.Time) error {
	if be.OnDisk() { // the disk may have been unmounted or swapped since the last write
		if err := be.checkSameRepository(ctx); err != nil {
			return err
		}
	}
	id, err := be.files.put(ctx, name, seal(fileCipher(be.keys[0], name), data), lockUntil)
	if err == nil && !strings.HasPrefix(name, Temporary) {
		// Remember the file. If CheckEarlierWrites misses it later, the repository has been swapped or rolled back.
		// Temporary files would prove nothing, because another writer may delete them.
		be.written.mu.Lock()
		defer be.written.mu.Unlock()
		be.written.sinceCheck = append(be.written.sinceCheck, version{name: name, id: id})
	}
	return be.explain("write", name, err)
}

// Read returns segment i of a file that was written with size bytes.
func (be *Backend) Read(ctx context.Context, name string, size, i int64) ([]byte, error) {
	return be.read(ctx, name, size, func(id string, size int64) ([]byte, error) {
		return be.readSegments(ctx, name, id, size, i, i+1)
	})
}

// ReadAll downloads and decrypts a whole file. size is the length of the plaintext, as List reports it.
func (be *Backend) ReadAll(ctx context.Context, name string, size int64) ([]byte, error) {
	// If somebody has overwritten the file, be.read tries each of its S3 versions, whose sizes may differ.
	return be.read(ctx, name, size, func(versionID string, versionSize int64) ([]byte, error) {
		// A huge version may be junk that would fill the memory, so its first segment must decrypt before the rest is
		// fetched. Ordinary data files are below this limit, and need only one request.
		const maxUntestedSegments = 32
		segmentCount := segments(versionSize)
		if segmentCount > maxUntestedSegments {
			if _, err := be.readSegments(ctx, name, versionID, versionSize, 0, 1); err != nil {
				return nil, err
			}
		}
		return be.readSegments(ctx, name, versionID, versionSize, 0, segmentCount)
	})
}

// read returns the content of the first S3 version of a file that readVersion can fetch and decrypt. Normally that is
// the current version. But somebody else may have overwritten the file, so after a failure read tries all versions.
func (be *Backend) read(ctx context.Context, name string, size int64,
	readVersion func(versionID string, size int64) ([]byte, error)) ([]byte, error) {
	if data, err := readVersion(currentVersion, size); err == nil {
		return data, nil
	}

	var requestErrs []error
	versions, err := be.versions(ctx, name)
	if err != nil { // the versions that were listed before the error are still worth a try
		requestErrs = append(requestErrs, err)
	}
	for _, v := range versions {
		data, err := readVersion(v.id, plainSize(v.size))
		if err == nil {
			return data, nil
		}
		if !errors.Is(err, ErrDamaged) { // with ErrDamaged, the request worked, but the content is bad
			requestErrs = append(requestErrs, err)
		}
	}
	return nil, be.whyUnreadable(ctx, name, requestErrs)
}

// whyUnreadable returns the error for a file of which no version could be read. requestErrs are the errors of the
// requests that failed in the attempt. Callers give up on a file after ErrRefused or ErrDamaged, so temporary causes
// are ruled out first.
func (be *Backend) whyUnreadable(ctx context.Context, name string, requestErrs []error) error {
	var refusal error
	for _, err := range requestErrs {
		if !isRefusal(err) { // an outage, which may have kept us from an intact version
			return be.explain("read", name, err)
		}
		refusal = err
	}
	// The file is to blame only if the repository itself is still there.
	if err := be.checkSameRepository(ctx); err != nil {
		return err
	}

	if refusal != nil {
		return be.explain("read", name, fmt.Errorf("%w: %w", ErrRefused, refusal))
	}
	return fmt.Errorf("%s/%s is %w", be, name, ErrDamaged)
}

// readSegments downloads and decrypts the segments [first, end) of one version of a file. plainFileSize is the size of
// the whole file before encryption. The result is ErrDamaged if the segments are missing, or if no key decrypts them.
func (be *Backend) readSegments(ctx context.Context, name, versionID string,
	plainFileSize, first, end int64) ([]byte, error) {
	// Locate the segments in the encrypted (sealed) file, whose last segment may be short.
	offset := first * sealedSegment
	length := min(end*sealedSegment, sealedSize(plainFileSize)) - offset
	if length <= 0 { // the file ends before the first segment
		return nil, ErrDamaged
	}

	for _, key := range be.keys { // usually just one
		// The bytes are fetched again for each key, because unseal overwrites them.
		sealed, err := be.files.get(ctx, name, versionID, offset, length)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if int64(len(sealed)) != length { // a missing or truncated file ends as ErrDamaged below
			continue
		}
		if data, ok := unseal(fileCipher(key, name), sealed, first, plainFileSize); ok {
			return data, nil
		}
	}
	return nil, ErrDamaged
}

// storedVersions returns the versions with a prefix, except delete markers and untrusted versions.
func (be *Backend) storedVersions(ctx context.Context, prefix string) ([]version, error) {
	all, err := be.files.list(ctx, prefix)
	return slices.DeleteFunc(all, func(v version) bool { return v.isMarkerOrUntrusted }), err
}

func (be *Backend) versions(ctx context.Context, name string) ([]version, error) {
	all, err := be.storedVersions(ctx, name)
	return slices.DeleteFunc(all, func(v version) bool { return v.name != name }), err
}

// Remove deletes a file, unless it is locked.
func (be *Backend) Remove(ctx context.Context, name string) (removed bool, err error) {
	if err = be.files.remove(ctx, name); errors.Is(err, errLocked) {
		return false, nil
	}
	return err == nil, be.explain("delete", name, err)
}

// HasLocks reports whether the repository is a bucket with object lock.
func (be *Backend) HasLocks(ctx context.Context) (bool, error) {
	has, err := be.files.hasLocks(ctx)
	return has, be.explain("ask for the object lock of", "", err)
}

// Lock extends the lock of all versions of a file.
func (be *Backend) Lock(ctx context.Context, name string, until time.Time) error {
	versions, err := be.versions(ctx, name)
	for i := 0; i < len(versions) && err == nil; i++ {
		err = be.files.lock(ctx, versions[i], until)
	}
	return be.explain("lock", name, err)
}

// explain adds the operation and the file to an error. It returns nil for nil.
func (be *Backend) explain(what, name string, err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err // otherwise the message would have the path twice
	}
	return fmt.Errorf("%s %s/%s: %w", what, be, name, authorities.WithAdvice(err))
}
