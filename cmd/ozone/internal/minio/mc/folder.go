package mc

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// folder is a folder of this machine, or the objects of a bucket below a prefix.
type folder interface {
	// list calls f for each file, with its path in the folder.
	list(ctx context.Context, f func(name string, e entry) error) error
	// get opens a file.
	get(ctx context.Context, name string) (io.ReadCloser, minio.PutObjectOptions, int64, error)
	// put writes a file, and tells meter of its bytes.
	put(ctx context.Context, name string, content io.Reader, size int64, o minio.PutObjectOptions,
		meter io.Writer) error
	remove(ctx context.Context, name string) error
	subfolder(name string) folder
	String() string
}

// entry is a file in a listing.
type entry struct {
	size     int64
	modified time.Time
}

// localFolder is a folder of this machine.
type localFolder struct{ dir string }

func (d localFolder) String() string { return d.dir }

func (d localFolder) path(name string) string { return filepath.Join(d.dir, filepath.FromSlash(name)) }

func (d localFolder) subfolder(name string) folder { return localFolder{pathIn(d, name)} }

// list calls f for each regular file below the folder. It goes on after entries that it cannot follow, such as dangling
// links, and returns them at the end, in an error of the type skippedFiles.
func (d localFolder) list(ctx context.Context, f func(string, entry) error) error {
	// With the slash, a file is an error.
	if _, err := os.Stat(d.dir + "/"); errors.Is(err, fs.ErrNotExist) {
		return nil // a missing folder counts as empty, because a copy into it creates it
	} else if err != nil {
		return err
	}
	unlisted := skippedFiles{}
	err := transfer.Walk(ctx, d.dir, func(name string, info fs.FileInfo, problem error) error {
		if problem != nil {
			unlisted[name] = problem
		} else if info.Mode().IsRegular() {
			return f(name, entry{info.Size(), info.ModTime()})
		}
		return nil
	})
	return cmp.Or(err, unlisted.asError())
}

func (d localFolder) get(_ context.Context, name string) (io.ReadCloser, minio.PutObjectOptions, int64, error) {
	o := minio.PutObjectOptions{ContentType: mime.TypeByExtension(path.Ext(name))}
	f, size, err := cli.OpenFile(d.path(name))
	return f, o, size, err
}

// put writes a file whose name the caller has claimed, which keeps it inside the folder.
func (d localFolder) put(_ context.Context, name string, content io.Reader, _ int64, _ minio.PutObjectOptions,
	meter io.Writer) error {
	target := d.path(name)
	if err := os.MkdirAll(filepath.Dir(target), 0o777); err != nil {
		return err
	}
	const overwrite = true
	return cli.WriteFile(target, overwrite, func(w io.Writer) error {
		_, err := io.Copy(io.MultiWriter(w, meter), content)
		return err
	})
}

func (d localFolder) remove(ctx context.Context, name string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return os.Remove(d.path(name))
}

// bucketFolder is a folder in a bucket: the objects whose keys begin with the key of the target.
type bucketFolder struct{ target }

func (b bucketFolder) subfolder(name string) folder {
	b.key += name + "/"
	return b
}

func (b bucketFolder) list(ctx context.Context, f func(string, entry) error) error {
	return b.each(ctx, minio.ListObjectsOptions{Recursive: true}, func(o minio.ObjectInfo) error {
		name := strings.TrimPrefix(o.Key, b.key)
		if name == "" || strings.HasSuffix(name, "/") {
			return nil // an empty folder
		}
		return f(name, entry{o.Size, o.LastModified})
	})
}

// get opens an object. It also returns the options that give a copy the same headers, metadata, encryption and tags,
// and the size.
func (b bucketFolder) get(ctx context.Context, name string) (io.ReadCloser, minio.PutObjectOptions, int64, error) {
	o, err := b.download(ctx, b.key+name)
	if err != nil {
		return nil, minio.PutObjectOptions{}, 0, err
	}
	options, err := propertiesOf(o.info)
	if err == nil {
		options.UserTags, err = b.tagsOf(ctx, name, o.info)
	}
	if err != nil {
		return nil, options, 0, errors.Join(err, o.Close())
	}
	return o, options, o.info.Size, nil
}

// propertiesOf returns the options that give a copy the headers, metadata and encryption of an object.
func propertiesOf(info minio.ObjectInfo) (o minio.PutObjectOptions, err error) {
	o.UserMetadata = info.UserMetadata
	for _, header := range headers {
		setHeader(&o, header, info.Metadata.Get(header))
	}
	switch algorithm := info.Metadata.Get(encrypt.SseGenericHeader); {
	case strings.HasPrefix(algorithm, "aws:kms"):
		o.ServerSideEncryption, err = encrypt.NewSSEKMS(info.Metadata.Get(encrypt.SseKmsKeyID), nil)
	case algorithm != "":
		o.ServerSideEncryption = encrypt.NewSSE()
	}
	return o, err
}

