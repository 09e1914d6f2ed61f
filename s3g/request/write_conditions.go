package request

import (
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// RenameSourceConditions is the prefix of the conditions on the source of a rename.
const RenameSourceConditions = "X-Amz-Rename-Source-"

// CheckWriteConditions returns an error unless the write r can evaluate all its conditional headers: NotImplemented for
// a condition that its operation lacks, and a 400 for a malformed one. A read may ignore such a condition, as RFC 9110
// says. A write would destroy what the client wants to keep.
func CheckWriteConditions(r *Request) error {
	for name, values := range r.Header {
		if !strings.HasPrefix(name, "If-") && !isConditionOfAWS(name) {
			continue
		}
		shown := strings.ToLower(name)
		if !r.acceptsCondition(name) {
			return s3err.NotImplemented.Withf("%s cannot evaluate the condition %s. Leave it out to write "+
				"unconditionally.", r.Op, shown).WithField("Header", shown)
		}
		isDate := strings.HasSuffix(name, "-Since")
		isList := strings.HasSuffix(name, "-Match")
		switch {
		case strings.TrimSpace(strings.Join(values, "")) == "":
			return s3err.InvalidRequest.Withf("The condition %s is empty. Give it a value, or leave it out.", shown)
		case len(values) > 1 && !isList:
			return s3err.Argument(shown, Text(values[0]), "The header must not be repeated.")
		case isDate:
			if _, ok := ConditionTime(values[0]); !ok {
				return s3err.Argument(shown, Text(values[0]),
					"The date of a condition must have a form such as Wed, 03 Jun 2020 08:00:00 GMT.")
			}
		}
	}
	return nil
}

// isConditionOfAWS reports whether a header is a condition such as X-Amz-If-Match-Size or X-Amz-Copy-Source-If-Match.
func isConditionOfAWS(name string) bool {
	for _, prefix := range [...]string{"X-Amz-If-", SourceConditions + "If-", RenameSourceConditions + "If-"} {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// acceptsCondition reports whether the write r may have the conditional header with that canonical name.
func (r *Request) acceptsCondition(name string) bool {
	isOfHTTP := func(prefix string) bool {
		rest, found := strings.CutPrefix(name, prefix)
		return found && slices.Contains(conditionsOfHTTP(), rest)
	}
	switch r.Op {
	case "PutObject", "UploadPart":
		return isOfHTTP("")
	case "CopyObject", "UploadPartCopy":
		return isOfHTTP("") || isOfHTTP(SourceConditions)
	case "CreateMultipartUpload", "CompleteMultipartUpload":
		// These have no source. AWS's Common Runtime repeats the headers of a copy in them, and each part obeys those.
		return isOfHTTP("") || isOfHTTP(SourceConditions)
	case "RenameObject":
		return isOfHTTP("") || isOfHTTP(RenameSourceConditions)
	case "DeleteObject":
		return isOfHTTP("") || name == "X-Amz-If-Match-Size" || name == "X-Amz-If-Match-Last-Modified-Time"
	}
	isOfSetting := r.Target.Level == Bucket && bucketsetting.OfQuery(r.Target.Sub).Query != ""
	return isOfSetting && name == "If-Match"
}
