package backend

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
)

// requestTimeout limits a request with its repetitions. It lets a pack pass at 25 kB/s.
const requestTimeout = 20 * time.Minute

// pageTimeout limits the wait for one page of a listing.
const pageTimeout = 2 * time.Minute

// s3Bucket is a backup below a prefix of a bucket.
type s3Bucket struct {
	s3             *minio.Client
	bucket, prefix string // the prefix is "" or ends with a slash
	attacked       time.Time
	transport      http.RoundTripper
	isMinIO        atomic.Bool // known after the first response
}

// RoundTrip sends a request, and recognizes MinIO. Proxies often replace the name of the server, but not its id of the
// host, which has the length of a SHA-256 in hex.
func (b *s3Bucket) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.transport.RoundTrip(r)
	if err == nil {
		id, notHex := hex.DecodeString(resp.Header.Get("X-Amz-Id-2"))
		hasMinIOHostID := notHex == nil && len(id) == sha256.Size
		if strings.HasPrefix(resp.Header.Get("Server"), "MinIO") || hasMinIOHostID {
			b.isMinIO.Store(true)
		}
		resp.Header.Del("Expires") // whoever uploads a file chooses it, and the library fails if it is not a date
	}
	return resp, err
}

// openBucket parses an address such as https://KEY:SECRET@HOST/BUCKET/PREFIX. If the address has no credentials, they
// come from AWS's environment variables.
func openBucket(o Options) (*s3Bucket, error) {
	scheme, rest, _ := strings.Cut(o.Address, "://")
	keys := credentials.NewEnvAWS()
	if at := strings.LastIndex(rest, "@"); at >= 0 { // secrets often contain slashes, which package url refuses
		id, secret, _ := strings.Cut(rest[:at], ":")
		if plain, err := url.PathUnescape(secret); err == nil {
			secret = plain
		}
		keys = credentials.NewStaticV4(id, secret, "")
		rest = rest[at+1:]
	}
	host, path, _ := strings.Cut(rest, "/")
	// The added slash ends the prefix: "photos/a/b" gives the prefix "a/b/", and "photos" gives "".
	bucket, prefix, _ := strings.Cut(strings.Trim(path, "/")+"/", "/")
	b := &s3Bucket{bucket: bucket, prefix: prefix, attacked: o.Attacked, transport: o.Transport}
	if b.transport == nil {
		network, err := minio.DefaultTransport(false)
		if err != nil {
			return nil, err
		}
		network.TLSClientConfig = authorities.TLS(o.Authorities)
		b.transport = network
	}
	var err error
	b.s3, err = minio.New(host, &minio.Options{Creds: keys, Secure: scheme == "https", Transport: b, MaxRetries: 4})
	isHTTP := scheme == "http" || scheme == "https"
	isValid := isHTTP && bucket != ""
	if err != nil || !isValid { // err is not shown, because it may quote a part of the secret
		return nil, errors.New("the address of a backup is a folder, or https://KEY:SECRET@HOST/BUCKET/PREFIX")
	}
	return b, nil
}

func (b *s3Bucket) String() string { return strings.TrimSuffix(b.address(b.prefix), "/") }

func (b *s3Bucket) address(key string) string {
	return b.s3.EndpointURL().String() + "/" + b.bucket + "/" + key
}

func (b *s3Bucket) put(ctx context.Context, name string, data []byte, lockUntil time.Time) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	o := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true, DisableContentSha256: true}
	if !lockUntil.IsZero() {
		o.Mode = minio.Compliance
		o.RetainUntilDate = lockUntil
	}
	stored, err := b.s3.PutObject(ctx, b.bucket, b.prefix+name, bytes.NewReader(data), int64(len(data)), o)
	return stored.VersionID, err
}

// get returns up to n bytes of a version, from offset off on. The versionID "" stands for the current version.
func (b *s3Bucket) get(ctx context.Context, name, versionID string, off, n int64) (data []byte, err error) {
	if versionID == "" && !b.attacked.IsZero() {
		// The current version may be the attacker's. After this error, the caller tries those from before the attack.
		return nil, fs.ErrNotExist
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	o := minio.GetObjectOptions{VersionID: versionID}
	if err := o.SetRange(off, off+n-1); err != nil {
		return nil, err
	}
	body, info, _, err := minio.Core{Client: b.s3}.GetObject(ctx, b.bucket, b.prefix+name, o)
	if code := minio.ToErrorResponse(err).Code; code == minio.NoSuchKey || code == "InvalidRange" {
		return nil, fs.ErrNotExist
	} else if err != nil {
		return nil, err
	}
	defer body.Close()
	if info.Size >= 0 {
		n = min(n, info.Size)
	}
	data = make([]byte, n)
	_, err = io.ReadFull(body, data)
	return data, err
}

// versions visits the versions and delete markers with a prefix. A store without versioning has one version of each
// key, whose id is "".
func (b *s3Bucket) versions(ctx context.Context, prefix string, visit func(name string, v minio.ObjectInfo)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(pageTimeout, func() { cancel(errors.New("the bucket does not answer")) })
	defer stalled.Stop()
	list := func(withVersions bool) error {
		o := minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true, WithVersions: withVersions}
		for v := range b.s3.ListObjectsIter(ctx, b.bucket, o) {
			if v.Err != nil {
				return cmp.Or(context.Cause(ctx), v.Err)
			}
			stalled.Reset(pageTimeout)
			visit(strings.TrimPrefix(v.Key, b.prefix), v)
		}
		return context.Cause(ctx)
	}
	err := list(true)
	if minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented {
		return list(false)
	}
	return err
}

