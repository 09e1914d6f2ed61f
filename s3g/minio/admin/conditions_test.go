package admin_test

import (
	"bytes"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// Conditions on keys that have other values on MinIO. A real MinIO, if one is installed, confirms the answers.
func TestConditionsAsOnMinIO(t *testing.T) {
	for name, start := range map[string]func(*testing.T) *endpoint{"Mini Ozone": newEndpoint, "MinIO": startMinIO} {
		t.Run(name, func(t *testing.T) { checkConditions(start(t)) })
	}
}

func checkConditions(e *endpoint) {
	e.must("PUT /locked", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	e.must("PUT /locked/k", "x")
	e.must("PUT /one/both", "x", "X-Amz-Tagging", "class=secret&Class=open")
	e.must("PUT /one/slash", "x", "X-Amz-Tagging", "/class=secret")
	const header = "X-Amz-Server-Side-Encryption"
	upload := regexp.MustCompile("<UploadId>(.*)</UploadId>").FindSubmatch(e.must("POST /two/k?uploads", "", header, "AES256"))[1]
	part := probe{"PUT /two/k?partNumber=1&uploadId=" + string(upload), "x", nil}
	get := func(key string) probe { return probe{request: "GET /one/" + key} }
	const until = "2099-01-01T00:00:00Z"
	cases := []struct {
		effect, operator, key, value string
		probe
		allowed bool
	}{
		{"Deny", "StringEquals", "s3:ExistingObjectTag/class", "secret", get("both"), false},
		{"Deny", "StringEquals", "s3:ExistingObjectTag/class", "secret", get("slash"), false},
		{"Deny", "StringEquals", "s3:ExistingObjectTag/Class", "secret", get("both"), true},
		{"Allow", "StringEquals", "s3:ExistingObjectTag/Class", "secret", get("a/tagged"), false},
		{"Allow", "StringEquals", "s3:ExistingObjectTag/Class", "open", get("both"), true},
		{"Allow", "StringEquals", "s3:RequestObjectTag/Class", "a", probe{"PUT /two/t", "x", []string{"X-Amz-Tagging", "class=a"}}, false},
		{"Allow", "ForAnyValue:StringLike", "aws:groups", "group-*", get("b"), false},
		{"Deny", "StringNotLike", "aws:groups", "group-*", get("b"), false},
		{"Allow", "StringEquals", "s3:x-amz-server-side-encryption", "AES256", part, false},
		{"Deny", "StringNotEquals", "s3:x-amz-server-side-encryption", "AES256", part, false},
		{"Allow", "StringEquals", "s3:x-amz-server-side-encryption", "AES256", probe{"PUT /two/e", "x", []string{header, "AES256"}}, true},
		{"Allow", "StringEquals", "s3:object-lock-legal-hold", "OFF",
			probe{"PUT /locked/k?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>", nil}, false},
		{"Allow", "NumericGreaterThan", "s3:object-lock-remaining-retention-days", "30",
			probe{"PUT /locked/n", "x", []string{"X-Amz-Object-Lock-Mode", "GOVERNANCE", "X-Amz-Object-Lock-Retain-Until-Date", until}}, false},
		{"Allow", "NumericGreaterThan", "s3:object-lock-remaining-retention-days", "30", probe{"PUT /locked/k?retention",
			"<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" + until + "</RetainUntilDate></Retention>", nil}, true},
		{"Allow", "StringLike", "s3:versionid", "?*", get("a/x?versionId=" + e.version), true},
		{"Allow", "StringLike", "s3:versionid", "?*",
			probe{"POST /one?delete", "<Delete><Object><Key>c</Key><VersionId>" + e.version + "</VersionId></Object></Delete>", nil}, false},
	}
	var sets []policySet
	for i, c := range cases {
		policy := conditionalPolicy(c.effect, c.operator, c.key, c.value)
		sets = append(sets, policySet{Name: fmt.Sprint("user", i), User: policy, Group: policy})
	}
	e.must("PUT "+adminPath+"import-iam", exportOf(e.t, sets))
	for i, c := range cases {
		response, body := e.send(sets[i].signer(), c.probe)
		denied := bytes.Contains(body, []byte("<Code>AccessDenied<"))
		if denied == c.allowed {
			e.t.Errorf("%s %s %s: %s: allowed = %t, want %t: %s", c.effect, c.operator, c.key, strings.Split(c.request, "&")[0], !denied, c.allowed, body)
		}
		if !denied && response.StatusCode != http.StatusOK {
			e.t.Errorf("%s %s %s: %s: status = %v, want %v: %s", c.effect, c.operator, c.key, strings.Split(c.request, "&")[0], response.StatusCode, http.StatusOK, body)
		}
	}
}

// conditionalPolicy returns a policy that allows all of S3 if a condition holds, or with "Deny", unless it holds.
func conditionalPolicy(effect, operator, key, value string) string {
	const all = `"Action":["s3:*"],"Resource":["arn:aws:s3:::*"]`
	statements := fmt.Sprintf(`{"Effect":%q,%s,"Condition":{%q:{%q:[%q]}}}`, effect, all, operator, key, value)
	if effect == "Deny" {
		statements += `,{"Effect":"Allow",` + all + `}`
	}
	return policyWith(statements)
}
