package s3import

import (
	"archive/zip"
	"context"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// exported holds the documents of the bucket settings that MinIO has exported.
type exported map[settingOfBucket][]byte

type settingOfBucket struct{ bucket, setting string }

// indexExport sorts the files of an export, which are named like "photos/lifecycle.xml", by bucket and setting.
func indexExport(files map[string][]byte) exported {
	documents := exported{}
	for path, doc := range files {
		bucket, file, _ := strings.Cut(path, "/")
		documents[settingOfBucket{bucket, SettingOf(file)}] = doc
	}
	return documents
}

// hasAWSPolicy reports whether the export marks the policy of a bucket as one in AWS's language.
func (e exported) hasAWSPolicy(bucket string) bool {
	return e[settingOfBucket{bucket, SettingOf(api.AWSPolicyFile)}] != nil
}

// SettingOf returns the bucket setting that a file in a MinIO export holds, such as "lifecycle" for
// lifecycle.xml. It returns "" if the file holds no setting.
func SettingOf(file string) string {
	switch file {
	case "bucket-encryption.xml":
		return "encryption"
	case "bucket-targets.json":
		// This file lists the remote stores to which MinIO replicates. S3 has no bucket setting for those.
		return ""
	}
	name, _, _ := strings.Cut(file, ".")
	return name
}

// setting returns the document of the named bucket setting, such as "lifecycle", or nil if the export has none.
func (e exported) setting(_ context.Context, bucket, name string) ([]byte, error) {
	doc, ok := e[settingOfBucket{bucket, name}]
	if !ok {
		return nil, nil
	}
	return normalizeSetting(name, doc)
}

// MaxFile is the size of the largest export or file of accepted differences, in bytes.
const MaxFile = api.MaxUnzipped

// RunFromExport imports a zip file that MinIO has exported: either users, groups, policies and access keys, or the
// settings of buckets, which it creates if necessary. It does not use Options.From.
func RunFromExport(ctx context.Context, zipped []byte, o Options, p *Progress) error {
	export, err := api.ReadExport(zipped)
	if err == nil && export.HasUsers {
		var users *api.IAM
		if users, err = export.IAM(); err == nil && users.IsEmpty() {
			err = api.ErrNoUsers
		}
	}
	if err != nil {
		return ozerr.New(ozerr.InvalidArgument, "the file cannot be imported: %v", err)
	}
	return RunFromUnzipped(ctx, zipped, export, o, p)
}

// RunFromUnzipped imports a zip file that MinIO has exported, and then reports the differences that remain.
//
// Users are imported by forwarding the archive, zipped, to the destination. Settings are read from export, which is the
// same archive unpacked.
func RunFromUnzipped(ctx context.Context, zipped []byte, export api.Export, options Options, progress *Progress) error {
	im, err := newImporter(options, nil, progress)
	if err != nil {
		return err
	}
	defer im.to.Close()
	im.settings = indexExport(export.Files)
	// The export stands in for a MinIO server. This flag makes the import copy quotas and apply MinIO's access rules.
	im.sourceHasAdminAPI = true
	if err := im.CheckReachable(ctx); err != nil {
		return err
	}

	if export.HasUsers {
		return im.runPasses(func() error {
			err := im.sendUsers(ctx, zipped)
			// A failure goes into the report, and is returned only if it is fatal for the whole import.
			return im.reportOrStop(ctx, Difference{Subject: "users"}, err)
		})
	}
	folders := map[string]bool{}
	for name := range export.Files {
		folder, _, _ := strings.Cut(name, "/")
		folders[folder] = true
	}
	buckets := slices.Sorted(maps.Keys(folders))
	return im.runPasses(func() error { return im.reconcileBuckets(ctx, buckets) })
}

// Export writes a zip file with the settings of buckets, in the form of MinIO. One setting is in memory at a time.
func Export(ctx context.Context, from Endpoint, buckets []string, to io.Writer) error {
	s, err := newStore(from, minio.BucketLookupPath, 1)
	if err != nil {
		return err
	}
	defer s.Close()
	w := zip.NewWriter(to)
	for _, bucket := range buckets {
		for _, file := range api.BucketFiles {
			doc, err := s.setting(ctx, bucket, SettingOf(file))
			if err != nil {
				return err
			}
			if doc == nil {
				continue
			}
			if err := exportSetting(w, bucket, file, doc); err != nil {
				return err
			}
			if file == "policy.json" {
				if err := s.exportRestriction(ctx, w, bucket); err != nil {
					return err
				}
			}
		}
	}
	return w.Close()
}

// exportRestriction adds the public access block of a bucket to an export, if the bucket's policy may depend on it.
func (s *store) exportRestriction(ctx context.Context, w *zip.Writer, bucket string) error {
	block, err := s.setting(ctx, bucket, blockSetting)
	if err != nil || !blockOf(block).RestrictPublicBuckets {
		return err
	}
	return exportSetting(w, bucket, api.BlockFile, block)
}

// exportSetting adds the document of a bucket setting to an export, as the file BUCKET/FILE.
func exportSetting(w *zip.Writer, bucket, file string, doc []byte) error {
	folder := bucket + "/"
	if file != "policy.json" {
		return api.Document{Name: folder + file, Content: doc}.AddTo(w)
	}

	// MinIO and AWS interpret the same policy text differently, and an import assumes MinIO's rules. So a policy that
	// follows AWS's rules gets a marker file beside it.
	policy, followsMinIORules := authz.ForMinIO(string(doc))
	if !followsMinIORules {
		marker := api.Document{Name: folder + api.AWSPolicyFile, Content: []byte("AWS\n")}
		if err := marker.AddTo(w); err != nil {
			return err
		}
	}
	return api.Document{Name: folder + file, Content: policy}.AddTo(w)
}
