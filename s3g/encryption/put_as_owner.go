package encryption

import (
	"context"
	"io"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// PutAsOwner stores an object that no client sends, of o.Size bytes. It is as if the bucket's owner had uploaded it:
// the object gets an ETag, a checksum and the bucket's default encryption.
func (k *Service) PutAsOwner(ctx context.Context, bucket client.Bucket, key string, content io.Reader,
	o client.PutOptions) error {
	ctx = client.WithCaller(ctx, bucket.Owner)
	encrypter, err := k.NewEncrypter(ctx, DefaultEncryption(bucket))
	if err != nil {
		return err
	}
	body := payload.Digest(content, o.Size, payload.Options{Algorithm: request.DefaultChecksum})
	defer func() { _ = body.Close() }()
	o.ExpectedOwner = bucket.Owner
	o.Encryption = encrypter.Encryption()
	o.Finish = func(int64) (client.Digests, error) { return encrypter.Digests(body) }
	_, err = k.store.PutObject(ctx, client.KeyRef{BucketRef: bucket.Ref(), Key: key}, encrypter.Reader(body), o)
	return err
}
