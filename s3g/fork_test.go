package s3g_test

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

const forkOf = "x-amz-fork-source"

func TestForkThroughS3(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/k", "old")
	w.snapshot("monday")
	w.ok("root", "PUT /bucket/k", "new")

	w.ok("root", "PUT /today", "", forkOf, "bucket")
	w.ok("root", "PUT /monday", "", forkOf, "bucket@monday", "x-amz-fork-expires", "3600")
	w.ok("root", "PUT /bucket/k", "later")
	w.reads("root", "/today/k", "new")
	w.reads("root", "/monday/k", "old")

	w.fails("root", "PUT /today", "", 409, "BucketAlreadyOwnedByYou", forkOf, "bucket")
	w.fails("root", "PUT /other", "", 404, "NoSuchBucket", forkOf, "missing")
	w.fails("root", "PUT /other", "", 400, "InvalidRequest", forkOf, "bucket@2001-01-01T00:00:00Z")
	for _, header := range [][]string{
		{forkOf, ""}, {forkOf, "bucket@"}, {forkOf, "bucket/k"}, {forkOf, "bucket@2099-01-01T00:00:00Z"},
		{"x-amz-fork-expires", "60"}, {forkOf, "bucket", "x-amz-fork-expires", "0"}, {forkOf, "bucket", "x-amz-fork-expires", "1h"},
	} {
		w.fails("root", "PUT /other", "", 400, "InvalidArgument", header...)
	}
	w.fails("root", "HEAD /other", "", 404, "")
}

// The oracle is the source itself: whatever its creator can read in a fork, that user can also read in the source.
func TestForkShowsOnlyWhatItsCreatorCanRead(t *testing.T) {
	testenv.Medium(t)
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	keys := []string{"open", "private/plan", "tagged", "x.key"}
	for _, key := range keys {
		w.ok("root", "PUT /bucket/"+key, treasure, "x-amz-tagging", "class="+key[:1])
	}
	w.snapshot("s")
	const (
		get, all = `"Action":"s3:GetObject",`, `"Resource":"arn:aws:s3:::bucket/*"`
		list     = `"Action":"s3:ListBucket","Resource":"arn:aws:s3:::bucket"`
		allow    = `},{"Effect":"Allow",`
		deny     = `},{"Effect":"Deny",`
		reader   = list + allow + get + all
	)
	for i, c := range []struct {
		rights string
		forks  bool
	}{
		{reader, true},
		{reader + allow + `"Action":"s3:GetObjectTagging",` + all, true},
		{reader + deny + get + `"Resource":"arn:aws:s3:::bucket-2/private/*"`, true},
		{reader + deny + `"Action":"s3:DeleteObject",` + all, true},
		{list + allow + get + `"NotResource":"arn:aws:s3:::elsewhere/*"`, true},
		{list, false},
		{get + all, false},
		{list + `,"Condition":{"StringLikeIfExists":{"s3:prefix":"open*"}}` + allow + get + all, false},
		{list + allow + get + `"Resource":"arn:aws:s3:::bucket/o*"`, false},
		{list + allow + get + `"Resource":"arn:aws:s3:::bucket/?"`, false},
		{list + allow + get + `"Resource":"arn:aws:s3:::bucket/${*}"`, false},
		{list + allow + get + `"NotResource":"arn:aws:s3:::bucket/private/*"`, false},
		{reader + `,"Condition":{"StringNotEquals":{"s3:ExistingObjectTag/class":"t"}}`, false},
		{reader + deny + get + `"Resource":"arn:aws:s3:::bucket/private/*"`, false},
		{reader + deny + get + `"Resource":"arn:aws:s3:::*.key"`, false},
		{reader + deny + get + `"Resource":"arn:aws:s3:::b?cket/tagged"`, false},
		{reader + deny + get + all + `,"Condition":{"StringEquals":{"s3:ExistingObjectTag/class":"t"}}`, false},
		{reader + deny + `"NotAction":["s3:ListBucket","s3:CreateBucket"],"NotResource":"arn:aws:s3:::*/open"`, false},
	} {
		for _, version := range []string{"2012-10-17", "2012-10-17-MinIO"} {
			if version != "2012-10-17" && (strings.Contains(c.rights, "${*}") || c.rights == get+all) {
				continue // MinIO lacks the first, and lets "bucket/*" stand for the bucket too
			}
			fork := "fork-" + string(rune('a'+i)) + strings.ToLower(version)
			user := w.userWith(fork, `{"Version":"`+version+`","Statement":[{"Effect":"Allow",`+c.rights+allow+
				`"Action":"s3:*","Resource":["arn:aws:s3:::fork-*"]}]}`)
			w.denied(user, "PUT /"+fork, "", forkOf, "bucket@s")
			if status, _, doc := w.do(user, "PUT /"+fork, "", forkOf, "bucket"); (status == 200) != c.forks {
				t.Errorf("%s in %s: %d %s", c.rights, version, status, doc)
			}
			for _, key := range keys {
				for query, secret := range map[string]string{"": treasure, "?tagging": "class"} {
					_, _, there := w.do(user, "GET /bucket/"+key+query, "")
					_, _, here := w.do(user, "GET /"+fork+"/"+key+query, "")
					if strings.Contains(here, secret) != (c.forks && strings.Contains(there, secret)) {
						t.Errorf("%s in %s: %s is %s in the source, and %s in the fork", c.rights, version, key+query, there, here)
					}
				}
			}
		}
	}
}

