package ozonetest_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// TestStart runs the example of the package comment, with the default settings of the SDK.
func TestStart(t *testing.T) {
	store := ozonetest.Start(t, ozonetest.Log(), ozonetest.Set("ozone.scm.block.size", "1MB"))
	client := s3.New(s3.Options{
		BaseEndpoint: aws.String(store.Endpoint()), UsePathStyle: true, Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider("any", "any", ""),
	})
	ctx, body := t.Context(), bytes.Repeat([]byte("0123456789"), 300_000)
	if _, err := client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: aws.String("bucket")}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("bucket"), Key: aws.String("k"), Body: bytes.NewReader(body)}); err != nil {
		t.Fatal(err)
	}
	out, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String("bucket"), Key: aws.String("k")})
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(out.Body)
	if err != nil {
		t.Errorf("reading the body: %v", err)
	} else if !bytes.Equal(got, body) {
		t.Errorf("the %v bytes that came back differ from the %v that were sent", len(got), len(body))
	}
	if err := out.Body.Close(); err != nil {
		t.Error(err)
	}
}

// A secure store accepts only requests that a user has signed.
func TestSecure(t *testing.T) {
	store := ozonetest.Start(t, ozonetest.Secure())
	as := func(key, secret string) *s3.Client {
		return s3.New(s3.Options{
			BaseEndpoint: aws.String(store.Endpoint()), UsePathStyle: true, Region: "us-east-1",
			Credentials: credentials.NewStaticCredentialsProvider(key, secret, ""),
		})
	}
	secret := store.Secret(t, "alice")
	ctx, body := t.Context(), bytes.Repeat([]byte("0123456789"), 300_000)
	if _, err := as("alice", secret).CreateBucket(ctx, &s3.CreateBucketInput{Bucket: aws.String("bucket")}); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ key, secret, want string }{
		"alice":          {"alice", secret, ""},
		"another secret": {"alice", "secret", "SignatureDoesNotMatch"},
		"another user":   {"bob", store.Secret(t, "bob"), "AccessDenied"},
		"unknown user":   {"carol", secret, "InvalidAccessKeyId"},
	} {
		_, err := as(c.key, c.secret).PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("bucket"), Key: aws.String("k"), Body: bytes.NewReader(body)})
		var apiError smithy.APIError
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%s: got %v, want no error", name, err)
		case c.want != "" && !errors.As(err, &apiError):
			t.Errorf("%s: got %v, want the S3 error %s", name, err, c.want)
		case c.want != "" && apiError.ErrorCode() != c.want:
			t.Errorf("%s: got the code %s, want %s", name, apiError.ErrorCode(), c.want)
		}
	}
}

// Each subtest changes its own fork of one bucket.
func TestFork(t *testing.T) {
	store := ozonetest.Start(t)
	client := s3.New(s3.Options{
		BaseEndpoint: aws.String(store.Endpoint()), UsePathStyle: true, Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider("any", "any", ""),
	})
	bucket, key := aws.String("fixture"), aws.String("k")
	_, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: bucket})
	_, err2 := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: key, Body: bytes.NewReader([]byte("x"))})
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		fork := aws.String(store.Fork(t, *bucket))
		_, err := client.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: fork, Key: key})
		_, err2 := client.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: fork, Key: key})
		if err := errors.Join(err, err2); err != nil {
			t.Error(err)
		}
	}
}

func TestFixture(t *testing.T) {
	client := s3raw.New(ozonetest.Start(t, ozonetest.Fixture()).Endpoint())
	signed := s3raw.SignAs(ozonetest.AccessKey, ozonetest.SecretKey)
	client.Sign = signed
	client.MustPut(t, "/bucket", nil)
	for name, c := range map[string]struct {
		sign   s3raw.Signer
		method string
		header []string
		status int
	}{
		"aws:kms":        {signed, "PUT", []string{"X-Amz-Server-Side-Encryption", "aws:kms"}, 200},
		"rclone's ACL":   {signed, "PUT", []string{"X-Amz-Acl", "private"}, 200},
		"an ACL":         {signed, "PUT", []string{"X-Amz-Acl", "public-read"}, 400},
		"a wrong secret": {s3raw.SignAs(ozonetest.AccessKey, "wrong"), "PUT", nil, 403},
		"no signature":   {nil, "GET", nil, 403},
		"no CORS rule":   {nil, "OPTIONS", []string{"Origin", "http://localhost:5173", "Access-Control-Request-Method", "PUT"}, 403},
	} {
		client.Sign = c.sign
		if err := client.Do(t.Context(), c.method, "/bucket/key", nil, c.header...).Expect(c.status); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFixtureRefusesACLsInDefaultBucketsAndForks(t *testing.T) {
	cluster := ozonetest.Start(t, ozonetest.Fixture(), ozonetest.Set("mini.s3g.default.buckets", "uploads"))
	client := s3raw.New(cluster.Endpoint())
	client.Sign = s3raw.SignAs(ozonetest.AccessKey, ozonetest.SecretKey)
	for _, bucket := range []string{"uploads", cluster.Fork(t, "uploads")} {
		if err := client.Do(t.Context(), "PUT", "/"+bucket+"/key", nil, "X-Amz-Acl", "public-read").Expect(400); err != nil {
			t.Errorf("%s: %v", bucket, err)
		}
	}
}
