package s3import

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// settings is where the settings of buckets come from.
type settings interface {
	// setting returns a configuration of a bucket, nil if it has none.
	setting(ctx context.Context, bucket, name string) ([]byte, error)
}

// compareSettings compares the bucket settings with these names. A setting that the destination refuses is reported as
// a difference.
func (b *bucketImport) compareSettings(ctx context.Context, names []string) error {
	for _, name := range names {
		if name == "quota" && !b.sourceHasAdminAPI { // only MinIO's admin API has quotas
			continue
		}
		// MinIO has no such setting. The destination's block is no difference, because the import itself has set it.
		if name == "publicAccessBlock" && b.minioRules {
			continue
		}
		// A restore sets the policy last, because the policy may deny the restore's own requests.
		if name == "policy" && b.Restore {
			continue
		}
		d := b.settingDifference(name)
		compareErr := b.compareSetting(ctx, d)
		if err := b.reportOrStop(ctx, d, compareErr); err != nil {
			return err
		}
	}
	return nil
}

func (b *bucketImport) settingDifference(name string) Difference {
	return Difference{Subject: "setting " + name + " of " + b.name, Bucket: b.name, Setting: name}
}

// compareSetting compares the bucket setting that d names between the source (want) and the destination (have), and
// handles the difference.
func (b *bucketImport) compareSetting(ctx context.Context, d Difference) error {
	var want, have []byte
	var omitted []string
	err := b.patience.retry(ctx, func() (err error) {
		if want, omitted, err = b.usableSetting(ctx, d.Setting); err != nil {
			return err
		}
		if b.existsHere {
			have, err = b.to.setting(ctx, b.name, d.Setting)
		}
		return err
	})
	if err != nil {
		return err
	}
	sourceHasSetting := want != nil || omitted != nil
	restoring := b.Restore && sourceHasSetting
	if restoring && !b.restoresSetting(d, want) {
		return nil
	}
	for _, part := range omitted {
		unsupported := Difference{Kind: Unsupported, Subject: part + " of " + b.name, Bucket: b.name}
		if err := b.fixOrReport(ctx, unsupported, nil); err != nil {
			return err
		}
	}
	offHere := have == nil || versioningStatus(have) == minio.Suspended // versioning cannot be removed
	switch {
	case want == nil && offHere, sameSetting(want, have):
		return nil
	case want == nil:
		d.Kind = Extra
	case have == nil, d.Setting == "object-lock" && !hasDefaultRetention(have):
		// An object lock without a default retention counts as missing, because the import itself has set that bare
		// lock before it copied the objects.
		d.Kind = Missing
	default:
		d.Kind = Different
	}
	return b.fixOrReport(ctx, d, func() error { return b.replaceSetting(ctx, d, have, want) })
}

// replaceSetting changes the setting that d names from have to want.
func (b *bucketImport) replaceSetting(ctx context.Context, d Difference, have, want []byte) error {
	set := func(doc []byte) error {
		return b.patience.retry(ctx, func() error { return b.to.set(ctx, b.name, d.Setting, doc) })
	}
	err := set(want)
	status := s3client.Status(err)
	refused := status == http.StatusBadRequest || status == http.StatusNotImplemented
	hasOutdated := d.Kind == Different && !accepted(b.Accept, d)
	if !refused || !hasOutdated {
		return err
	}
	// The destination refuses the new document, and still has an outdated one. That is removed if it only grants access
	// or deletes objects, because the source may have stopped doing so.
	if b.saferWithout(d.Setting, have) {
		if removeErr := set(nil); removeErr != nil {
			return removeErr
		}
		// The checking pass will find the setting missing, and looks up the reason under that kind.
		d.Kind = Missing
		b.recordFailure(d, s3client.Describe(err)+"; the earlier one was removed")
	}
	return err
}

// saferWithout reports whether a setting only grants access or deletes objects, so that its removal risks nothing.
func (b *bucketImport) saferWithout(name string, doc []byte) bool {
	if name == "policy" { // on MinIO, a bucket policy denies users nothing
		return b.minioRules || !bytes.Contains(doc, []byte(`"Deny"`))
	}
	return name == "cors" || name == "lifecycle"
}

// usableSetting returns as much of a setting of the source as the destination can have, and describes the rest.
func (b *bucketImport) usableSetting(ctx context.Context, name string) (doc []byte, omitted []string, err error) {
	// files is nil unless the source is a zip file.
	files, _ := b.settings.(exported)
	inMinIOLanguage := b.minioRules && files[b.name+awsPolicyFile] == nil // an export can mark a policy as AWS's
	doc, err = b.settings.setting(ctx, b.name, name)
	switch {
	case name == "policy" && b.Policy != nil:
		// The policy was removed from the source so that everything can be read, and comes with the options instead.
		return b.Policy, nil, nil
	case doc == nil || err != nil:
		return nil, nil, err
	case name == "lifecycle":
		return usableRules(doc)
	case name == "policy" && inMinIOLanguage:
		return usablePolicy(doc)
	case name == "replication":
		return nil, []string{"setting replication"}, nil
	case name == "versioning":
		if bytes.Contains(doc, []byte("<ExcludedPrefixes>")) || bytes.Contains(doc, []byte("<ExcludeFolders>true")) {
			omitted = []string{"exclusions from the versioning"}
		}
		return versioningDocument(versioningStatus(doc)), omitted, nil
	}
	return doc, nil, nil
}

