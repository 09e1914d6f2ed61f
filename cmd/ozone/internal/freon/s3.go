package freon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/freon/load"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// minPartSize is the minimum size of a part of a multipart upload, except the last one.
const minPartSize = 5 << 20

// maxParts is S3's limit on the number of parts of a multipart upload.
const maxParts = 10000

const s3CredentialsHelp = `

Access key and secret come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. The default is
"freon", which works in open mode.`

// s3Load holds the flags of a generator that uses the S3 gateway.
type s3Load struct {
	loadOptions
	endpoint string
}

func (o *s3Load) addFlags(cmd *cobra.Command) {
	o.loadOptions.addFlags(cmd)
	cmd.Flags().StringVarP(&o.endpoint, "endpoint", "e", "http://localhost:9878", "`URL` of the S3 gateway")
}

// connect returns a client with one connection for each thread.
func (o *s3Load) connect(s *cli.Session) (*minio.Core, error) {
	u, err := url.Parse(o.endpoint)
	isHTTP := err == nil && slices.Contains([]string{"http", "https"}, u.Scheme)
	if !isHTTP || u.Host == "" {
		return nil, ozerr.New(ozerr.InvalidArgument, "endpoint %q is not of the form http://host:port", o.endpoint)
	}
	accessKey := cmp.Or(s.Variable("AWS_ACCESS_KEY_ID"), "freon")
	secret := cmp.Or(s.Variable("AWS_SECRET_ACCESS_KEY"), "freon")
	return minio.NewCore(u.Host, &minio.Options{
		Creds:        credentials.NewStaticV4(accessKey, secret, ""),
		Secure:       u.Scheme == "https",
		Region:       "us-east-1",
		BucketLookup: minio.BucketLookupPath,
		MaxRetries:   1, // so that each failure is counted
		Transport: &http.Transport{
			MaxIdleConnsPerHost:   o.Threads,
			IdleConnTimeout:       time.Minute,
			ResponseHeaderTimeout: time.Minute,
			DisableCompression:    true,
		},
	})
}

func newS3BucketLoadCommand(s *cli.Session) *cobra.Command {
	var o s3Load
	cmd := &cobra.Command{
		Use: "s3bg", Aliases: []string{"s3-bucket-generator"},
		Short: "Create buckets through the S3 gateway",
		Long: `Create the buckets prefix-0, prefix-1, … through the S3 gateway.

  ozone freon s3bg -n 100` + s3CredentialsHelp,
		PreRunE: o.complete,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := o.connect(s)
			if err != nil {
				return err
			}
			return o.run(cmd.Context(), s, "s3bg", func(ctx context.Context, n int64) (int64, error) {
				return 0, asOzoneError(c.MakeBucket(ctx, fmt.Sprintf("%s-%d", o.prefix, n), minio.MakeBucketOptions{}))
			})
		},
	}
	o.addFlags(cmd)
	return cmd
}

// s3KeyLoad holds the flags of s3kg.
type s3KeyLoad struct {
	s3Load
	bucket    string
	size      int64
	multipart bool
	parts     int
}

func newS3KeyLoadCommand(s *cli.Session) *cobra.Command {
	var o s3KeyLoad
	cmd := &cobra.Command{
		Use: "s3kg", Aliases: []string{"s3-key-generator"},
		Short: "Put keys through the S3 gateway",
		Long: `Put the keys prefix/0, prefix/1, … through the S3 gateway.

  ozone freon s3kg -n 10000 -t 32 --size 4KB
  ozone freon s3kg -n 4 -t 2 --multi-part-upload --parts 10 --size 8MB` + s3CredentialsHelp,
		PreRunE: o.complete,
		RunE:    func(cmd *cobra.Command, _ []string) error { return o.putKeys(cmd.Context(), s) },
	}
	o.addFlags(cmd)
	cmd.PersistentPreRun = func(*cobra.Command, []string) { o.bucket = cli.BucketName(o.bucket) }
	f := cmd.Flags()
	f.StringVarP(&o.bucket, "bucket", "b", "bucket1", "`bucket`, created if it does not exist")
	f.VarP(sizeValue(&o.size), "size", "s", "`size` of a key, or of a part of a multipart upload")
	f.BoolVar(&o.multipart, "multi-part-upload", false, "write every key as a multipart upload")
	f.IntVar(&o.parts, "parts", 10, "number of parts of a multipart upload, `N`")
	return cmd
}

