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

// loopbackEndpoint returns an endpoint through which an import or export sends S3 requests to this same gateway, signed
// with the caller's credentials. That way the ordinary S3 handlers validate each bucket setting, and check the caller's
// permission for it.
func (c *call) loopbackEndpoint() s3import.Endpoint {
	adminRequest := c.received.Received // the S3 requests appear to come from the client of this HTTP request
	return s3import.Endpoint{
		URL:          "http://" + c.received.Host,
		AccessKey:    c.AccessKey,
		SecretKey:    cmp.Or(c.Secret, "any"), // a store without authentication knows no secrets, and accepts any
		SessionToken: access.SecurityToken(c.received),
		Region:       "us-east-1",
		Transport:    loopbackTransport{s3: c.S3, outer: adminRequest},
	}
}

// importBuckets applies the bucket settings in a zip file that MinIO has exported, and creates missing buckets. An
// existing setting that differs is replaced only if the request has overwrite=true. The response gives the outcome for
// each setting.
func importBuckets(c *call) (any, error) {
	release, err := c.acquireImportMemory()
	if err != nil {
		return nil, err
	}
	defer release()

	export, err := api.ReadExport(c.Body)
	if err != nil {
		return nil, unusableExport(err)
	}
	if export.HasUsers {
		return nil, s3err.InvalidRequest.With("This file has users. Import it with \"mc admin cluster iam import\".")
	}
	result := newBucketResult(export.Files)

	// As on MinIO, an import only adds. So accept every difference of the kind Extra: a setting that this store has and
	// the file lacks.
	const anyExtraSetting = s3import.Extra + " *"
	options := s3import.Options{
		To:        c.loopbackEndpoint(),
		Overwrite: c.Query.Get("overwrite") == "true",
		Accept:    []string{anyExtraSetting},
		Report:    func(d s3import.Difference) { noteDifference(result.Buckets[d.Bucket], d) },
	}
	err = s3import.RunFromUnzipped(c.ctx, c.Body, export, options, new(s3import.Progress))
	if err != nil && ozerr.CodeOf(err) != s3import.Incomplete { // remaining differences are reported in the result
		return nil, err
	}
	return result, nil
}

func unusableExport(cause error) error {
	return s3err.InvalidRequest.Wrap(cause).Withf("The file cannot be imported: %v.", cause)
}

// newBucketResult returns the response to an import in which nothing has failed yet. It lists each bucket of the
// export, and marks the settings for which the export has a file. The files are named BUCKET/FILE.
func newBucketResult(files map[string][]byte) api.BucketResult {
	result := api.BucketResult{Buckets: map[string]*api.BucketStatus{}}
	for name := range files {
		bucket, file, _ := strings.Cut(name, "/")
		if result.Buckets[bucket] == nil {
			result.Buckets[bucket] = &api.BucketStatus{}
		}
		if setting := result.Buckets[bucket].Setting(s3import.SettingOf(file)); setting != nil {
			setting.IsSet = true
		}
	}
	return result
}

// noteDifference records in a bucket's status, which is sent to the client, that something could not be imported.
func noteDifference(status *api.BucketStatus, d s3import.Difference) {
	if d.Accepted {
		return
	}

	if setting := status.Setting(d.Setting); setting != nil {
		message := "is " + d.Kind + ": " + d.Reason
		setting.Error = strings.TrimSuffix(message, ": ") // just "is missing" if there is no reason
		return
	}

	// Whatever has no field of its own in the status is collected in the error of the whole bucket.
	if status.Error != "" {
		status.Error += "; "
	}
	status.Error += d.String()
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
	write := func(w io.Writer) error { return s3import.Export(c.ctx, c.loopbackEndpoint(), names, w) }
	return download{"application/zip", write}, nil
}
