package authz

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/policylist"
)

// Share is the access of one user to one folder.
type Share struct {
	Principal string // as in the policy, usually the ARN of a user
	Folder    string // ends with a slash
	Write     bool
}

var (
	escapePattern   = strings.NewReplacer("*", "${*}", "?", "${?}", "$", "${$}")
	unescapePattern = strings.NewReplacer("${*}", "*", "${?}", "?", "${$}", "$")
)

// statements returns the two statements of a share, without Sids. Shares are recognized by comparison with these, so a
// release that changes them must still know the earlier form.
//
// Writers may set tags, because a copy and a rename carry them along. They may not set ACLs, which publish objects.
//
// Two actions are in lower case, which means the same. MinIO's mc compares them exactly: it would take the share for a
// public folder, and leave the bucket's listings public after "mc anonymous set private".
func (s Share) statements(bucket string) (list, objects minioStatement) {
	bucketARN := s3ARNPrefix + bucket
	keys := escapePattern.Replace(s.Folder) + "*"
	principal := map[string]any{"AWS": s.Principal}
	actions := set{locateBucket, "s3:getobject", "s3:GetObjectTagging"}
	if s.Write {
		actions = append(actions, "s3:PutObject", "s3:PutObjectTagging", "s3:DeleteObject",
			"s3:abortmultipartupload", "s3:ListMultipartUploadParts")
	}
	slices.Sort(actions)
	list = minioStatement{
		Effect: "Allow", Principal: principal, Action: set{listBucket}, Resource: set{bucketARN},
		Condition: conditionElement{"StringLike": {"s3:prefix": {keys}}},
	}
	objects = minioStatement{
		Effect: "Allow", Principal: principal, Action: actions, Resource: set{bucketARN, bucketARN + "/" + keys},
	}
	return list, objects
}

// shareOf returns the share to which a statement belongs. A statement that somebody has edited belongs to none.
func shareOf(text []byte, bucket string) (Share, bool) {
	var stmt minioStatement
	if decodeStrictly(text, &stmt) != nil || !strings.HasPrefix(stmt.Sid, shareSid) || len(stmt.Resource) == 0 {
		return Share{}, false
	}
	keys := strings.TrimPrefix(stmt.Resource[len(stmt.Resource)-1], s3ARNPrefix+bucket+"/")
	if prefixes := stmt.Condition["StringLike"]["s3:prefix"]; len(prefixes) > 0 {
		keys = prefixes[0]
	}
	share := Share{
		Folder: unescapePattern.Replace(strings.TrimSuffix(keys, "*")),
		Write:  slices.Contains(stmt.Action, "s3:PutObject"),
	}
	principal, _ := stmt.Principal.(map[string]any)
	if list, _ := principal["AWS"].([]any); len(list) == 1 { // as MinIO's mc writes a policy back
		principal["AWS"] = list[0]
	}
	share.Principal, _ = principal["AWS"].(string)
	_, namesOne := NamedEntity("AWS", share.Principal)

	stmt.Sid = ""
	list, objects := share.statements(bucket)
	isUnedited := reflect.DeepEqual(stmt, list) || reflect.DeepEqual(stmt, objects)
	return share, isUnedited && namesOne && strings.HasSuffix(share.Folder, "/")
}

// SharePolicy is a bucket policy whose shares can be edited. All other statements keep their text and their order.
type SharePolicy struct {
	bucket      string
	id, version string
	statements  []json.RawMessage
}

// ReadSharePolicy prepares the policy of a bucket for editing. An empty document gives an empty policy.
func ReadSharePolicy(document []byte, bucket string) (*SharePolicy, error) {
	if len(document) == 0 {
		return &SharePolicy{bucket: bucket, version: versionWithVariables}, nil
	}
	var stored struct {
		ID, Version string
		Statement   policylist.OneOrMany[json.RawMessage]
	}
	if err := json.Unmarshal(document, &stored); err != nil {
		return nil, malformed("This policy is not valid: %v", err)
	}
	return &SharePolicy{bucket: bucket, id: stored.ID, version: stored.Version, statements: stored.Statement}, nil
}

// Shares returns the shares in the order of the policy.
func (p *SharePolicy) Shares() (shares []Share) {
	for _, text := range p.statements {
		share, ok := shareOf(text, p.bucket)
		if !ok {
			continue
		}
		if i := slices.IndexFunc(shares, share.hasSameUserAndFolder); i >= 0 {
			shares[i].Write = shares[i].Write || share.Write
		} else {
			shares = append(shares, share)
		}
	}
	return shares
}

func (s Share) hasSameUserAndFolder(other Share) bool {
	return s.Principal == other.Principal && s.Folder == other.Folder
}

// Remove removes the statements of a share.
func (p *SharePolicy) Remove(share Share) {
	p.statements = slices.DeleteFunc(p.statements, func(text json.RawMessage) bool {
		other, ok := shareOf(text, p.bucket)
		return ok && share.hasSameUserAndFolder(other)
	})
}

// Add appends the statements of a share, with Sids that no other statement has.
func (p *SharePolicy) Add(share Share) {
	document := p.Document()
	name := func(number int, part string) string { return fmt.Sprint(shareSid, number, part) }
	isTaken := func(sid string) bool { return bytes.Contains(document, []byte(sid)) }
	number := 1
	for isTaken(name(number, "List")) || isTaken(name(number, "Objects")) {
		number++
	}
	list, objects := share.statements(p.bucket)
	list.Sid = name(number, "List")
	objects.Sid = name(number, "Objects")
	p.statements = append(p.statements, jsonOf(list), jsonOf(objects))
}

// Document returns the policy as JSON, or nil if it has no statements. json.Marshal would rewrite the statements.
func (p *SharePolicy) Document() []byte {
	if len(p.statements) == 0 {
		return nil
	}
	document := []byte("{")
	if p.version != "" {
		document = fmt.Appendf(document, `"Version":%s,`, jsonOf(p.version))
	}
	if p.id != "" {
		document = fmt.Appendf(document, `"Id":%s,`, jsonOf(p.id))
	}
	document = append(document, `"Statement":[`...)
	for i, text := range p.statements {
		if i > 0 {
			document = append(document, ',')
		}
		document = append(document, text...)
	}
	return append(document, "]}"...)
}

func jsonOf(value any) []byte {
	text, _ := json.Marshal(value) // strings and statements always encode
	return text
}