// list returns all versions with a prefix. It marks those as void that must not be read as files of the backup.
func (b *s3Bucket) list(ctx context.Context, prefix string) (files []version, err error) {
	err = b.versions(ctx, prefix, func(name string, v minio.ObjectInfo) {
		isFile := !v.IsDeleteMarker && name != ""
		afterAttack := !b.attacked.IsZero() && !v.LastModified.Before(b.attacked)
		files = append(files, version{
			name: name, id: v.VersionID, etag: strings.Trim(v.ETag, `"`), size: v.Size, void: !isFile || afterAttack,
		})
	})
	return files, err
}

func (b *s3Bucket) folders(ctx context.Context, parent string) (names []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	for entry := range b.s3.ListObjectsIter(ctx, b.bucket, minio.ListObjectsOptions{Prefix: b.prefix + parent}) {
		if entry.Err != nil {
			return nil, entry.Err
		}
		if strings.HasSuffix(entry.Key, "/") {
			names = append(names, path.Base(entry.Key))
		}
	}
	return names, ctx.Err()
}

// hasKey reports whether a key outside the prefix has a version or a delete marker. If the bucket refuses to list
// versions or cannot do so, the result is false.
func (b *s3Bucket) hasKey(ctx context.Context, key string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	o := minio.ListObjectsOptions{Prefix: key, WithVersions: true, MaxKeys: 1}
	// If the key exists, it is the first one with this prefix.
	for first := range b.s3.ListObjectsIter(ctx, b.bucket, o) {
		if isRefusal(first.Err) || minio.ToErrorResponse(first.Err).StatusCode == http.StatusNotImplemented {
			break
		}
		return first.Key == key, first.Err
	}
	return false, ctx.Err()
}

func (b *s3Bucket) remove(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var ids []string
	err := b.versions(ctx, name, func(found string, v minio.ObjectInfo) {
		if found == name {
			ids = append(ids, v.VersionID)
		}
	})
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := b.removeVersion(ctx, version{name: name, id: id}); err != nil {
			return err
		}
	}
	return nil
}

func (b *s3Bucket) removeVersion(ctx context.Context, v version) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := b.s3.RemoveObject(ctx, b.bucket, b.prefix+v.name, minio.RemoveObjectOptions{VersionID: v.id})
	if err == nil {
		return nil
	}
	// Stores have different errors for a locked version, so ask for the lock. A lock that has ended in the last minute
	// counts too, because the store's clock may be behind.
	_, until, _ := b.s3.GetObjectRetention(ctx, b.bucket, b.prefix+v.name, v.id)
	if until != nil && until.After(time.Now().Add(-time.Minute)) {
		return errLocked
	}
	return err
}

// lock extends the lock of a version, in COMPLIANCE mode if the bucket allows that.
func (b *s3Bucket) lock(ctx context.Context, v version, until time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	extend := func(mode minio.RetentionMode, bypass bool) error {
		return b.s3.PutObjectRetention(ctx, b.bucket, b.prefix+v.name, minio.PutObjectRetentionOptions{
			Mode: &mode, RetainUntilDate: &until, VersionID: v.id, GovernanceBypass: bypass})
	}
	err := extend(minio.Compliance, false)
	if err == nil {
		return nil
	}
	// The bucket has refused. The lock that the version already has may be the reason. If that lock cannot be read,
	// both results are nil, and the refusal is returned.
	mode, lockedUntil, _ := b.s3.GetObjectRetention(ctx, b.bucket, b.prefix+v.name, v.id)
	isGovernance := mode != nil && *mode == minio.Governance
	// If our access key may bypass a GOVERNANCE lock, it could also delete the version. So the mode must change.
	if isGovernance && extend(minio.Compliance, true) == nil {
		return nil
	}
	if lockedUntil != nil && lockedUntil.After(until) { // the bucket has only refused to shorten a longer lock
		return nil
	}
	if isGovernance { // our access key cannot bypass this mode, so it protects enough
		return extend(minio.Governance, false)
	}
	return err
}

// isLockedAt reports whether a version is known to have a lock at that time which nobody can lift.
func (be *Backend) isLockedAt(ctx context.Context, v version, at time.Time) bool {
	b, ok := be.files.(*s3Bucket)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	mode, until, err := b.s3.GetObjectRetention(ctx, b.bucket, b.prefix+v.name, v.id)
	if err != nil {
		return false
	}
	if mode == nil || until == nil {
		return false
	}
	return *mode == minio.Compliance && until.After(at)
}

// isRefusal reports whether a bucket has answered a request with a lasting error.
func isRefusal(err error) bool {
	e := minio.ToErrorResponse(err)
	if e.Code == "RequestTimeout" { // S3 sends it with status 400, although a retry may succeed
		return false
	}
	return e.StatusCode == http.StatusBadRequest || e.StatusCode == http.StatusForbidden
}

func (b *s3Bucket) hasLocks(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	enabled, _, _, _, err := b.s3.GetObjectLockConfig(ctx, b.bucket)
	status := minio.ToErrorResponse(err).StatusCode
	if status == http.StatusNotFound || status == http.StatusNotImplemented {
		return false, nil
	}
	return enabled == "Enabled", err
}
