package admin_test

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tagAnswersFile has a line for each condition, with a 1 for each probe that MinIO allows.
const tagAnswersFile = "testdata/minio_tag_answers.txt"

func tagConditions() (all []string) {
	for _, effect := range []string{"Allow", "Deny"} {
		for _, key := range []string{"s3:ExistingObjectTag/class", "s3:RequestObjectTag/class", "s3:RequestObjectTag/Class"} {
			all = append(all, effect+" StringEquals "+key+" secret", effect+" StringNotEquals "+key+" secret", effect+" Null "+key+" true")
		}
		all = append(all, effect+" ForAnyValue:StringEquals s3:RequestObjectTagKeys class", effect+" ForAllValues:StringEquals s3:RequestObjectTagKeys Class")
	}
	return all
}

// tagProbes are requests about an object with tags and one without, each with several headers of tags. None changes
// the tags of these objects.
func tagProbes() (all []probe) {
	for _, tags := range []string{"", "class=secret", "Class=secret", "class=open&Class=secret", "../RequestObjectTag/class=secret"} {
		add := func(request, body string, header ...string) {
			if tags != "" {
				header = append(header, "X-Amz-Tagging", tags)
			}
			all = append(all, probe{request, body, header})
		}
		for _, object := range []string{"/locked/tagged", "/locked/plain"} {
			for _, query := range []string{"", "?tagging", "?acl", "?legal-hold", "?retention"} {
				add("GET "+object+query, "")
			}
			add("HEAD "+object, "")
			add("GET "+object+"?attributes", "", "X-Amz-Object-Attributes", "ETag")
			add("PUT "+object+"?acl", "", "X-Amz-Acl", "private")
			add("PUT "+object+"?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")
			add("PUT "+object+"?retention", "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>")
			for _, directive := range []string{"COPY", "REPLACE"} {
				add("PUT /two/copy", "", "X-Amz-Copy-Source", object, "X-Amz-Copy-Source-If-Match", "other", "X-Amz-Tagging-Directive", directive)
			}
		}
		if tags == "" { // MinIO overwrites the header before it checks the signature
			add("PUT /locked/tagged?tagging", secretTags)
			add("PUT /locked/plain?tagging", "<Tagging><TagSet></TagSet></Tagging>")
		}
		add("DELETE /locked/plain?tagging", "")
		add("PUT /two/new", "x", "Content-MD5", wrongMD5)
		add("DELETE /two/missing", "")
		add("GET /two?list-type=2", "")
	}
	return all
}

func (e *endpoint) tagAnswers() (lines []string) {
	e.must("PUT /locked", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	e.must("PUT /locked/tagged", "x", "X-Amz-Tagging", "class=secret")
	e.must("PUT /locked/plain", "x")
	var sets []policySet
	for i, c := range tagConditions() {
		f := strings.Fields(c)
		sets = append(sets, policySet{Name: fmt.Sprint("user", i), User: conditionalPolicy(f[0], f[1], f[2], f[3])})
	}
	e.must("PUT "+adminPath+"import-iam", exportOf(e.t, sets))
	for i, line := range tagConditions() {
		line += ": "
		for _, p := range tagProbes() {
			response, body := e.send(sets[i].signer(), p)
			if response.StatusCode >= 500 {
				e.t.Fatalf("%v: status = %v, want less than 500: %s", p, response.StatusCode, body)
			}
			if regexp.MustCompile("Signature|InvalidAccessKeyId").Match(body) {
				e.t.Fatalf("%v: the credentials were refused, want a decision: %s", p, body)
			}
			line += map[bool]string{true: "0", false: "1"}[response.StatusCode == http.StatusForbidden]
		}
		lines = append(lines, line)
	}
	return lines
}

// mayAllowLess reports whether the fourth or the fifth reason in docs/guides/minio.md applies.
func mayAllowLess(condition string, p probe) bool {
	writesTags := p.request == "PUT /two/new" || slices.Contains(p.header, "REPLACE")
	readsTags := regexp.MustCompile(`^(GET|HEAD) /locked/tagged(\?tagging)?$`).MatchString(p.request)
	ignoresHeader := slices.Contains(p.header, "X-Amz-Tagging") && !writesTags && !readsTags
	otherTags := !readsTags && strings.Contains(fmt.Sprint(p), "/tagged") || slices.Contains(p.header, "REPLACE")
	return ignoresHeader || (otherTags && strings.Contains(condition, "ExistingObjectTag"))
}

// copiesUnreadable reports whether a probe copies an object whose GET MinIO refuses, according to its answers.
func copiesUnreadable(p probe, answers string) bool {
	source := slices.Index(p.header, "X-Amz-Copy-Source")
	get := slices.IndexFunc(tagProbes(), func(other probe) bool {
		return source >= 0 && other.request == "GET "+p.header[source+1] && len(other.header) == 0
	})
	return get >= 0 && answers[get] == '0'
}

// No condition on tags allows what a real MinIO has refused. If one is installed, it confirms its answers.
func TestTagsAsOnMinIO(t *testing.T) {
	t.Run("MinIO", func(t *testing.T) {
		answers := strings.Join(startMinIO(t).tagAnswers(), "\n") + "\n"
		if *record {
			if err := os.WriteFile(tagAnswersFile, []byte(answers), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if text, _ := os.ReadFile(tagAnswersFile); string(text) != answers {
			t.Errorf("this MinIO does not answer as in %s", tagAnswersFile)
		}
	})
	text, err := os.ReadFile(tagAnswersFile)
	theirs, probes := strings.Split(string(text), "\n"), tagProbes()
	for n, line := range newEndpoint(t).tagAnswers() {
		condition, here, _ := strings.Cut(line, ": ")
		there, ok := strings.CutPrefix(theirs[min(n, len(theirs)-1)], condition+": ")
		if !ok {
			t.Fatalf("the record has %q, want the condition %q: run this test with -record (%v)", there, condition, err)
		}
		if len(there) != len(here) {
			t.Fatalf("the record has %d probes, want %d: run this test with -record", len(there), len(here))
		}
		for i, p := range probes {
			if here[i] > there[i] {
				t.Errorf("%s: %s %q is allowed here, want it denied as on MinIO", condition, p.request, p.header)
			} else if here[i] < there[i] && !mayAllowLess(condition, p) && !copiesUnreadable(p, there) {
				t.Errorf("%s: %s %q is denied here, want it allowed as on MinIO", condition, p.request, p.header)
			}
		}
	}
}
