package ompb

import (
	"cmp"
	"strings"
)

// S3Name returns the name under which S3 clients use the bucket, provided that its field S3 is set. A bucket has
// only one such name, because policies allow and deny access by name.
func (b *BucketInfo) S3Name() string { return cmp.Or(b.GetLink(), b.GetName()) }

// S3Target returns what om stores under the S3 name of the bucket: the volume and, if the bucket has another name
// there, a slash and that name.
func (b *BucketInfo) S3Target() []byte {
	if b.Link == "" {
		return []byte(b.Volume)
	}
	return []byte(b.Volume + "/" + b.Name)
}

// ParseS3Target returns the bucket that an S3 name with its S3Target refers to.
func ParseS3Target(s3Name string, target []byte) (volume, bucket string) {
	volume, bucket, _ = strings.Cut(string(target), "/")
	return volume, cmp.Or(bucket, s3Name)
}
