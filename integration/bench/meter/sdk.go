package meter

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// NewSDK returns MinIO's client with the keys of the administrator.
func NewSDK(endpoint string) (*minio.Client, error) {
	scheme, host, _ := strings.Cut(endpoint, "://")
	return minio.New(host, &minio.Options{
		Secure: scheme == "https", Transport: &http.Transport{MaxIdleConnsPerHost: 64},
		Creds: credentials.NewStaticV4(harness.RootUser, harness.RootPassword, ""), Region: "us-east-1", MaxRetries: 1,
	})
}

// PutInParts stores body as the aws CLI does: in parts of 8 MiB, ten at a time.
func PutInParts(ctx context.Context, client *minio.Client, bucket, key string, body []byte) error {
	_, err := client.PutObject(ctx, bucket, key, bytes.NewReader(body), int64(len(body)),
		minio.PutObjectOptions{PartSize: 8 << 20, NumThreads: 10, DisableContentSha256: true})
	return err
}

// MakeBucket creates a bucket that everyone can read and write, as soon as the server allows it.
func MakeBucket(ctx context.Context, endpoint, name string) error {
	client, err := NewSDK(endpoint)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		err := client.MakeBucket(ctx, name, minio.MakeBucketOptions{})
		if err == nil || minio.ToErrorResponse(err).StatusCode == http.StatusConflict { // of an earlier try
			break
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("make bucket %s: %w", name, err)
		case <-time.After(20 * time.Millisecond): // short, because this is part of the measured start
		}
	}
	return client.SetBucketPolicy(ctx, name, `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*",
		"Action": ["s3:GetObject", "s3:PutObject"], "Resource": "arn:aws:s3:::`+name+`/*"}, {"Effect": "Allow", "Principal": "*",
		"Action": "s3:ListBucket", "Resource": "arn:aws:s3:::`+name+`"}]}`)
}
