package access

import (
	"crypto/tls"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// ConditionKeys holds the condition keys that policies can use, by their AWS names.
type ConditionKeys struct {
	R      *request.Request
	ref    client.KeyRef  // what the decision is about
	object *client.Object // nil if there is none
	// upload returns the upload that r adds to or completes; nil for other operations. Parts use the
	// encryption of their upload, because clients send the encryption headers only with
	// CreateMultipartUpload.
	upload func() (client.Upload, error)
	gives  *request.Gives // nil: what the headers say

	isSource bool // object is the source of a copy
}

// Values implements authz.ConditionKeys.
func (k *ConditionKeys) Values(name string) []string {
	// Policies in MinIO's language ask with one of two prefixes: for the value that MinIO would see, or for the tags
	// that the object really has.
	if key, ok := strings.CutPrefix(name, authz.MinIOKey); ok {
		return k.onMinIO(key)
	}
	if key, ok := strings.CutPrefix(name, authz.RealTags); ok {
		return ofTagsOnMinIO(k.realTags(key), key)
	}
	if tag, ok := strings.CutPrefix(name, "s3:existingobjecttag/"); ok {
		if k.object == nil {
			return nil
		}
		return tagValues(k.object.Meta.Tags, tag)
	}
	if tag, ok := strings.CutPrefix(name, "s3:requestobjecttag/"); ok {
		// An operation that ignores tags must not meet a condition merely by sending them.
		if !slices.Contains(operationsWith(name), k.R.Operation()) {
			return nil
		}
		return tagValues(k.newTags(), tag)
	}
	if v := k.global(name); v != nil {
		return v
	}
	return k.ofS3(name)
}

// tagValues returns the values of all tags that a condition key names in lower case. Their case does not matter.
func tagValues(tags map[string]string, name string) (values []string) {
	for k, v := range tags {
		if strings.ToLower(k) == name && !slices.Contains(values, v) {
			values = append(values, v)
		}
	}
	return values
}

// global returns the condition keys of all AWS services.
func (k *ConditionKeys) global(name string) []string {
	r := k.R
	if r.Caller != nil {
		if v := r.Caller.Values(name); v != nil {
			return v
		}
	}
	switch name {
	case "aws:sourceip":
		if r.Client.UntrustedProxy {
			return []string{authz.UnknownAddress}
		}
		return valueIf(r.Client.Addr.String(), r.Client.Addr.IsValid())
	case "aws:securetransport":
		return []string{strconv.FormatBool(r.Client.TLS)}
	case "aws:useragent":
		return header(r.Header, "User-Agent")
	case "aws:referer":
		return header(r.Header, "Referer")
	case "aws:currenttime":
		return []string{r.Start.UTC().Format(time.RFC3339)}
	case "aws:epochtime":
		return []string{strconv.FormatInt(r.Start.Unix(), 10)}
	case "aws:principaltype":
		return valueIf("Anonymous", r.Caller == nil)
	case "aws:requestedregion":
		return []string{r.Region}
	case "aws:resourceaccount", "s3:resourceaccount":
		return []string{identity.AccountID}
	case "aws:viaawsservice", "aws:principalisawsservice": // as in every request on AWS
		return []string{"false"}
	}
	return nil
}

// operationsWith returns the operations whose requests carry the S3 condition key name, or nil if all do. The
// other operations ignore the key's header or parameter. They must not carry the key: any caller could add the ignored
// header to meet a condition of an Allow.
func operationsWith(name string) []string {
	writes := []string{"PutObject", "PostObject", "CopyObject", "CreateMultipartUpload"}
	switch {
	case name == "s3:prefix", name == "s3:delimiter", name == "s3:max-keys":
		return []string{"ListObjects", "ListObjectsV2", "ListObjectVersions", "ListMultipartUploads", "DownloadArchive",
			"UndoChanges"}
	case name == "s3:if-match", name == "s3:if-none-match":
		return append(writes, "CompleteMultipartUpload", "RenameObject", "DeleteObject")
	case name == "s3:x-amz-acl", strings.HasPrefix(name, "s3:x-amz-grant-"):
		return append(writes, "CreateBucket", "PutBucketAcl", "PutObjectAcl")
	case name == "s3:x-amz-object-ownership":
		return []string{"CreateBucket"}
	case strings.HasPrefix(name, "s3:requestobjecttag"):
		return append(writes, "PutObjectTagging")
	case strings.HasPrefix(name, "s3:object-lock-"):
		return append(writes, "PutObjectRetention", "PutObjectLegalHold")
	case name == "s3:x-amz-copy-source", name == "s3:x-amz-content-sha256":
		return nil
	case strings.HasPrefix(name, "s3:x-amz-server-side-encryption"):
		return append(writes, "UploadPart", "UploadPartCopy", "CompleteMultipartUpload")
	case strings.HasPrefix(name, "s3:x-amz-"):
		return writes
	}
	return nil
}

// ofS3 returns the condition keys of S3. Those named after a header take its value.
func (k *ConditionKeys) ofS3(name string) []string {
	r := k.R
	operations := operationsWith(name) // nil if all operations have the key
	if operations != nil && !slices.Contains(operations, r.Operation()) {
		return nil
	}
	switch name {
	case "s3:prefix":
		// A listing without a prefix has the value "". A virtual folder such as ".snapshot/monday/" is not part of the
		// value.
		return []string{strings.TrimPrefix(r.Query.Get("prefix"), r.Folder.Prefix)}
	case "s3:delimiter", "s3:max-keys":
		v := r.Query.Get(withoutService(name))
		return valueIf(v, v != "")
	case "s3:versionid":
		return valueIf(k.ref.VersionID, k.ref.VersionID != "")
	case "s3:if-match":
		return headerLines(r.Header, "If-Match")
	case "s3:if-none-match": // AWS accepts only "*" in writes. Policies rely on that to protect objects.
		return valueIf("*", slices.Contains(request.Etags(r.Header["If-None-Match"]), "*"))
	case "s3:object-lock-mode", "s3:object-lock-legal-hold", "s3:object-lock-retain-until-date",
		"s3:object-lock-remaining-retention-days":
		return k.newLock(name)
	case "s3:requestobjecttagkeys":
		return slices.Sorted(maps.Keys(k.newTags()))
	case "s3:x-amz-copy-source":
		src, err := r.Source()
		return valueIf(src.Bucket+"/"+src.Key, err == nil && r.Target.Copy)
	case "s3:x-amz-content-sha256": // implied by presigned URLs
		if hash := r.Auth.PayloadHash; hash != "" {
			return []string{hash}
		}
	case "s3:locationconstraint":
		if k.gives != nil {
			return valueIf(k.gives.Location, k.gives.Location != "")
		}
	case "s3:objectcreationoperation":
		return []string{strconv.FormatBool(r.Op != "UploadPart" && r.Op != "UploadPartCopy")}
	}
	// Clients send the encryption headers only with CreateMultipartUpload, so a part gets them from its upload.
	if strings.HasPrefix(name, "s3:x-amz-server-side-encryption") && k.upload != nil {
		up, err := k.upload()
		if err != nil || up.Encryption == nil {
			return nil
		}
		h := http.Header{}
		request.SetEncryptionHeaders(h, up.Encryption)
		return header(h, withoutService(name))
	}
	if strings.HasPrefix(name, "s3:x-amz-grant-") {
		return headerLines(r.Header, withoutService(name))
	}
	if strings.HasPrefix(name, "s3:x-amz-") {
		return header(r.Header, withoutService(name))
	}
	return k.signature(name)
}

// signature returns the condition keys about the signature and the connection.
func (k *ConditionKeys) signature(name string) []string {
	auth := &k.R.Auth
	switch name {
	case "s3:signatureversion":
		switch auth.Kind {
		case sigv4.HeaderV4, sigv4.QueryV4, sigv4.FormV4:
			return []string{"AWS4-HMAC-SHA256"}
		case sigv4.HeaderV2, sigv4.QueryV2, sigv4.FormV2:
			return []string{"AWS"}
		}
	case "s3:authtype":
		switch {
		case auth.Kind == sigv4.HeaderV4, auth.Kind == sigv4.HeaderV2:
			return []string{"REST-HEADER"}
		case auth.Kind == sigv4.QueryV4, auth.Kind == sigv4.QueryV2:
			return []string{"REST-QUERY-STRING"}
		case auth.Kind == sigv4.FormV4, auth.Kind == sigv4.FormV2:
			return []string{"POST"}
		}
	case "s3:signatureage":
		return valueIf(strconv.FormatInt(k.R.Start.Sub(auth.Date).Milliseconds(), 10), !auth.Date.IsZero())
	case "s3:tlsversion":
		if k.R.TLS != nil {
			return []string{strings.TrimPrefix(tls.VersionName(k.R.TLS.Version), "TLS ")}
		}
	}
	return nil
}

// withoutService returns the header or parameter that a condition key is named after: "prefix" for "s3:prefix".
func withoutService(key string) string { return key[len("s3:"):] }

// valueIf returns v as the only value of a condition key, or no value if ok is false.
func valueIf(v string, ok bool) []string {
	if !ok {
		return nil
	}
	return []string{v}
}

// header returns the value of a header as the operations see it: its first line, nil if it is
// empty.
func header(h http.Header, name string) []string {
	v := h.Get(name)
	return valueIf(v, v != "")
}

// headerLines is header for the few headers of which the operations use all lines.
func headerLines(h http.Header, name string) []string {
	v := strings.Join(h.Values(name), ",")
	return valueIf(v, v != "")
}

// newLock returns the condition keys about the lock that the request gives an object, in its
// document or its headers.
func (k *ConditionKeys) newLock(name string) []string {
	h := k.R.Header
	mode := h.Get(request.LockModeHeader)
	until := h.Get(request.LockUntilHeader)
	hold := h.Get(request.LegalHoldHeader)
	if k.gives != nil && k.gives.Lock != nil {
		mode, until, hold = lockValues(k.gives.Lock)
	}
	switch name {
	case "s3:object-lock-mode":
		return valueIf(mode, mode != "")
	case "s3:object-lock-legal-hold":
		return valueIf(hold, hold != "")
	case "s3:object-lock-retain-until-date":
		return valueIf(until, until != "")
	}
	// The only other key is s3:object-lock-remaining-retention-days.
	t, err := time.Parse(time.RFC3339, until)
	if err != nil {
		return nil
	}
	days := math.Ceil(t.Sub(k.R.Start).Hours() / 24)
	return []string{strconv.Itoa(int(days))}
}

// lockValues expresses a change of a lock as the values of the three x-amz-object-lock-* headers. A change sets either
// the retention or, if c.Retention is nil, the legal hold.
func lockValues(c *client.LockChange) (mode, until, hold string) {
	switch {
	case c.Retention == nil && c.LegalHold:
		return "", "", request.HoldOn
	case c.Retention == nil:
		return "", "", request.HoldOff
	case c.Retention.Mode == "": // the retention is removed
		return "", "", ""
	}
	return c.Retention.Mode, c.Retention.Until.UTC().Format(time.RFC3339), ""
}

// newTags returns the tags that the request gives an object. It returns nil if they are invalid,
// because the handler returns that error. If a copy takes the tags of its source, they are
// available once the source has been looked up.
func (k *ConditionKeys) newTags() map[string]string {
	r := k.R
	switch {
	case k.gives != nil && k.gives.Tags != nil:
		// The tags come from the request's document, or from the source of a copy.
		return k.gives.Tags
	case r.Op == "CopyObject" && r.Header.Get("X-Amz-Tagging-Directive") != "REPLACE":
		return nil
	}
	tags, err := request.TagsFromHeader(r.Header)
	if err != nil {
		return nil
	}
	return tags
}