// The owner of a bucket cannot read the private objects that other users have written to it.
func TestForkLeavesOutObjectsOfOtherOwners(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "", "x-amz-grant-write", "id="+identity.CanonicalID("bob"), "x-amz-grant-full-control", "id="+identity.CanonicalID("alice"))
	w.ok("alice", "PUT /bucket/hers", "hers")
	w.ok("bob", "PUT /bucket/his", treasure)
	w.denied("alice", "GET /bucket/his", "")
	w.denied("bob", "PUT /fork", "", forkOf, "bucket")
	w.ok("alice", "PUT /fork", "", forkOf, "bucket")
	w.reads("alice", "/fork/hers", "hers")
	w.fails("alice", "GET /fork/his", "", 404, "NoSuchKey")
	w.fails("alice", "PUT /fork/copy", "", 404, "NoSuchKey", "x-amz-copy-source", "/fork/his")
	if doc := w.ok("alice", "GET /fork", ""); strings.Contains(doc, ">his<") {
		t.Error(doc)
	}
	w.ok("root", "PUT /complete", "", forkOf, "bucket")
	w.reads("root", "/complete/his", treasure)
}

// In MinIO's language, conditions on the tags of a request see those of the object that is read.
func TestDenyOfRequestTagsHoldsForForksAndCopies(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/open", "")
	w.ok("root", "PUT /bucket/tagged", treasure, "x-amz-tagging", "class=t")
	for name, condition := range map[string]string{
		"value": `{"StringEquals":{"s3:RequestObjectTag/class":"t"}}`,
		"names": `{"ForAnyValue:StringEquals":{"s3:RequestObjectTagKeys":"class"}}`,
	} {
		const all = `"Action":"s3:*","Resource":"arn:aws:s3:::*"`
		user := w.userWith(name, `{"Version":"2012-10-17-MinIO","Statement":[{"Effect":"Allow",`+all+`},`+
			`{"Effect":"Deny",`+all+`,"Condition":`+condition+`}]}`)
		w.denied(user, "GET /bucket/tagged", "")
		w.denied(user, "PUT /fork", "", forkOf, "bucket")
		w.denied(user, "PUT /bucket/copy", "", "x-amz-copy-source", "/bucket/tagged", "x-amz-tagging-directive", "REPLACE")
		w.ok(user, "PUT /bucket/copy", "", "x-amz-copy-source", "/bucket/open")
	}
}
