package s3g_test

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestSettingIsWrittenOnlyIfItsETagMatches(t *testing.T) {
	t.Parallel()
	bucket := ozonetest.Start(t).Endpoint() + "/bucket"
	expect(t, "PUT", bucket, "", 200, "")
	documents := map[string]string{ // with VALUE for true or false
		"tagging":           "<Tagging><TagSet><Tag><Key>a</Key><Value>VALUE</Value></Tag></TagSet></Tagging>",
		"policy":            `{"Statement":{"Sid":"VALUE","Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/x"}}`,
		"publicAccessBlock": "<PublicAccessBlockConfiguration><BlockPublicAcls>VALUE</BlockPublicAcls></PublicAccessBlockConfiguration>",
	}
	ofMissing := map[string]string{}
	for name := range documents {
		_, header, _ := ask(t, "GET", bucket+"?"+name, "")
		ofMissing[name] = header.Get("ETag")
	}

	for name, document := range documents { // no setting's ETag depends on the others
		url := bucket + "?" + name
		write := func(method, value, etag string) int {
			status, _, _ := ask(t, method, url, strings.ReplaceAll(value, "VALUE", "true"), "If-Match", etag)
			return status
		}
		if status := write("PUT", document, ofMissing[name]); status >= 300 {
			t.Errorf("%s: got %d for the first write, want success", name, status)
		}
		for method, body := range map[string]string{"PUT": strings.ReplaceAll(document, "VALUE", "false"), "DELETE": ""} {
			if status := write(method, body, ofMissing[name]); status != 412 {
				t.Errorf("%s: got %d for a %s with an outdated ETag, want 412", name, status, method)
			}
		}
		expect(t, "DELETE", url, "", 501, "NotImplemented", "If-None-Match", "*")
		header, got := expect(t, "GET", url, "", 200, "")
		if !strings.Contains(got, "true") {
			t.Errorf("%s: got %s after the refusals, want the first document", name, got)
		}
		if status := write("DELETE", "", header.Get("ETag")); status != 204 {
			t.Errorf("%s: got %d for a DELETE with the current ETag, want 204", name, status)
		}
	}
}

func TestETagOfASettingIsCheckedAtTheWrite(t *testing.T) {
	t.Parallel()
	w, om := newOvertakenTown(t)
	w.ok("root", "PUT /bucket?policy", `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::bucket"}}`)
	_, header, _ := ask(t, "GET", w.url+"/bucket?tagging", "")
	om.before.Store(new(func() { w.ok("root", "PUT /bucket?tagging", someTags) }))
	w.fails("root", "DELETE /bucket?tagging", "", 412, "PreconditionFailed", "If-Match", header.Get("ETag"))
	w.ok("root", "GET /bucket?tagging", "")
}
