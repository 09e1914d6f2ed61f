package revert

import (
	"encoding/json"
	"path"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkPolicyName refuses to restore a policy that names the bucket by an earlier name, from before a link or an
// undelete. Such a policy would deny nothing. All other settings pass.
func checkPolicyName(b *ompb.BucketInfo, setting *ompb.Setting) error {
	var policy struct {
		Statement oneOrMany[struct{ Resource, NotResource oneOrMany[string] }]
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

// oneOrMany is a list in a policy, where a single element needs no brackets.
type oneOrMany[T any] []T

func (l *oneOrMany[T]) UnmarshalJSON(text []byte) error {
	if text[0] == '[' {
		return json.Unmarshal(text, (*[]T)(l))
	}
	*l = make([]T, 1)
	return json.Unmarshal(text, &(*l)[0])
}
