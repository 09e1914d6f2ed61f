package mc

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// setQuota limits the size of a bucket; "0" removes the limit.
func (s *session) setQuota(ctx context.Context, t target, size string) error {
	bytes, err := parseSize(size)
	if err != nil {
		return err
	}
	a, err := s.adminAPI(t.alias)
	if err != nil {
		return err
	}
	_, err = a.send(ctx, http.MethodPut, "set-bucket-quota",
		url.Values{"bucket": {t.bucket}}, api.NewQuota(bytes).JSON())
	return s.printIfOK(err, "Successfully set bucket quota of %s on `%s`\n", humanize.IBytes(bytes), t.bucket)
}

func (s *session) newQuotaCommand() *cobra.Command {
	var size string
	set := s.bucketCommand("set ALIAS/BUCKET --size SIZE", "Limit the size of a bucket",
		func(ctx context.Context, t target) error {
			if size == "" {
				return errors.New("--size is missing")
			}
			return s.setQuota(ctx, t, size)
		})
	set.Flags().StringVar(&size, "size", "", "`limit`, such as 10GiB")
	remove := s.bucketCommand("clear ALIAS/BUCKET", "Remove the limit", func(ctx context.Context, t target) error {
		return s.setQuota(ctx, t, "0")
	})
	info := s.bucketCommand("info ALIAS/BUCKET", "Show the limit", func(ctx context.Context, t target) error {
		a, err := s.adminAPI(t.alias)
		if err != nil {
			return err
		}
		var q api.Quota
		if err := a.get(ctx, "get-bucket-quota", url.Values{"bucket": {t.bucket}}, plainResponse, &q); err != nil {
			return err
		}
		limit := "no quota"
		if q.Bytes() > 0 {
			limit = "a quota of " + humanize.IBytes(q.Bytes())
		}
		return s.print(document{"bucket": t.bucket, "quota": q.Bytes(), "type": "hard"}, "Bucket `%s` has %s\n",
			t.bucket, limit)
	})
	return group("quota", "Manage the quotas of buckets", set, remove, info)
}

// newBucketQuotaCommand returns the form of quota that clients had before 2023.
func (s *session) newBucketQuotaCommand() *cobra.Command {
	var size string
	var remove bool
	cmd := s.bucketCommand("quota ALIAS/BUCKET --hard SIZE|--clear", "Limit the size of a bucket",
		func(ctx context.Context, t target) error {
			hasSize := size != ""
			if hasSize == remove { // both or neither
				return errors.New("expected either --hard SIZE or --clear")
			}
			return s.setQuota(ctx, t, cmp.Or(size, "0")) // "0" removes the limit
		})
	cmd.Flags().StringVar(&size, "hard", "", "`limit`, such as 10GiB")
	cmd.Flags().BoolVar(&remove, "clear", false, "remove the limit")
	return cmd
}
