package replication_test

import (
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestChecksumsOfUploadsArrive: the copy of a multipart object has the checksum of its original.
func TestChecksumsOfUploadsArrive(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	uploads := map[string]minio.PutObjectOptions{
		"CRC32 of the parts":   {Checksum: minio.ChecksumCRC32},
		"CRC32C of the whole":  {Checksum: minio.ChecksumFullObjectCRC32C},
		"SHA1":                 {Checksum: minio.ChecksumSHA1},
		"SHA256 and encrypted": {Checksum: minio.ChecksumSHA256, ServerSideEncryption: encrypt.NewSSE()},
	}
	for name, target := range map[string]func(testing.TB) *site{"Mini Ozone": openOzone, "MinIO": realMinIO} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			to, from := target(t).create(true), ozone(t).create(true)
			from.s3 = must(minio.NewCore(from.s3.EndpointURL().Host,
				&minio.Options{Creds: credentials.NewStaticV4(rootKey, rootSecret, ""), TrailingHeaders: true}))(t)
			from.replicateTo(to.url)
			for key, options := range uploads {
				options.PartSize = 5 << 20
				from.put(key, strings.Repeat("0123456789", 600_000), options)
			}
			from.settle(0)
			for key := range uploads {
				want, got := from.checksum(key), to.checksum(key)
				if want == "" {
					t.Errorf("%s: the original has no checksum", key)
				}
				if got != want {
					t.Errorf("%s: checksum of the copy = %q, want %q", key, got, want)
				}
			}
			wantEqual(from, to, true)
		})
	}
}

func (s *site) checksum(key string) string {
	o := must(s.s3.StatObject(s.ctx, bucket, key, minio.StatObjectOptions{Checksum: true}))(s.t)
	return o.ChecksumCRC32 + o.ChecksumCRC32C + o.ChecksumSHA1 + o.ChecksumSHA256
}
