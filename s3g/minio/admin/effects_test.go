package admin_test

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// The permissions that effects need. Users have all others, also MinIO's for replication.
const (
	write, hide, destroy = "s3:PutObject", "s3:DeleteObject", "s3:DeleteObjectVersion"
	tag, share           = "s3:PutObject*Tagging", "s3:PutObject*Acl"
	shareBucket, publish = "s3:PutBucketAcl", "s3:PutBucketPolicy"
	addKey, attach, join = "iam:CreateAccessKey", "iam:AttachUserPolicy", "iam:AddUserToGroup"
)

var permissions = []string{write, hide, destroy, tag, share, shareBucket, publish, addKey, attach, join}

// fact is something that the administrator sees in the store, with the permission that is needed to bring it about.
type fact struct{ needs, key, version, value string }

// facts reads a bucket and the user with the same name. It knows nothing of the requests that were sent.
func (e *endpoint) facts(bucket string) map[fact]bool {
	all := map[fact]bool{}
	add := func(f fact, present bool) {
		if present {
			all[f] = true
		}
	}
	read := func(path string) string {
		_, body := e.send(administrator, probe{request: "GET /" + path})
		return string(body)
	}
	var list struct {
		Version, DeleteMarker []struct{ Key, VersionId string }
	} //nolint:staticcheck // as in the document
	if err := xml.Unmarshal([]byte(read(bucket+"?versions")), &list); err != nil {
		e.t.Fatal(err)
	}
	for _, m := range list.DeleteMarker {
		add(fact{hide, m.Key, m.VersionId, ""}, true)
	}
	for _, v := range list.Version {
		path := bucket + "/" + v.Key + "?versionId=" + v.VersionId
		content, tags := read(path), read(path+"&tagging")
		add(fact{write, v.Key, v.VersionId, content}, true)
		add(fact{tag, v.Key, v.VersionId, content + tags}, strings.Contains(tags, "<Tag>"))
		add(fact{share, v.Key, v.VersionId, content}, strings.Contains(read(path+"&acl"), "AllUsers"))
	}
	add(fact{needs: shareBucket}, strings.Contains(read(bucket+"?acl"), "AllUsers"))
	add(fact{needs: publish}, strings.Contains(read(bucket+"?policy"), "Statement"))
	for needs, action := range map[string]string{addKey: "ListAccessKeys", attach: "ListAttachedUserPolicies", join: "ListGroupsForUser"} {
		for _, member := range strings.Split(read("?Action="+action+"&UserName="+bucket), "<member>")[1:] {
			member, _, _ = strings.Cut(member, "</member>")
			add(fact{needs: needs, value: member}, true)
		}
	}
	return all
}

// randomRequests returns one random request, or the three of an upload in parts, in which UPLOAD stands for its id.
func randomRequests(d dice, bucket string, ids []string) []probe {
	one := func(words string) string { return d.some(words)[0] }
	key, id, body := "/"+bucket+"/"+one("a b"), ids[d.IntN(len(ids))], fmt.Sprint(d.Int())
	version := []string{"", "&versionId=" + id}[d.IntN(2)]
	var header []string
	for _, h := range [][]string{{"X-Amz-Tagging", "t=" + body}, {"X-Amz-Acl", "public-read"}} {
		if d.IntN(4) == 0 {
			header = append(header, h...)
		}
	}
	plain := slices.Clip(header)
	if version != "" {
		header = append(header, "X-Minio-Source-Replication-Request", "true", "X-Minio-Source-Mtime", "2026-01-01T00:00:00Z")
	}
	public := []string{"X-Amz-Acl", "public-read"}
	all := [][]probe{
		{{"PUT " + key + "?" + version, body, header}},
		{{"PUT " + key + "?" + version, body, header}},
		{{"PUT " + key + "?" + version, "", append(header, "X-Amz-Copy-Source", bucket+"/a?versionId="+id, "X-Amz-Tagging-Directive", one("COPY REPLACE"))}},
		{{"POST " + key + "?uploads" + version, "", header}, {"PUT " + key + "?partNumber=1&uploadId=UPLOAD", "x", nil},
			{"POST " + key + "?uploadId=UPLOAD", "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>9dd4e461268c8034f5c8564e155c67a6</ETag></Part></CompleteMultipartUpload>", nil}},
		{{"PUT " + key + "?renameObject", "", append(plain, "X-Amz-Rename-Source", one("a b"))}},
		{{"DELETE " + key + "?" + version, "", append(header, "X-Minio-Source-Deletemarker", one("true false"))}},
		{{"POST /" + bucket + "?delete", "<Delete><Object><Key>a</Key><VersionId>" + id + "</VersionId></Object><Object><Key>b</Key></Object></Delete>", nil}},
		{{"PUT " + key + "?tagging" + version, secretTags, nil}},
		{{"PUT " + key + "?acl" + version, "", public}},
		{{"POST /" + bucket + "?ozone-undo=start", "", nil}},
		{{"PUT /" + bucket + "?acl", "", public}, {"PUT /" + bucket + "?policy", policyWith(`{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::` + bucket + `"}`), nil}},
		{{"POST /?Action=" + one("CreateAccessKey AddUserToGroup&GroupName=team AttachUserPolicy&PolicyArn=arn:aws:iam::aws:policy/readonly") + "&UserName=" + bucket, "", nil}},
		{{"PUT " + adminPath + "set-user-or-group-policy?policyName=readwrite&userOrGroup=" + bucket, "", nil},
			{"PUT " + adminPath + "update-group-members", `{"group":"team","members":["` + bucket + `"]}`, nil}},
		{{"PUT " + adminPath + "import-iam", "EXPORT", nil}},
	}
	return all[d.IntN(len(all))]
}

