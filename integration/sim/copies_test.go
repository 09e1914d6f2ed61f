package sim

import (
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// Copies of an object with one replica, and objects of the class REDUCED_REDUNDANCY, are as safe as their bucket says.
func TestCopiesGetTheRedundancyOfTheirBucket(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		_, err := c.admin.CreateBucket(c.ctx(),
			client.CreateBucketOptions{Volume: "s3v", Bucket: "scratch", S3: true, Replication: client.One})
		c.must(err)
		s3 := minio.Core{Client: c.s3()}
		for _, key := range []string{"copy", "part"} {
			_, err = s3.PutObject(c.ctx(), "scratch", key, strings.NewReader(key), 4, "", "", minio.PutObjectOptions{})
			c.must(err)
		}
		_, err = s3.CopyObject(c.ctx(), "scratch", "copy", bucket.Bucket, "copy", nil, minio.CopySrcOptions{},
			minio.PutObjectOptions{})
		c.must(err)
		upload, err := s3.NewMultipartUpload(c.ctx(), bucket.Bucket, "part", minio.PutObjectOptions{})
		c.must(err)
		part, err := s3.CopyObjectPart(c.ctx(), "scratch", "part", bucket.Bucket, "part", upload, 1, 0, -1, nil)
		c.must(err)
		_, err = s3.CompleteMultipartUpload(c.ctx(), bucket.Bucket, "part", upload, []minio.CompletePart{part},
			minio.PutObjectOptions{})
		c.must(err)
		_, err = s3.PutObject(c.ctx(), bucket.Bucket, "reduced", strings.NewReader("reduced"), 7, "", "",
			minio.PutObjectOptions{StorageClass: "REDUCED_REDUNDANCY"})
		c.must(err)

		for _, name := range datanodes {
			c.stop(name)
			c.want("copy", "part", "reduced")
			c.start(name)
		}
	})
}