// versioningStatus returns the status in a configuration of versioning, "" for any other document.
func versioningStatus(doc []byte) string {
	var c minio.BucketVersioningConfiguration
	if xml.Unmarshal(doc, &c) != nil {
		return ""
	}
	return c.Status
}

// versioningDocument is the inverse of versioningStatus.
func versioningDocument(status string) []byte {
	if status == "" {
		return nil
	}
	return []byte("<VersioningConfiguration><Status>" + status + "</Status></VersioningConfiguration>")
}

// setting returns a configuration of a bucket, nil if it has none.
func (s *store) setting(ctx context.Context, bucket, name string) ([]byte, error) {
	if name == "quota" {
		doc, err := s.admin.Send(ctx, http.MethodGet, "get-bucket-quota", url.Values{"bucket": {bucket}}, nil)
		if err != nil {
			return nil, err
		}
		return nilIfEmpty(name, doc)
	}
	resp, err := s.Do(ctx, request{Method: http.MethodGet, Bucket: bucket, Query: url.Values{name: {""}}})
	switch s3client.Status(err) {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		// The bucket lacks the setting, or the store does not know it. Only a missing bucket is an error.
		if minio.ToErrorResponse(err).Code != minio.NoSuchBucket {
			return nil, nil
		}
	}
	if err != nil {
		return nil, err
	}
	doc, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	// AWS encrypts every bucket like this, whether its owner wants it or not.
	if resp.Header.Get("Server") == "AmazonS3" && bytes.Contains(doc, []byte("<SSEAlgorithm>AES256<")) {
		return nil, nil
	}
	return nilIfEmpty(name, doc)
}

// nilIfEmpty returns the document of the bucket setting with this name, or nil if the document sets nothing.
func nilIfEmpty(name string, doc []byte) ([]byte, error) {
	switch name {
	case "policy":
		return doc, nil
	case "quota":
		var q api.Quota
		if err := json.Unmarshal(doc, &q); err != nil || q.Bytes() == 0 {
			return nil, err
		}
		return api.NewQuota(q.Bytes()).JSON(), nil
	}
	// Parsing drops the comments in which MinIO explains some settings.
	var root element
	if err := xml.Unmarshal(doc, &root); err != nil {
		return nil, err
	}
	// A store that does not know the setting ignores its query parameter, and answers with a listing.
	if len(root.Children) == 0 || root.XMLName.Local == "ListBucketResult" {
		return nil, nil
	}
	// Ceph answers with these documents for a bucket without the settings.
	hasRule := slices.ContainsFunc(root.Children, func(e element) bool { return e.XMLName.Local == "Rule" })
	noReplication := name == "replication" && !hasRule
	blocksNothing := name == "publicAccessBlock" && root.content() == nil
	if noReplication || blocksNothing {
		return nil, nil
	}
	return doc, nil
}

// set sets a configuration of a bucket, or removes it if doc is nil.
func (s *store) set(ctx context.Context, bucket, name string, doc []byte) error {
	if doc == nil {
		return s.removeSetting(ctx, bucket, name)
	}
	return s.putSetting(ctx, bucket, name, doc)
}

// removeSetting removes a configuration of a bucket. Some have no DELETE, and get a document that turns them off.
func (s *store) removeSetting(ctx context.Context, bucket, name string) error {
	switch name {
	case "notification":
		return s.putSetting(ctx, bucket, name, []byte("<NotificationConfiguration/>"))
	case "logging":
		return s.putSetting(ctx, bucket, name, []byte("<BucketLoggingStatus/>"))
	case "versioning":
		return s.putSetting(ctx, bucket, name, versioningDocument(minio.Suspended))
	case "quota":
		return s.putSetting(ctx, bucket, name, api.NewQuota(0).JSON())
	case "object-lock":
		return errLockStays
	}
	_, err := s.Send(ctx, request{Method: http.MethodDelete, Bucket: bucket, Query: url.Values{name: {""}}})
	return err
}

// putSetting sends the document of a bucket's configuration to the store.
func (s *store) putSetting(ctx context.Context, bucket, name string, doc []byte) error {
	if name == "quota" { // only MinIO's admin API has quotas
		_, err := s.admin.Send(ctx, http.MethodPut, "set-bucket-quota", url.Values{"bucket": {bucket}}, doc)
		return err
	}
	r := request{Method: http.MethodPut, Bucket: bucket, Query: url.Values{name: {""}}}
	r.Body = bytes.NewReader(doc)
	r.Size = int64(len(doc))
	sum := md5.Sum(doc)
	r.Header = http.Header{"Content-Md5": {base64.StdEncoding.EncodeToString(sum[:])}}
	_, err := s.Send(ctx, r)
	return err
}

var errLockStays = errors.New("an object lock cannot be turned off")