// After random requests of users with random Denies, each version that has changed or vanished, each new version, tag
// and grant, and each new access key needs a permission that the user has. Only the store is examined.
func TestEffectsHaveDecisions(t *testing.T) {
	testenv.Medium(t)
	const moved = "11111111-e182-4548-85e3-82a9697130cd"
	e, d, seen := newEndpoint(t), dice{rand.New(rand.NewPCG(testenv.Seed(t)+2, 4))}, map[string]int{}
	zipped := func(all *api.IAM) string {
		text, err := all.Zip()
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	rounds := testenv.Cases(40)
	for round := range rounds {
		bucket, user := fmt.Sprint("round", round), conformance.Signer{AccessKey: fmt.Sprint("user", round), Secret: password}
		denied := slices.DeleteFunc(slices.Clone(permissions), func(string) bool { return d.IntN(3) > 0 })
		actions, _ := json.Marshal(append(denied, "s3:PutBucketVersioning"))
		users, withKey := api.NewIAM(), api.NewIAM()
		users.Policies[user.AccessKey], _ = json.Marshal(map[string]string{
			"AWS": policyWith(`{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny","Action":` + string(actions) + `,"Resource":"*"}`),
		})
		users.UserPolicies[user.AccessKey], users.Groups["team"] = api.Attached{Policies: user.AccessKey}, api.Group{Status: api.Enabled}
		for _, name := range []string{user.AccessKey, bucket} {
			users.Users[name] = api.User{SecretKey: password, Status: api.Enabled}
		}
		withKey.Users[bucket], withKey.Keys["key"+bucket] = users.Users[bucket], api.Key{Parent: bucket, SecretKey: password}
		e.must("PUT "+adminPath+"import-iam-v2", zipped(users))
		e.must("PUT /"+bucket, "")
		e.must("PUT /"+bucket+"/a", "first", "X-Amz-Tagging", "t=first", "X-Amz-Acl", "public-read")
		versioned := round%4 > 0
		if versioned {
			e.must("PUT /"+bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
			e.must("PUT /"+bucket+"/a?versionId="+moved, "moved", "X-Minio-Source-Replication-Request", "true")
		}
		e.must("PUT /"+bucket+"?ozone-snapshot=start", "")
		before := e.facts(bucket)
		for range 15 {
			requests, upload := randomRequests(d, bucket, []string{"null", moved}), ""
			for _, p := range requests {
				p.request = strings.Replace(p.request, "UPLOAD", upload, 1)
				if p.body == "EXPORT" {
					p.body = zipped(withKey)
				}
				_, body := e.send(user, p)
				if _, rest, ok := strings.Cut(string(body), "<UploadId>"); ok {
					upload, _, _ = strings.Cut(rest, "<")
				}
			}
			after := e.facts(bucket)
			check := func(f fact, needs ...string) {
				seen[needs[0]]++
				if !slices.ContainsFunc(needs, func(p string) bool { return !slices.Contains(denied, p) }) {
					t.Errorf("%+v has changed without %v: %.300q", f, needs, requests)
				}
			}
			for f := range after {
				if !before[f] {
					check(f, f.needs)
				}
			}
			for f := range before {
				switch {
				case after[f] || (f.needs != write && f.needs != hide):
				case versioned:
					check(f, destroy)
				default:
					check(f, write, hide, destroy)
				}
			}
			before = after
		}
	}
	t.Log(seen)
	if len(seen) < len(permissions) && !testenv.Race {
		t.Errorf("only these effects occurred: %v", slices.Sorted(maps.Keys(seen)))
	}
}