// tagsOf returns the tags of an object. It asks for them only if info says that there are some.
func (b bucketFolder) tagsOf(ctx context.Context, name string, info minio.ObjectInfo) (map[string]string, error) {
	if info.UserTagCount == 0 {
		return nil, nil
	}
	set, err := b.GetObjectTagging(ctx, b.bucket, b.key+name, minio.GetObjectTaggingOptions{VersionID: b.version})
	if err != nil {
		return nil, err
	}
	return set.ToMap(), nil
}

// encryptionOfCopy returns the encryption to request for a copy in b of from/name, which is encrypted with original.
// It is nil if the default of the bucket applies.
func (b bucketFolder) encryptionOfCopy(ctx context.Context, from folder, name string,
	original encrypt.ServerSide) encrypt.ServerSide {
	isOneStore := mayBeOneStore(ctx, from, b, name)
	if source, _ := from.(bucketFolder); isOneStore && source.bucket == b.bucket {
		return original
	}

	// In another bucket, that bucket's default encryption takes precedence. S3 reports a missing default as an error.
	// Other errors are treated alike, which leaves the copy encrypted. A rule may also just block SSE-C.
	config, err := b.GetBucketEncryption(ctx, b.bucket)
	switch {
	case err == nil && len(config.Rules) > 0 && config.Rules[0].Apply.SSEAlgorithm != "":
		return nil
	case isOneStore:
		return original
	}
	return encrypt.NewSSE() // another store has other keys, and perhaps no KMS
}

// smallFile is the size up to which an upload is signed as a whole. Signing it in chunks takes more memory than that.
const smallFile = 64 << 10

func (b bucketFolder) put(ctx context.Context, name string, content io.Reader, size int64,
	o minio.PutObjectOptions, meter io.Writer) (err error) {
	o.Progress = progressHook{meter}
	var made minio.UploadInfo
	switch {
	case size == transfer.UnknownSize:
		made, err = b.putStream(ctx, b.key+name, content, streamStages(), o)
	case size <= smallFile:
		whole := make([]byte, size)
		if _, err := io.ReadFull(content, whole); err != nil {
			return err
		}
		digest := sha256.Sum256(whole)
		o.DisableContentSha256 = true // for each chunk
		made, err = minio.Core{Client: b.Client}.PutObject(ctx, b.bucket, b.key+name, bytes.NewReader(whole), size,
			"" /* MD5 */, hex.EncodeToString(digest[:]), o)
	default:
		made, err = b.PutObject(ctx, b.bucket, b.key+name, content, size, o)
	}
	if err != nil || o.ServerSideEncryption == nil {
		return err
	}
	// Some stores ignore a request for encryption. A caller who may only write cannot find that out.
	info, err := b.StatObject(ctx, b.bucket, b.key+name, minio.StatObjectOptions{VersionID: made.VersionID})
	isPlain := err == nil && info.ETag == made.ETag && info.Metadata.Get(encrypt.SseGenericHeader) == ""
	if !isPlain {
		return nil
	}
	err = b.RemoveObject(ctx, b.bucket, b.key+name, minio.RemoveObjectOptions{VersionID: made.VersionID})
	return errors.Join(errors.New("the target has not encrypted the copy of an encrypted object"), err)
}

// progressHook is a meter in the form that minio-go wants: its Read gets the bytes that have been sent.
type progressHook struct{ io.Writer }

func (h progressHook) Read(sent []byte) (int, error) { return h.Write(sent) }

func (b bucketFolder) remove(ctx context.Context, name string) error {
	return b.RemoveObject(ctx, b.bucket, b.key+name, minio.RemoveObjectOptions{})
}

// split returns the folder of a path and the name in it, "" if the path is a folder.
func (s *session) split(p string) (folder, string, error) {
	local, err := s.isLocal(p)
	if err != nil {
		return nil, "", err
	}
	if local {
		if first, _, hasSlash := strings.Cut(p, "/"); hasSlash {
			if err := checkIsNoMissingAlias(first, p); err != nil {
				return nil, "", err
			}
		}
		info, err := os.Stat(p)
		isFolder := err == nil && info.IsDir()
		if isFolder || strings.HasSuffix(p, "/") {
			return localFolder{p}, "", nil
		}
		return localFolder{filepath.Dir(p)}, filepath.Base(p), nil
	}
	t, err := s.target(p)
	if err == nil && t.bucket == "" {
		err = fmt.Errorf("%q names no bucket; expected ALIAS/BUCKET", p)
	}
	if err != nil {
		return nil, "", err
	}
	nameStart := strings.LastIndexByte(t.key, '/') + 1
	name := t.key[nameStart:]
	t.key = t.key[:nameStart]
	return bucketFolder{t}, name, nil
}

