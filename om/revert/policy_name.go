package revert

import (
	"cmp"
	"encoding/json"
	"path"
	"regexp"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/policylist"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkPolicyName returns an error if a setting that is about to be restored is a bucket policy for another bucket
// name. Any other setting passes, and so does a policy that cannot be parsed.
//
// A bucket can get a new name in S3, through "ozone sh bucket link" or when it is undeleted. An older policy still has
// the old name in its resources, so its Deny statements would no longer protect anything.
func checkPolicyName(b *ompb.BucketInfo, setting *ompb.Setting) error {
	var policy struct {
		Statement policylist.OneOrMany[struct{ Resource, NotResource policylist.OneOrMany[string] }]
	}
	document := setting.GetProperty().GetDocument()
	if document.GetKind() != "policy" || json.Unmarshal(document.Content, &policy) != nil {
		return nil
	}
	for _, statement := range policy.Statement {
		for _, arn := range append(statement.Resource, statement.NotResource...) {
			// For example, the pattern in "arn:aws:s3:::photos-*/2026/*" is "photos-*".
			ofBucket, _, _ := strings.Cut(arn, "/")
			pattern := ofBucket[strings.LastIndex(ofBucket, ":")+1:]
			if matches, _ := path.Match(pattern, b.S3Name()); !matches {
				return ozerr.New(ozerr.InvalidBucketState, "the earlier policy refers to the name %.80q, and would "+
					"deny nothing: write a policy for %s, and leave out --settings", pattern, b.S3Name())
			}
		}
	}
	return nil
}

// RenamePolicy returns a bucket policy in which all resources refer to the bucket name. A policy is accepted only if
// each of its resources is its own bucket or lies in it, so the earlier name need not be known.
func RenamePolicy(document []byte, name string) (_ []byte, err error) {
	var policy map[string]json.RawMessage
	var statements policylist.OneOrMany[map[string]json.RawMessage]
	if err := cmp.Or(json.Unmarshal(document, &policy), json.Unmarshal(policy["Statement"], &statements)); err != nil {
		return nil, err
	}
	for _, statement := range statements {
		for _, element := range []string{"Resource", "NotResource"} {
			if statement[element] == nil {
				continue
			}
			var resources policylist.OneOrMany[string]
			if err := json.Unmarshal(statement[element], &resources); err != nil {
				return nil, err
			}
			for i, arn := range resources {
				resources[i] = bucketInARN.ReplaceAllString(arn, "${1}"+name+"${2}")
			}
			if statement[element], err = json.Marshal(resources); err != nil {
				return nil, err
			}
		}
	}
	if policy["Statement"], err = json.Marshal(statements); err != nil {
		return nil, err
	}
	return json.Marshal(policy)
}

// bucketInARN matches an ARN up to the end of the bucket's name or pattern. A star at that end is captured, because it
// matches keys too.
var bucketInARN = regexp.MustCompile(`^((?:[^:]*:){5})[^/]*?(\*?(?:/|$))`)
