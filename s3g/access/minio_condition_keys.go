package access

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// onMinIO returns the condition keys that have other values on MinIO. It takes most of them from the headers and the
// URL alone, and knows neither the fields of a form, nor the body, nor the upload of a part.
func (k *ConditionKeys) onMinIO(name string) []string {
	r := k.R
	switch {
	case name == "s3:prefix", name == "s3:delimiter":
		if r.Target.Level == request.Service && k.ref.Bucket != "" { // see bucketInList
			return []string{map[string]string{"s3:delimiter": "/"}[name]}
		}
		return one(strings.Join(k.ofS3(name), ""), r.Query.Has(name[3:]))
	case name == "s3:signatureage":
		return one(strings.Join(k.signature(name), ""), r.Auth.Kind == sigv4.QueryV4)
	case name == "s3:versionid":
		id := r.Query.Get("versionId")
		if _, ofSource, ok := strings.Cut(r.Header.Get("X-Amz-Copy-Source"), "?versionId="); ok && id == "" {
			id = ofSource
		}
		return []string{id}
	case name == "aws:groups", r.Op == "PostObject": // only identity providers tell MinIO the groups
		return nil
	case strings.HasPrefix(name, "s3:object-lock-") && r.Op == "PutObjectRetention":
		return k.newLock(name)
	case name == "s3:object-lock-remaining-retention-days":
		return nil
	case strings.HasPrefix(name, "s3:object-lock-"):
		return header(r.Header, "x-amz-"+name[3:])
	case strings.HasPrefix(name, "s3:x-amz-"):
		return header(r.Header, name[3:])
	}
	return ofTagsOnMinIO(k.tagsOnMinIO(), name)
}

// tagsOnMinIO returns the one set of tags that MinIO has for all three keys about tags.
func (k *ConditionKeys) tagsOnMinIO() map[string]string {
	switch op := k.R.Op; {
	case op == "CopyObject": // not those of the source
		return (&ConditionKeys{R: k.R}).newTags()
	case slices.Contains(operationsWith("s3:requestobjecttag"), op):
		return k.newTags()
	case k.object != nil && op != "GetObjectAttributes" && op != "UploadPartCopy":
		return k.object.Meta.Tags
	}
	return nil
}

// realTags is tagsOnMinIO with the tags of the existing object, if the key is about these.
func (k *ConditionKeys) realTags(name string) map[string]string {
	if k.object != nil && strings.HasPrefix(name, "s3:existingobjecttag/") {
		return k.object.Meta.Tags
	}
	return k.tagsOnMinIO()
}

// ofTagsOnMinIO returns the values of a key about tags. MinIO compares the names of tags with their case, after it has
// cleaned them like paths.
func ofTagsOnMinIO(tags map[string]string, name string) (values []string) {
	prefix, _, ofOne := strings.Cut(name, "/")
	if !ofOne {
		return slices.Sorted(maps.Keys(tags))
	}
	for k, v := range tags {
		cleaned := path.Join(prefix, k)
		if strings.HasSuffix(k, "/") {
			cleaned += "/"
		}
		if cleaned == name {
			values = append(values, v)
		}
	}
	return values
}
