package s3import

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/minio/api"
	"github.com/mini-ozone/mini-ozone/internal/minio/policy"
)

// findAPI finds out whether the source has MinIO's admin API, and therefore users and quotas.
func (im *importer) findAPI(ctx context.Context) error {
	_, err := im.from.admin.Send(ctx, http.MethodGet, "info", nil, nil)
	_, known := errors.AsType[*api.Error](err)
	if im.minio = err == nil || known; im.minio || errors.Is(err, api.ErrNoAPI) {
		return nil
	}
	return im.failed(im.from, err)
}

const notUsers = "users, policies and access keys are not copied: "

// copyUsers copies the users, groups, policies and access keys of MinIO.
func (im *importer) copyUsers(ctx context.Context) {
	if !im.minio {
		return
	}
	zipped, err := im.from.admin.Send(ctx, http.MethodGet, "export-iam", nil, nil)
	if isStatus(err, http.StatusBadRequest) { // another Mini Ozone in open mode, which has no users
		return
	}
	if err != nil {
		im.problem("", "", notUsers+err.Error()+
			" This needs the access key of an administrator of the source, or name the buckets to copy")
		return
	}
	if zipped, err = im.withRoot(zipped); err != nil {
		im.problem("", "", notUsers+err.Error())
		return
	}
	im.sendUsers(ctx, zipped)
}

// withRoot adds the administrator to an export of MinIO, which does not contain it, if the import uses its key.
func (im *importer) withRoot(zipped []byte) ([]byte, error) {
	users, err := api.ReadIAM(zipped)
	if err != nil {
		return nil, err
	}
	name := im.From.AccessKey
	_, isUser := users.Users[name]
	_, isKey := users.Keys[name]
	if isUser || isKey || im.From.SessionToken != "" {
		return zipped, nil
	}
	if users.Policies["consoleAdmin"] == nil {
		users.Policies["consoleAdmin"] = []byte(`{"Version":"2012-10-17","Statement":[` + api.ConsoleAdmin + `]}`)
	}
	users.Users[name] = api.User{SecretKey: im.From.SecretKey, Status: api.Enabled}
	users.UserPolicies[name] = api.Attached{Version: 1, Policies: "consoleAdmin"}
	return users.Zip()
}

// sendUsers imports an export of MinIO here.
func (im *importer) sendUsers(ctx context.Context, zipped []byte) {
	query := url.Values{}
	if im.Overwrite {
		query.Set("overwrite", "true")
	}
	response, err := im.to.admin.Send(ctx, http.MethodPut, "import-iam-v2", query, zipped)
	var result api.ImportResult
	if err == nil {
		err = json.Unmarshal(response, &result)
	}
	if err != nil { // in open mode every key works without users
		im.report(Problem{Reason: notUsers + err.Error(), Permanent: isStatus(err, http.StatusBadRequest)})
		return
	}
	for _, failure := range result.Failed.All() {
		im.report(Problem{Reason: "not copied: " + failure, Permanent: true})
	}
	if name := im.From.AccessKey; name != "" && name != im.To.AccessKey && slices.Contains(result.Added.Users, name) {
		im.report(Problem{Reason: "the user " + name +
			" of the source has the same rights here. Disable it if no application needs it", Permanent: true})
	}
}

func isStatus(err error, status int) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Status == status
}

// quota returns the size limit of a bucket in bytes, 0 for none.
func (s *store) quota(ctx context.Context, bucket string) (uint64, error) {
	response, err := s.admin.Send(ctx, http.MethodGet, "get-bucket-quota", url.Values{"bucket": {bucket}}, nil)
	if err != nil {
		return 0, err
	}
	return readQuota(response)
}

// readQuota returns the bytes of a quota of MinIO.
func readQuota(doc []byte) (uint64, error) {
	var q api.Quota
	err := json.Unmarshal(doc, &q)
	return q.Bytes(), err
}

func (b *bucketImport) copyQuota(ctx context.Context) error {
	size, err := b.settings.quota(ctx, b.name)
	if err != nil || size == 0 {
		return err
	}
	switch now, err := b.to.quota(ctx, b.name); {
	case err != nil || now == size:
		return err
	case now != 0 && !b.Overwrite:
		return errDiffers
	}
	doc := api.NewQuota(size).JSON()
	_, err = b.to.admin.Send(ctx, http.MethodPut, "set-bucket-quota", url.Values{"bucket": {b.name}}, doc)
	return err
}

const ignorePublicACLs = `<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls>` +
	`</PublicAccessBlockConfiguration>`

// hasMinIORules reports whether the source decides about access like MinIO. Stores like this one have its admin
// API too, but follow AWS and therefore have public access blocks.
func (b *bucketImport) hasMinIORules(ctx context.Context) (bool, error) {
	if !b.minio || b.from == nil {
		return b.minio, nil
	}
	_, err := b.from.send(ctx, request{method: http.MethodGet, bucket: b.name,
		query: url.Values{"publicAccessBlock": {""}}})
	switch {
	case minio.ToErrorResponse(err).Code == "NotImplemented":
		return true, nil
	case status(err)/100 == 4:
		return false, nil
	}
	return false, err
}

// ignoreACLs makes a new bucket ignore public ACLs if the source does. MinIO accepts the header
// x-amz-acl: public-read without an effect, so applications may send it with private objects.
func (b *bucketImport) ignoreACLs(ctx context.Context) error {
	if !b.minioRules {
		return nil
	}
	return b.to.set(ctx, b.name, "publicAccessBlock", []byte(ignorePublicACLs))
}

// usablePolicy returns the part of a bucket policy of MinIO that allows no more here than there, and what it omits.
func usablePolicy(doc []byte) (usable []byte, omitted []string, err error) {
	usable, numbers, err := policy.TranslateBucket(doc)
	for _, n := range numbers {
		omitted = append(omitted, fmt.Sprintf(
			"statement %d of the policy is not copied: it would give users rights that they lack on MinIO", n))
	}
	return usable, omitted, err
}
