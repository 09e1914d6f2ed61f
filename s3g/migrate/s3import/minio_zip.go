package s3import

import (
	"archive/zip"
	"context"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// exported are files that MinIO has exported, by name: BUCKET/FILE.
type exported map[string][]byte

// SettingOf returns the name of the setting in a file of an export, "" for a file without one.
func SettingOf(file string) string {
	switch file {
	case "bucket-encryption.xml":
		return "encryption"
	case "bucket-targets.json": // of replication
		return ""
	}
	name, _, _ := strings.Cut(file, ".")
	return name
}

func (e exported) setting(_ context.Context, bucket, name string) ([]byte, error) {
	for file, doc := range e {
		if in, file, _ := strings.Cut(file, "/"); in == bucket && SettingOf(file) == name {
			return nilIfEmpty(name, doc)
		}
	}
	return nil, nil
}

// Exported imports a zip file that MinIO has exported: either users, groups, policies and access keys, or the
// settings of buckets, which it creates if necessary. It does not use Options.From.
func Exported(ctx context.Context, zipped []byte, o Options, p *Progress) error {
	files, err := api.Unzip(zipped)
	if err != nil {
		return err
	}
	return Unzipped(ctx, zipped, files, o, p)
}

// Unzipped imports an export of MinIO, which has either users or the settings of buckets. files is the unpacked content
// of zipped, by name.
func Unzipped(ctx context.Context, zipped []byte, files map[string][]byte, o Options, p *Progress) error {
	im, err := newImporter(o, p)
	if err != nil {
		return err
	}
	defer im.to.Close()
	im.settings = exported(files)
	im.sourceHasAdminAPI = true
	if err := im.checkReachable(ctx); err != nil {
		return err
	}
	folders := map[string]bool{}
	for name := range files {
		folder, _, _ := strings.Cut(name, "/")
		folders[folder] = true
	}
	return im.run(func() error {
		if folders["iam-assets"] { // the folder of an export of users
			return im.compareUsers(ctx, zipped)
		}
		buckets := slices.Sorted(maps.Keys(folders))
		return im.compareBuckets(ctx, buckets)
	})
}

// exportedFiles are the files of a bucket in an export.
var exportedFiles = []string{
	"policy.json", "notification.xml", "lifecycle.xml", "bucket-encryption.xml", "tagging.xml", "quota.json",
	"object-lock.xml",
	"versioning.xml", "cors.xml",
}

// awsPolicyFile is beside a bucket policy that is in AWS's language. MinIO ignores it.
const awsPolicyFile = "/policy-language.txt"

// Export writes a zip file with the settings of buckets, in the form of MinIO. One setting is in memory at a time.
func Export(ctx context.Context, from Endpoint, buckets []string, to io.Writer) error {
	s, err := newStore(from, minio.BucketLookupPath, 1)
	if err != nil {
		return err
	}
	defer s.Close()
	w := zip.NewWriter(to)
	for _, bucket := range buckets {
		for _, file := range exportedFiles {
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
		}
	}
	return w.Close()
}

// exportSetting adds a setting to an export. A policy in AWS's language gets a second file that says so.
func exportSetting(w *zip.Writer, bucket, file string, doc []byte) error {
	ofMinIO := true
	if file == "policy.json" {
		doc, ofMinIO = authz.ForMinIO(string(doc))
	}
	if !ofMinIO {
		marker := api.Document{Name: bucket + awsPolicyFile, Content: []byte("AWS\n")}
		if err := marker.AddTo(w); err != nil {
			return err
		}
	}
	return api.Document{Name: bucket + "/" + file, Content: doc}.AddTo(w)
}
