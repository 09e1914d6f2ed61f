package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
)

// PutKey stores a body under a key. The ETag of the key is the MD5 of the body.
func PutKey(ctx context.Context, c Cluster, ref client.KeyRef, body io.Reader, o client.PutOptions) error {
	if err := CheckUnencrypted(ctx, c, ref.BucketRef, o.ExpectedOwner); err != nil {
		return err
	}
	return PutUnencrypted(ctx, c, ref, body, o)
}

// CheckUnencrypted refuses a bucket that encrypts by default, because only gateways can encrypt. om would refuse each
// key too, but only after the plain text has reached the disks.
func CheckUnencrypted(ctx context.Context, c Cluster, ref client.BucketRef, expectedOwner string) error {
	bucket, err := c.StatBucket(ctx, ref, expectedOwner)
	if err == nil && bucket.Encryption != nil {
		return ozerr.New(ozerr.EncryptionRequired, "bucket %q encrypts by default: write to it through S3", bucket.Name)
	}
	return err
}

// PutUnencrypted is PutKey for a bucket that has passed CheckUnencrypted.
func PutUnencrypted(ctx context.Context, c Cluster, ref client.KeyRef, body io.Reader, o client.PutOptions) error {
	const anySize = -1                                         // a file may grow while it is read
	hashed := payload.Digest(body, anySize, payload.Options{}) // hashes a large body beside the upload
	defer func() { _ = hashed.Close() }()
	o.Finish = func(int64) (client.Digests, error) {
		digests, err := hashed.Digests()
		return client.Digests{ETag: digests.MD5}, err
	}
	_, err := c.PutObject(ctx, ref, hashed, o)
	return err
}

// ReadKey writes n bytes of an object to w, from offset off on. n -1 is everything.
func ReadKey(ctx context.Context, c Cluster, object client.Object, off, n int64, w io.Writer) error {
	if e := object.Encryption; e != nil { // only gateways hold the encryption keys
		return ozerr.New(ozerr.NotSupported, "%s is encrypted (%s): read it through S3", object.Key, e.Kind)
	}
	r := c.ReadObject(ctx, object, off, n)
	_, err := r.WriteTo(Raw(w))
	return errors.Join(err, r.Close())
}

// StoreFile stores a file under a key, with a progress bar. "-" is standard input.
func StoreFile(ctx context.Context, s *Session, c Cluster, file string, ref client.KeyRef, o client.PutOptions) error {
	body, size, err := s.OpenSource(file)
	if err != nil {
		return err
	}
	defer body.Close()
	bar := NewProgress(s.Err, size, "put "+ref.Key)
	defer bar.Close()
	return PutKey(ctx, c, ref, bar.Reader(body), o)
}

// OpenSource is OpenFile, except that "-" is standard input.
func (s *Session) OpenSource(name string) (_ io.ReadCloser, size int64, _ error) {
	if name == "-" {
		return io.NopCloser(s.In), -1, nil
	}
	return OpenFile(name)
}

// NotFoundError returns the error for a local file that does not exist.
func NotFoundError(name string) error { return ozerr.New(FileNotFound, "File not found: %s", name) }

// OpenFile opens a file to copy. size is -1 if it is unknown, as for a pipe.
func OpenFile(name string) (f *os.File, size int64, err error) {
	if f, err = os.Open(name); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			err = NotFoundError(name)
		}
		return nil, 0, err
	}
	info, err := f.Stat()
	if err == nil && info.IsDir() {
		err = ozerr.New(ozerr.InvalidArgument, "%s is a directory, not a file", name)
	}
	if err != nil {
		_ = f.Close() // nothing was written
		return nil, 0, err
	}
	if !info.Mode().IsRegular() {
		return f, -1, nil
	}
	return f, info.Size(), nil
}

// FetchKey copies a key to a file, which appears only when it is complete. force lets it replace an existing file.
// meter gets the bytes too. If it is nil, the terminal shows a progress bar.
func FetchKey(ctx context.Context, s *Session, c Cluster, ref client.KeyRef, file string, force bool,
	meter io.Writer) error {
	if _, err := os.Lstat(file); err == nil && !force {
		return fileExistsError(file)
	}
	object, err := c.GetObject(ctx, ref, "")
	if err != nil {
		return err
	}
	if meter == nil {
		bar := NewProgress(s.Err, object.Size, "get "+ref.Key)
		defer bar.Close()
		meter = bar.Writer(io.Discard)
	}
	return WriteFile(file, force, func(w io.Writer) error {
		const toTheEnd = -1
		return ReadKey(ctx, c, object, 0, toTheEnd, io.MultiWriter(w, meter))
	})
}

func fileExistsError(file string) error {
	return ozerr.New(FileExists, "%s exists. Use -f to overwrite it.", file)
}

// WriteFile creates the file with everything that fill writes, or not at all. It writes
// to devices and pipes directly. A file that it replaces keeps its permissions, within the umask.
// Without force, an existing file is an error.
func WriteFile(target string, force bool, fill func(io.Writer) error) error {
	mode := fs.FileMode(0o666)
	if info, err := os.Stat(target); err == nil {
		mode = info.Mode()
		if !mode.IsRegular() {
			return writeDirectly(target, fill)
		}
	}
	temp := filepath.Join(filepath.Dir(target), ".ozone-get-"+rand.Text())
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode.Perm())
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temp) }() // fails after the rename, when there is nothing to remove
	fillErr := fill(f)
	if err := errors.Join(fillErr, f.Close()); err != nil {
		return err
	}
	if force {
		return os.Rename(temp, target)
	}
	// Unlike a rename, a link fails if the target exists.
	if err := os.Link(temp, target); errors.Is(err, fs.ErrExist) {
		return fileExistsError(target)
	} else if err != nil { // the file system has no hard links
		return os.Rename(temp, target)
	}
	return nil
}

func writeDirectly(target string, fill func(io.Writer) error) error {
	f, err := os.OpenFile(target, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(fill(f), f.Close())
}
