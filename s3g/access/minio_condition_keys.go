package access

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// onMinIO returns the value that a condition key would have on MinIO. MinIO takes most values from the headers and the
// URL alone, and knows neither the fields of a form, nor the body, nor the upload of a part.
func (k *ConditionKeys) onMinIO(name string) []string {
	r := k.R
	switch {
	case name == "s3:prefix", name == "s3:delimiter":
		// ListBuckets shows a bucket if the caller may list its top level: the prefix "" with the delimiter "/".
		if r.Target.Level == request.Service && k.ref.Bucket != "" {
			if name == "s3:delimiter" {
				return []string{"/"}
			}
			return []string{""}
		}
		// Unlike on AWS, the key exists exactly if the URL has the parameter. Join turns no value into "".
		return valueIf(strings.Join(k.ofS3(name), ""), r.Query.Has(withoutService(name)))
	case name == "s3:signatureage":
		// MinIO knows the age only for presigned URLs.
		return valueIf(strings.Join(k.signature(name), ""), r.Auth.Kind == sigv4.QueryV4)
	case name == "s3:versionid":
		id := r.Query.Get("versionId")
		if _, ofSource, ok := strings.Cut(r.Header.Get("X-Amz-Copy-Source"), "?versionId="); ok && id == "" {
			id = ofSource
		}
		return []string{id}
	case strings.HasPrefix(name, "s3:existingobjecttag/"), strings.HasPrefix(name, "s3:requestobjecttag"):
		return ofTagsOnMinIO(k.tagsOnMinIO(), name)
	case name == "aws:groups": // only identity providers tell MinIO the groups
		return k.global("jwt:groups")
	case r.Op == "PostObject":
		// The remaining keys would come from fields of the form.
		return nil
	case strings.HasPrefix(name, "s3:object-lock-") && r.Op == "PutObjectRetention":
		// Only in this operation does MinIO read the lock from the body, and compute the remaining days.
		return k.newLock(name)
	case name == "s3:object-lock-remaining-retention-days":
		return nil
	case strings.HasPrefix(name, "s3:object-lock-"):
		return header(r.Header, "x-amz-"+withoutService(name))
	}
	return header(r.Header, withoutService(name))
}

// tagsOnMinIO returns the one set of tags that MinIO has for all three keys about tags. Unless the operation has
// others, these are the tags in the header, even if it ignores them.
func (k *ConditionKeys) tagsOnMinIO() map[string]string {
	tags := k.tagsInUse()
	hasOwnTags := len(tags) > 0 || k.R.Op == "PutObjectTagging"
	if k.R.Op == "PostObject" || !hasOwnTags {
		tags, _ = request.TagsFromHeader(k.R.Header) // MinIO ignores invalid ones too
	}
	return tags
}

// tagsInUse returns the tags that MinIO's conditions see in this operation: those in the request for a write, none
// where MinIO decides without reading the object, and otherwise those of the existing object.
func (k *ConditionKeys) tagsInUse() map[string]string {
	switch k.R.Op {
	case "CopyObject":
		// Fresh keys see only the headers, and not the tags that the copy inherits from its source.
		return (&ConditionKeys{R: k.R}).newTags()
	case "PutObject", "PostObject", "CreateMultipartUpload", "PutObjectTagging":
		return k.newTags()
	case "GetObjectAttributes", "UploadPartCopy", "SelectObjectContent", "GetObjectAcl", "PutObjectAcl",
		"GetObjectLegalHold", "PutObjectLegalHold", "GetObjectRetention", "PutObjectRetention":
		return nil
	}
	if k.object == nil {
		return nil
	}
	return k.object.Meta.Tags
}

// realTags is tagsInUse with the tags of the existing object, if the key is about these. The source of a copy has the
// same values as in GetObject, because the caller can read the copy.
func (k *ConditionKeys) realTags(name string) map[string]string {
	aboutExisting := k.isSource || strings.HasPrefix(name, "s3:existingobjecttag/")
	if k.object != nil && aboutExisting {
		return k.object.Meta.Tags
	}
	return k.tagsInUse()
}

// ofTagsOnMinIO returns the values of a key about tags. MinIO compares the names of tags with their case, after it has
// cleaned them like paths.
func ofTagsOnMinIO(tags map[string]string, name string) (values []string) {
	kind, tag, namesOneTag := strings.Cut(name, "/")
	if !namesOneTag { // s3:RequestObjectTagKeys
		return slices.Sorted(maps.Keys(tags))
	}
	prefix := "RequestObjectTag/"
	if kind == "s3:existingobjecttag" {
		prefix = "ExistingObjectTag/"
	}
	for k, v := range tags {
		// MinIO cleans the name together with its prefix, and keeps a final slash: the tag "a//b/" counts as "a/b/".
		cleaned := path.Clean(prefix + k)
		if strings.HasSuffix(k, "/") {
			cleaned += "/"
		}
		if cleaned == prefix+tag {
			values = append(values, v)
		}
	}
	return values
}