// checkIsNoMissingAlias fails unless first, the first part of the local path p, is an existing folder. Otherwise a job
// that has lost its alias, as under cron or sudo, would succeed on the local disk.
func checkIsNoMissingAlias(first, p string) error {
	// With the slash, a file does not count, and an absolute path begins with the root.
	if exists, err := presence.Exists(first + "/"); exists || err != nil {
		return err
	}
	return fmt.Errorf(`there is no alias %q, and no such folder; add the alias with `+
		`"mc alias set %[1]s URL ACCESSKEY SECRETKEY", or write ./%s for a new folder on this machine`, first, p)
}

// targetFolder is folderAt for the target of a copy from source. A single new name is fine for a download. But a copy
// of local files is surely meant for a store.
func (s *session) targetFolder(source folder, p string) (folder, error) {
	target, err := s.folderAt(p)
	_, fromLocal := source.(localFolder)
	_, toLocal := target.(localFolder)
	if fromLocal && toLocal && !strings.Contains(p, "/") {
		err = checkIsNoMissingAlias(p, p)
	}
	return target, err
}

// folderAt interprets a local or remote path as a folder, whether or not the path ends with a slash. For example,
// store/photos/2026 is the prefix 2026/ in the bucket photos.
func (s *session) folderAt(folderPath string) (folder, error) {
	dir, lastPart, err := s.split(folderPath)
	if err != nil || lastPart == "" {
		return dir, err
	}

	// split has mistaken the last part for the name of a file. Put that part back.
	if remote, isRemote := dir.(bucketFolder); isRemote {
		return remote.subfolder(lastPart), nil
	}
	return localFolder{dir: folderPath}, nil
}

// source returns a path as a folder to read from. It fails if a local folder does not exist.
func (s *session) source(p string) (folder, error) {
	f, err := s.folderAt(p)
	if d, ok := f.(localFolder); ok && err == nil {
		_, err = os.Stat(d.dir)
	}
	return f, err
}

// statFile finds out whether a path names a single file or object, and returns its size and date if so. isFile is false
// for a folder, even if an object has the same name.
func (s *session) statFile(ctx context.Context, p string) (e entry, isFile bool, err error) {
	f, name, err := s.split(p)
	if err != nil {
		return e, false, err
	}
	if b, remote := f.(bucketFolder); remote {
		return b.statFile(ctx, name)
	}
	if name == "" { // a local folder
		return e, false, nil
	}
	info, err := os.Stat(p)
	if err != nil {
		return e, false, err
	}
	return entry{info.Size(), info.ModTime()}, true, nil
}

// statFile finds out whether name is a single object in b, and returns its size and date if so. If there are both an
// object and a subfolder of that name, the subfolder wins. The name "" stands for b itself.
func (b bucketFolder) statFile(ctx context.Context, name string) (_ entry, isFile bool, _ error) {
	key := b.key + name
	if key == "" { // the whole bucket
		return entry{}, false, nil
	}
	isFolder, err := b.hasKeyWithPrefix(ctx, strings.TrimSuffix(key, "/")+"/")
	if err != nil || isFolder {
		return entry{}, false, err
	}
	if name == "" { // the user means a folder, but a folder in a bucket exists only through its objects
		return entry{}, false, b.noObjectsError()
	}

	info, err := b.StatObject(ctx, b.bucket, key, minio.StatObjectOptions{})
	if err != nil {
		return entry{}, false, err
	}
	return entry{info.Size, info.LastModified}, true, nil
}

// noObjectsError returns the error for a folder that does not exist, because no key begins with its prefix.
func (b bucketFolder) noObjectsError() error { return fmt.Errorf("there are no objects in %s", b) }

// hasKeyWithPrefix reports whether any key in the bucket begins with prefix.
func (b bucketFolder) hasKeyWithPrefix(ctx context.Context, prefix string) (bool, error) {
	options := minio.ListObjectsOptions{Prefix: prefix, Recursive: true, MaxKeys: 1}
	// The first item, which is either an object or an error, settles the question.
	for first := range b.ListObjectsIter(ctx, b.bucket, options) {
		return first.Err == nil, first.Err
	}
	return false, nil
}
