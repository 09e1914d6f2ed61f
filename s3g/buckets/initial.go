package buckets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Initial is a bucket to create before the gateway accepts requests.
type Initial struct {
	Name      string
	Anonymous authz.Rights
}

// ParseInitial parses a list such as "a,b:download;c:public".
func ParseInitial(list string) ([]Initial, error) {
	var buckets []Initial
	for _, entry := range strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(",; \t\n", r) }) {
		name, access, _ := strings.Cut(entry, ":")
		rights, known := authz.AnonymousAccess[cmp.Or(access, "none")]
		if !known || !ValidName(name) {
			return nil, fmt.Errorf("mini.s3g.default.buckets (MINIO_DEFAULT_BUCKETS): %q is not a bucket name with "+
				"none, download, upload or public after an optional colon", entry)
		}
		buckets = append(buckets, Initial{Name: name, Anonymous: rights})
	}
	return buckets, nil
}

// CreateIfMissing creates the bucket with its rights for anonymous users. An existing bucket is left alone.
func (b Initial) CreateIfMissing(ctx context.Context, store storage.Buckets, objectOwnership string) error {
	// A store that refuses changes, for example on a full disk, must still start.
	if _, err := store.GetBucket(ctx, client.S3Bucket(b.Name), anyOwner); err == nil {
		return nil
	}
	return b.Create(ctx, store, objectOwnership, "" /* seed */)
}

// Create creates the bucket, unless it exists, or om has seen this value of client.CreateBucketOptions.Seed before.
func (b Initial) Create(ctx context.Context, store storage.Buckets, objectOwnership, seed string) error {
	// The bucket gets the same owner as if the administrator had created it through S3.
	const owner = identity.Account
	options := client.CreateBucketOptions{Volume: VolumeFor(owner), Bucket: b.Name, Owner: owner, S3: true, Seed: seed}
	if objectOwnership != authz.ObjectWriter { // which is the same as none
		options.Ownership = objectOwnership
	}

	var emptyPolicy []byte
	const allKeys = ""
	policy, err := authz.SetPublicRights(emptyPolicy, b.Name, allKeys, b.Anonymous)
	if err != nil {
		return err
	}
	if policy != nil { // a private bucket needs no policy
		options.Documents = []client.Document{{Kind: client.DocumentPolicy, Content: policy}}
	}

	_, err = store.CreateBucket(client.WithCaller(ctx, owner), options)
	exists := errors.Is(err, ozerr.BucketAlreadyExists) || errors.Is(err, ozerr.BucketAlreadyOwned)
	if err != nil && !exists && !errors.Is(err, ozerr.PreconditionFailed) {
		return fmt.Errorf("create bucket %s: %w", b.Name, err)
	}
	return nil
}
