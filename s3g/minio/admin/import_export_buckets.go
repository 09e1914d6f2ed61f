package admin

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// endpoint returns this store with the credentials of the caller. So S3 checks the documents, and whether the
// caller may change each setting.
func (c *call) endpoint() s3import.Endpoint {
	return s3import.Endpoint{
		URL: "http://" + c.received.Host, AccessKey: c.AccessKey,
		SecretKey:    cmp.Or(c.Secret, "any"), // open mode knows no secrets
		SessionToken: access.SecurityToken(c.received),
		Region:       "us-east-1", Transport: inside{c.S3, c.received.Received},
	}
}

// importBuckets creates buckets with the settings in a zip file of MinIO. Settings that exist here and are
// different stay as they are.
func importBuckets(c *call) (any, error) {
	done, err := c.awaitUnzipping()
	if err != nil {
		return nil, err
	}
	defer done()
	files, err := api.Unzip(c.Body)
	if err != nil {
		return nil, s3err.InvalidRequest.Wrap(err).Withf("The body is not an export of MinIO: %v.", err)
	}
	result := api.BucketResult{Buckets: map[string]*api.BucketStatus{}}
	for name := range files {
		bucket, file, _ := strings.Cut(name, "/")
		if result.Buckets[bucket] == nil {
			result.Buckets[bucket] = &api.BucketStatus{}
		}
		if s := result.Buckets[bucket].Setting(s3import.SettingOf(file)); s != nil {
			s.IsSet = true
		}
	}
	if result.Buckets["iam-assets"] != nil { // the folder of an export of users
		return nil, s3err.InvalidRequest.With("This file has users. Import it with \"mc admin cluster iam import\".")
	}
	o := s3import.Options{To: c.endpoint(), Overwrite: c.Query.Get("overwrite") == "true",
		Accept: []string{s3import.Extra + " *"}, // as on MinIO, a file only adds
		Report: func(d s3import.Difference) { noteDifference(result.Buckets[d.Bucket], d) },
	}
	err = s3import.Unzipped(c.ctx, c.Body, files, o, new(s3import.Progress))
	if err != nil && ozerr.CodeOf(err) != s3import.Incomplete { // remaining differences are in the result
		return nil, err
	}
	return result, nil
}

// noteDifference records a remaining difference in the status of its bucket. It becomes the error of its setting, or
// else a part of the bucket's error.
func noteDifference(status *api.BucketStatus, d s3import.Difference) {
	setting := status.Setting(d.Setting)
	if d.Accepted {
		return
	}
	// Trimming drops the separator beside an empty part.
	if setting != nil {
		setting.Error = strings.TrimSuffix("is "+d.Kind+": "+d.Reason, ": ")
	} else {
		status.Error = strings.TrimPrefix(status.Error+"; "+d.String(), "; ")
	}
}

// exportBuckets returns a zip file with the settings of one bucket or of all.
func exportBuckets(c *call) (any, error) {
	var names []string
	if c.Query.Get("bucket") != "" {
		names = slices.Compact(slices.Sorted(slices.Values(c.Query["bucket"])))
	} else {
		buckets, err := c.buckets()
		if err != nil {
			return nil, err
		}
		for _, b := range buckets {
			names = append(names, b.Name)
		}
	}
	write := func(w io.Writer) error { return s3import.Export(c.ctx, c.endpoint(), names, w) }
	return download{"application/zip", write}, nil
}