// putKeys runs s3kg: it creates the bucket if necessary, and writes the keys through the S3 gateway.
func (o *s3KeyLoad) putKeys(ctx context.Context, s *cli.Session) error {
	if o.multipart {
		switch {
		case o.parts < 1 || o.parts > maxParts:
			return cli.Usagef("--parts must be in 1..10000, not %d", o.parts)
		case o.parts > 1 && o.size < minPartSize:
			return cli.Usagef("--size must be 5MB or more with --multi-part-upload: S3 has no smaller parts")
		}
	}
	c, err := o.connect(s)
	if err != nil {
		return err
	}
	// If the bucket belongs to another user, writing the first key fails.
	err = c.MakeBucket(ctx, o.bucket, minio.MakeBucketOptions{})
	code := minio.ToErrorResponse(err).Code
	exists := code == "BucketAlreadyOwnedByYou" || code == "BucketAlreadyExists"
	if err != nil && !exists {
		return asOzoneError(err)
	}
	content := load.NewContent(o.size)
	return o.run(ctx, s, "s3kg", func(ctx context.Context, n int64) (int64, error) {
		if o.multipart {
			err := o.upload(ctx, c, o.keyName(n), content)
			return content.Size * int64(o.parts), asOzoneError(err)
		}
		whole := minio.PutObjectOptions{DisableMultipart: true}
		_, err := c.Client.PutObject(ctx, o.bucket, o.keyName(n), content.Reader(), content.Size, whole)
		return content.Size, asOzoneError(err)
	})
}

// upload writes a key as a multipart upload in which each part is content.
func (o *s3KeyLoad) upload(ctx context.Context, c *minio.Core, key string, content *load.Content) error {
	id, err := c.NewMultipartUpload(ctx, o.bucket, key, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	if err := o.sendAndComplete(ctx, c, key, id, content); err != nil {
		_ = c.AbortMultipartUpload(context.WithoutCancel(ctx), o.bucket, key, id) // or else the store does it later
		return err
	}
	return nil
}

// sendAndComplete sends all parts of the multipart upload with this id, and completes it.
func (o *s3KeyLoad) sendAndComplete(ctx context.Context, c *minio.Core, key, id string, content *load.Content) error {
	var parts []minio.CompletePart
	for n := 1; n <= o.parts; n++ {
		part, err := c.PutObjectPart(ctx, o.bucket, key, id, n, content.Reader(), content.Size,
			minio.PutObjectPartOptions{})
		if err != nil {
			return err
		}
		parts = append(parts, minio.CompletePart{PartNumber: n, ETag: part.ETag})
	}
	_, err := c.CompleteMultipartUpload(ctx, o.bucket, key, id, parts, minio.PutObjectOptions{})
	return err
}

// asOzoneError converts an error of the S3 client to an *ozerr.Error, whose message begins with S3's
// code.
func asOzoneError(err error) error {
	if err == nil {
		return nil
	}
	response, _ := errors.AsType[minio.ErrorResponse](err)
	if response.Code == "" {
		return ozerr.Wrap(ozerr.Unavailable, err, "S3 request")
	}
	code := ozerr.InvalidRequest
	if response.StatusCode >= 500 {
		code = ozerr.Unavailable
	}
	return &ozerr.Error{Code: code, Message: fmt.Sprintf("S3 %s: %s", response.Code, response.Message), Err: err}
}
