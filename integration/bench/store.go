package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// The keys and the region of a store that is measured.
const AccessKey, SecretKey, region = "benchmark", "benchmark-secret", "us-east-1"

// StartStore runs the S3 server of a binary, whose name selects the kind of server: weed (SeaweedFS),
// or otherwise MinIO or a build of ozone, which get the same command line and check signatures. It
// has a new directory and default settings. With one folder it keeps one copy of the data.
// SeaweedFS cannot have more. prefix is a command that runs MinIO or ozone, such as "nice".
func StartStore(ctx context.Context, binary string, folders int, prefix ...string) (*Server, error) {
	start := func(ctx context.Context, binary, dir string) (*Server, error) {
		return startServer(ctx, binary, dir, prefix...)
	}
	if filepath.Base(binary) == "weed" {
		if folders > 1 {
			return nil, errors.New("SeaweedFS is measured with one folder only")
		}
		start = startSeaweedFS
	}
	dir, err := os.MkdirTemp("", "bench-*")
	if err != nil {
		return nil, err
	}
	s, err := start(ctx, binary, foldersIn(dir, folders))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	s.dir = dir
	return s, nil
}

// StartStoreOn is like StartStore, for ozone or minio on folders that exist, such as /disk{1...6}.
func StartStoreOn(ctx context.Context, binary, folders string) (*Server, error) {
	if filepath.Base(binary) == "minio" {
		return startServer(ctx, binary, folders)
	}
	return Start(ctx, binary, "local", "run", "--data-dir", folders, "--s3g-port", "0", "--om-port", "0")
}

// startServer runs `minio server` or `ozone server`.
func startServer(ctx context.Context, binary, dir string, prefix ...string) (*Server, error) {
	api, err := FreeAddress()
	if err != nil {
		return nil, err
	}
	console, err := FreeAddress()
	if err != nil {
		return nil, err
	}
	args := append(ServerEnv(), prefix...)
	args = append(args, binary, "server", "--address", api, "--console-address", console, dir)
	return startAt(ctx, api, "env", args...)
}

// ServerEnv returns the environment variables for `minio server` and `ozone server`.
func ServerEnv() []string {
	return []string{"MINIO_ROOT_USER=" + AccessKey, "MINIO_ROOT_PASSWORD=" + SecretKey, "MINIO_UPDATE=off",
		"MINIO_CI_CD=1", // allows several folders on the disk of the system
	}
}

// startSeaweedFS runs SeaweedFS on its default ports, because it has a dozen of them. With the two variables,
// it checks signatures like the other stores.
func startSeaweedFS(ctx context.Context, binary, dir string) (*Server, error) {
	return startAt(ctx, "127.0.0.1:8333", "env", "AWS_ACCESS_KEY_ID="+AccessKey, "AWS_SECRET_ACCESS_KEY="+SecretKey,
		binary, "server", "-dir="+dir, "-ip=127.0.0.1", "-master.telemetry=false", "-s3")
}

// startAt is like Start, for a server that does not print its address.
func startAt(ctx context.Context, address, name string, args ...string) (*Server, error) {
	return Start(ctx, "sh", append([]string{"-c", `echo http://` + address + `; exec "$0" "$@"`, name}, args...)...)
}

// FreeAddress returns an address on loopback whose port is free.
func FreeAddress() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// client always returns the same client, so that connections are reused. MakeBucket makes the first call.
func (s *Server) client() (*minio.Client, error) {
	if s.s3 != nil {
		return s.s3, nil
	}
	scheme, host, _ := strings.Cut(s.URL, "://")
	var err error
	s.s3, err = minio.New(host, &minio.Options{
		Secure: scheme == "https", Transport: &http.Transport{MaxIdleConnsPerHost: 64},
		Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: region, MaxRetries: 1,
	})
	return s.s3, err
}

// PutInParts stores body as the aws CLI does: in parts of 8 MiB, ten at a time.
func (s *Server) PutInParts(ctx context.Context, bucket, key string, body []byte) error {
	client, err := s.client()
	if err != nil {
		return err
	}
	_, err = client.PutObject(ctx, bucket, key, bytes.NewReader(body), int64(len(body)),
		minio.PutObjectOptions{PartSize: 8 << 20, NumThreads: 10, DisableContentSha256: true})
	return err
}

// MakeBucket creates a bucket that everyone can read and write, as soon as the server allows it.
func (s *Server) MakeBucket(ctx context.Context, name string) error {
	client, err := s.client()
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
		case <-time.After(200 * time.Millisecond):
		}
	}
	return client.SetBucketPolicy(ctx, name, `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*",
		"Action": ["s3:GetObject", "s3:PutObject"], "Resource": "arn:aws:s3:::`+name+`/*"}, {"Effect": "Allow", "Principal": "*",
		"Action": "s3:ListBucket", "Resource": "arn:aws:s3:::`+name+`"}]}`)
}
