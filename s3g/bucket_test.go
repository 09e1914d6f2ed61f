package s3g_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func lifecycleDoc(rules ...string) string {
	return "<LifecycleConfiguration>" + strings.Join(rules, "") + "</LifecycleConfiguration>"
}

// enabledRule returns an enabled rule with these elements.
func enabledRule(inner string) string {
	return lifecycleDoc("<Rule>" + inner + "<Status>Enabled</Status></Rule>")
}

const all = "<Filter/>"

func expire(inner string) string { return "<Expiration>" + inner + "</Expiration>" }

func TestLifecycleConfiguration(t *testing.T) {
	_, url := serve(t, nil)
	const ns = ` xmlns="http://s3.amazonaws.com/doc/2006-03-01/"`
	// Every kind of rule, in AWS's order.
	rules := []string{
		"<Rule><ID>old</ID><Prefix>logs/</Prefix><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>",
		"<Rule><ID>none</ID><Filter></Filter><Status>Disabled</Status><Expiration><Date>2030-01-01T00:00:00.000Z</Date></Expiration></Rule>",
		"<Rule><ID>empty prefix</ID><Filter><Prefix></Prefix></Filter><Status>Enabled</Status><AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>",
		"<Rule><ID>tag</ID><Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter><Status>Enabled</Status><NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays><NewerNoncurrentVersions>5</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>",
		"<Rule><ID>and</ID><Filter><And><Prefix>p</Prefix><Tag><Key>a</Key><Value>1</Value></Tag><Tag><Key>b</Key><Value></Value></Tag><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan><ObjectSizeLessThan>10</ObjectSizeLessThan></And></Filter><Status>Enabled</Status><Expiration><Days>5</Days></Expiration></Rule>",
		"<Rule><ID>keep three</ID><Filter></Filter><Status>Enabled</Status><NoncurrentVersionExpiration><NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>",
		"<Rule><ID>marker</ID><Filter><Prefix>m</Prefix></Filter><Status>Enabled</Status><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration></Rule>",
	}
	doc := lifecycleDoc(rules...)
	const minimum = "X-Amz-Transition-Default-Minimum-Object-Size"
	script(t, url, []step{
		{do: "GET /bucket?lifecycle", status: 404, has: code("NoSuchBucket")},
		{do: "PUT /bucket?lifecycle", body: doc, status: 404, has: code("NoSuchBucket")},
		{do: "PUT /bucket", status: 200},
		{do: "GET /bucket?lifecycle", status: 404, has: code("NoSuchLifecycleConfiguration")},
		{do: "DELETE /bucket?lifecycle", status: 204},
		{do: "PUT /bucket?lifecycle", body: doc, status: 200, wantHeader: []string{minimum, ""}},
		{do: "GET /bucket?lifecycle", status: 200, has: []string{"<LifecycleConfiguration" + ns + ">" + strings.Join(rules, "") + "</LifecycleConfiguration>"}, wantHeader: []string{minimum, "all_storage_classes_128K"}},
		{do: "GET /bucket?lifecycle", header: []string{"X-Amz-Expected-Bucket-Owner", "other-user"}, status: 403, has: code("AccessDenied")},
		{do: "PUT /bucket?lifecycle", header: []string{minimum, "varies_by_storage_class"}, body: enabledRule("<ID>second</ID>" + all + expire("<Days>2</Days>")), status: 200, wantHeader: []string{minimum, "varies_by_storage_class"}},
		{do: "GET /bucket?lifecycle", status: 200, has: []string{"<Rule><ID>second</ID>"}, wantHeader: []string{minimum, "varies_by_storage_class"}},
		{do: "PUT /bucket?lifecycle", header: []string{minimum, "huge"}, body: doc, status: 400, has: code("InvalidArgument")},
		{do: "PUT /bucket?lifecycle", body: enabledRule(all + expire("<Days>2</Days>")), status: 200}, // the rule gets a generated id
		{do: "GET /bucket?lifecycle", status: 200, has: []string{"<Rule><ID>", "</ID><Filter></Filter>"}},
		{do: "PUT /bucket?lifecycle", body: enabledRule(expire("<Date>2030-01-01</Date>")), status: 200}, // no filter, as on MinIO
		{do: "GET /bucket?lifecycle", status: 200, has: []string{"</ID><Status>", "<Date>2030-01-01"}},
		{do: "DELETE /bucket?lifecycle", status: 204},
		{do: "GET /bucket?lifecycle", status: 404, has: code("NoSuchLifecycleConfiguration")},
	})
	if status, _, got := ask(t, "PUT", url+"/bucket?lifecycle", doc); status != 400 {
		t.Errorf("without a digest: status: got %v, want 400", status)
	} else if !strings.Contains(got, "Content-MD5") {
		t.Errorf("without a digest: body: got %q, want it to contain %q", got, "Content-MD5")
	}
}

func TestBadLifecycleConfiguration(t *testing.T) {
	_, url := serve(t, nil)
	if status, _, body := ask(t, "PUT", url+"/bucket", ""); status != 200 {
		t.Fatal(body)
	}
	days := expire("<Days>1</Days>")
	many := strings.Repeat("<Rule><Filter/><Status>Enabled</Status>"+days+"</Rule>", 1001)
	for _, c := range []struct{ doc, code string }{
		{"", "MalformedXML"},
		{"<Lifecycle/>", "MalformedXML"},
		{lifecycleDoc(), "MalformedXML"},
		{lifecycleDoc(many), "MalformedXML"},
		{lifecycleDoc("<Rule>" + all + days + "</Rule>"), "MalformedXML"},
		{lifecycleDoc("<Rule>" + all + "<Status>enabled</Status>" + days + "</Rule>"), "MalformedXML"},
		{enabledRule("<ID>" + strings.Repeat("x", 256) + "</ID>" + all + days), "InvalidArgument"},
		{lifecycleDoc(strings.Repeat("<Rule><ID>a</ID><Filter/><Status>Enabled</Status>"+days+"</Rule>", 2)), "InvalidArgument"},
		{enabledRule(all), "InvalidRequest"},

		{enabledRule(all + "<Transition><Days>30</Days><StorageClass>STANDARD_IA</StorageClass></Transition>" + days), "InvalidStorageClass"},
		{enabledRule(all + "<NoncurrentVersionTransition><NoncurrentDays>30</NoncurrentDays><StorageClass>STANDARD_IA</StorageClass></NoncurrentVersionTransition>"), "InvalidStorageClass"},

		// None of these may be taken for a rule for all objects.
		{enabledRule("<Filter><prefix>tmp/</prefix></Filter>" + days), "MalformedXML"},
		{enabledRule("<filter><Prefix>tmp/</Prefix></filter>" + days), "MalformedXML"},
		{enabledRule("<Filter>tmp/</Filter>" + days), "MalformedXML"},
		{enabledRule("<Prefix><Value>tmp/</Value></Prefix>" + days), "MalformedXML"},
		{enabledRule("<Prefix>a</Prefix>" + all + days), "MalformedXML"},
		{enabledRule("<Filter><Prefix>a</Prefix><ObjectSizeLessThan>1</ObjectSizeLessThan></Filter>" + days), "MalformedXML"},
		{enabledRule("<Filter><And><Prefix>a</Prefix></And></Filter>" + days), "MalformedXML"},
		{enabledRule("<Filter><Tag><Key>a</Key><Value>1</Value></Tag><Tag><Key>b</Key><Value>2</Value></Tag></Filter>" + days), "MalformedXML"},
		{enabledRule("<Filter><Prefix>" + strings.Repeat("a", 1025) + "</Prefix></Filter>" + days), "InvalidRequest"},
		{enabledRule("<Filter><Tag><Key></Key><Value>v</Value></Tag></Filter>" + days), "InvalidTag"},
		{enabledRule("<Filter><Tag><Key>k</Key></Tag></Filter>" + days), "MalformedXML"},
		{enabledRule("<Filter><And><Tag><Key>k</Key><Value>1</Value></Tag><Tag><Key>k</Key><Value>2</Value></Tag></And></Filter>" + days), "InvalidTag"},
		{enabledRule("<Filter><ObjectSizeGreaterThan>-1</ObjectSizeGreaterThan></Filter>" + days), "InvalidRequest"},
		{enabledRule("<Filter><ObjectSizeLessThan>0</ObjectSizeLessThan></Filter>" + days), "InvalidRequest"},
		{enabledRule("<Filter><And><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan><ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter>" + days), "InvalidRequest"},

		{enabledRule(all + expire("")), "MalformedXML"},
		{enabledRule(all + expire("<Days>1</Days><Date>2030-01-01T00:00:00Z</Date>")), "MalformedXML"},
		{enabledRule(all + expire("<Days>1</Days><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>")), "MalformedXML"},
		{enabledRule(all + expire("<Days>0</Days>")), "InvalidArgument"},
		{enabledRule(all + expire("<Days>-1</Days>")), "InvalidArgument"},
		{enabledRule(all + expire("<Days>2147483648</Days>")), "InvalidArgument"},
		{enabledRule(all + expire("<Days>one</Days>")), "MalformedXML"},
		{enabledRule(all + expire("<Date>20300101</Date>")), "MalformedXML"},
		{enabledRule(all + expire("<Date>2030-01-01T12:00:00Z</Date>")), "InvalidArgument"},
		{enabledRule(all + expire("<Date>2030-01-01T00:00:00+01:00</Date>")), "InvalidArgument"},
		{enabledRule("<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>" + expire("<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>")), "InvalidRequest"},

		{enabledRule(all + "<NoncurrentVersionExpiration></NoncurrentVersionExpiration>"), "MalformedXML"},
		{enabledRule(all + "<NoncurrentVersionExpiration><NoncurrentDays>0</NoncurrentDays></NoncurrentVersionExpiration>"), "InvalidArgument"},
		{enabledRule(all + "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays><NewerNoncurrentVersions>101</NewerNoncurrentVersions></NoncurrentVersionExpiration>"), "InvalidArgument"},
		{enabledRule("<Prefix></Prefix><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays><NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>"), "InvalidRequest"},

		{enabledRule(all + "<AbortIncompleteMultipartUpload></AbortIncompleteMultipartUpload>"), "MalformedXML"},
		{enabledRule(all + "<AbortIncompleteMultipartUpload><DaysAfterInitiation>0</DaysAfterInitiation></AbortIncompleteMultipartUpload>"), "InvalidArgument"},
		{enabledRule("<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter><AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"), "InvalidRequest"},
		{enabledRule("<Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter><AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"), "InvalidRequest"},
	} {
		status, _, body := ask(t, "PUT", url+"/bucket?lifecycle", c.doc, "Content-MD5", digestOf(c.doc))
		if status != 400 {
			t.Errorf("%.300s: status = %v, want 400: %s", c.doc, status, body)
		}
		if !strings.Contains(body, "<Code>"+c.code+"</Code>") {
			t.Errorf("%.300s: body = %q, want the code %s", c.doc, body, c.code)
		}
	}
}

// Response headers show when a lifecycle rule will delete an object, from its date on.
func TestExpirationHeader(t *testing.T) {
	_, url := serve(t, nil)
	doc := lifecycleDoc(
		"<Rule><ID>the logs</ID><Filter><Prefix>logs/</Prefix></Filter><Status>Enabled</Status><Expiration><Days>3</Days></Expiration></Rule>",
		"<Rule><ID>tagged</ID><Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>",
		"<Rule><ID>uploads</ID><Filter><Prefix>logs/</Prefix></Filter><Status>Enabled</Status><AbortIncompleteMultipartUpload><DaysAfterInitiation>2</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>")
	script(t, url, []step{
		{do: "PUT /bucket", status: 200},
		{do: "PUT /bucket/logs/a", body: "x", status: 200, wantHeader: []string{"X-Amz-Expiration", ""}},
		{do: "PUT /bucket?lifecycle", body: doc, status: 200},
		{do: "PUT /bucket/other", body: "x", status: 200, wantHeader: []string{"X-Amz-Expiration", ""}},
		{do: "HEAD /bucket/other", status: 200, wantHeader: []string{"X-Amz-Expiration", ""}},
	})
	_, h, _ := ask(t, "HEAD", url+"/bucket/logs/a", "")
	modified, err := http.ParseTime(h.Get("Last-Modified"))
	if err != nil {
		t.Fatal(err)
	}
	date := func(days uint32) string {
		return expiration.Calendar{}.After(modified, days).Format(http.TimeFormat)
	}
	switch d, err := http.ParseTime(date(3)); {
	case err != nil:
		t.Errorf("got %v, want no error", err)
	case d.Sub(modified) < 72*time.Hour:
		t.Errorf("time until the expiry = %v, want at least %v", d.Sub(modified), 72*time.Hour)
	case d.Sub(modified) > 96*time.Hour:
		t.Errorf("time until the expiry = %v, want at most %v", d.Sub(modified), 96*time.Hour)
	}
	logs := fmt.Sprintf(`expiry-date="%s", rule-id="the%%20logs"`, date(3))
	tagged := fmt.Sprintf(`expiry-date="%s", rule-id="tagged"`, date(1))
	tag := []string{"X-Amz-Tagging", "k=v"}
	script(t, url, []step{
		{do: "HEAD /bucket/logs/a", status: 200, wantHeader: []string{"X-Amz-Expiration", logs}},
		{do: "GET /bucket/logs/a", status: 200, wantHeader: []string{"X-Amz-Expiration", logs}},
		{do: "PUT /bucket/logs/b", header: tag, body: "x", status: 200, wantHeader: []string{"X-Amz-Expiration", tagged}},
		{do: "GET /bucket/logs/b", status: 200, wantHeader: []string{"X-Amz-Expiration", tagged}},
		{do: "PUT /bucket/logs/c", header: []string{"X-Amz-Copy-Source", "/bucket/other"}, status: 200, wantHeader: []string{"X-Amz-Expiration", logs}},
		{do: "POST /bucket/logs/d?uploads", status: 200, wantHeader: []string{"X-Amz-Abort-Date", date(2), "X-Amz-Abort-Rule-Id", "uploads"}},
		{do: "DELETE /bucket?lifecycle", status: 204},
		{do: "GET /bucket/logs/a", status: 200, wantHeader: []string{"X-Amz-Expiration", ""}},
	})
}

// serveTargets starts a gateway over a store with the notification targets q and r.
func serveTargets(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "events")
	c := ozonetest.Start(t, ozonetest.Set("mini.om.notification.targets", "q=file:"+path+",r=file:"+path))
	return serveStore(t, s3g.DefaultConfig(), standalone.ClientOf(c), zerolog.Nop())
}

func notificationDoc(inner ...string) string {
	return "<NotificationConfiguration>" + strings.Join(inner, "") + "</NotificationConfiguration>"
}

func queue(id, target, inner string) string {
	if id != "" {
		id = "<Id>" + id + "</Id>"
	}
	return "<QueueConfiguration>" + id + "<Queue>arn:ozone:s3:::" + target + "</Queue>" + inner + "</QueueConfiguration>"
}

const (
	onCreate = "<Event>s3:ObjectCreated:*</Event>"
	onRemove = "<Event>s3:ObjectRemoved:*</Event>"
)

func keyFilter(rules ...string) string {
	var b strings.Builder
	for i := 0; i+1 < len(rules); i += 2 {
		b.WriteString("<FilterRule><Name>" + rules[i] + "</Name><Value>" + rules[i+1] + "</Value></FilterRule>")
	}
	return "<Filter><S3Key>" + b.String() + "</S3Key></Filter>"
}

func TestNotificationConfiguration(t *testing.T) {
	url := serveTargets(t)
	empty := `<NotificationConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"></NotificationConfiguration>`
	configs := []string{
		"<TopicConfiguration><Id>topic</Id><Topic>arn:aws:sns:us-east-1:1234:q</Topic><Event>s3:ObjectTagging:*</Event></TopicConfiguration>",
		queue("images", "q", onCreate+onRemove+keyFilter("prefix", "in/", "suffix", ".jpg")),
		queue("docs", "r", onCreate+keyFilter("suffix", ".doc")),
		"<CloudFunctionConfiguration><Id>function</Id><CloudFunction>arn:aws:lambda:us-east-1:1234:function:r</CloudFunction><Event>s3:ObjectAcl:Put</Event></CloudFunctionConfiguration>",
	}
	script(t, url, []step{
		{do: "GET /bucket?notification", status: 404, has: code("NoSuchBucket")},
		{do: "PUT /bucket?notification", body: notificationDoc(), status: 404, has: code("NoSuchBucket")},
		{do: "PUT /bucket", status: 200},
		{do: "GET /bucket?notification", status: 200, has: []string{empty}},
		{do: "PUT /bucket?notification", body: notificationDoc(configs...), status: 200},
		{do: "GET /bucket?notification", status: 200, has: configs},
		{do: "GET /bucket?notification", header: []string{"X-Amz-Expected-Bucket-Owner", "other-user"}, status: 403, has: code("AccessDenied")},
		{do: "PUT /bucket?notification", body: notificationDoc(queue("", "q", onCreate+keyFilter("Prefix", "a"))), status: 200},
		{do: "GET /bucket?notification", status: 200, has: []string{"<QueueConfiguration><Id>", "</Id>", "<Name>Prefix</Name><Value>a</Value>"}},
		{do: "PUT /bucket?notification", body: notificationDoc(), status: 200},
		{do: "GET /bucket?notification", status: 200, has: []string{empty}},
	})
}

func TestBadNotificationConfiguration(t *testing.T) {
	url := serveTargets(t)
	if status, _, body := ask(t, "PUT", url+"/bucket", ""); status != 200 {
		t.Fatal(body)
	}
	for _, c := range []struct {
		doc    string
		status int
		code   string
	}{
		{"", 400, "MalformedXML"},
		{"<Notification/>", 400, "MalformedXML"},
		{notificationDoc(queue("a", "q", "")), 400, "MalformedXML"},
		{notificationDoc("<QueueConfiguration>" + onCreate + "</QueueConfiguration>"), 400, "MalformedXML"},
		{notificationDoc("<QueueConfiguration><Queue>q</Queue>" + onCreate + "</QueueConfiguration>"), 400, "InvalidArgument"},
		{notificationDoc(queue("a", "unknown", onCreate)), 400, "InvalidArgument"},
		{notificationDoc(queue("a", "q", "<Event>s3:ObjectMade:*</Event>")), 400, "InvalidArgument"},
		{notificationDoc(queue(strings.Repeat("x", 256), "q", onCreate)), 400, "InvalidArgument"},
		{notificationDoc(queue("a", "q", onCreate), queue("a", "r", onRemove)), 400, "InvalidArgument"},
		{notificationDoc(queue("a", "q", onCreate), queue("b", "r", "<Event>s3:ObjectCreated:Put</Event>")), 400, "InvalidArgument"},
		{notificationDoc(queue("a", "q", onCreate+keyFilter("middle", "x"))), 400, "InvalidArgument"},
		{notificationDoc(queue("a", "q", onCreate+keyFilter("prefix", "x", "prefix", "y"))), 400, "InvalidArgument"},
		{notificationDoc(queue("a", "q", onCreate+keyFilter("prefix", strings.Repeat("x", 1025)))), 400, "InvalidArgument"},
		{notificationDoc("<EventBridgeConfiguration/>"), 501, "NotImplemented"},
	} {
		status, _, body := ask(t, "PUT", url+"/bucket?notification", c.doc)
		if status != c.status {
			t.Errorf("%.200s: status = %v, want %v: %s", c.doc, status, c.status, body)
		}
		if !strings.Contains(body, "<Code>"+c.code+"</Code>") {
			t.Errorf("%.200s: body = %q, want the code %s", c.doc, body, c.code)
		}
	}
	if _, _, body := ask(t, "PUT", url+"/bucket?notification", notificationDoc(queue("a", "unknown", onCreate))); !strings.Contains(body, "Unable to validate the following destination configurations") {
		t.Errorf("%s", body)
	}
}

const corsRules = `<CORSConfiguration><CORSRule><AllowedOrigin>http://*.example.com</AllowedOrigin><AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod><AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>300</MaxAgeSeconds></CORSRule></CORSConfiguration>`

func TestBucketCors(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	for _, step := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"GET", "/bucket?cors", "", 404, "<Code>NoSuchCORSConfiguration</Code>"},
		{"DELETE", "/bucket?cors", "", 204, ""},
		{"PUT", "/bucket?cors", "<CORSConfiguration/>", 400, "<Code>MalformedXML</Code>"},
		{"PUT", "/bucket?cors", strings.Replace(corsRules, "PUT", "PATCH", 1), 400, "<Message>Found unsupported HTTP method in CORS config. Unsupported method is PATCH</Message>"},
		{"PUT", "/bucket?cors", corsRules + strings.Repeat(" ", 64<<10), 400, "<Code>MalformedXML</Code>"},
		{"GET", "/bucket?cors", "", 404, "NoSuchCORSConfiguration"},
		{"PUT", "/bucket?cors", corsRules, 200, ""},
		{"GET", "/bucket?cors", "", 200, `<CORSConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><CORSRule><AllowedHeader>x-amz-*</AllowedHeader><AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod><AllowedOrigin>http://*.example.com</AllowedOrigin><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>300</MaxAgeSeconds></CORSRule></CORSConfiguration>`},
		{"DELETE", "/bucket?cors", "", 204, ""},
		{"GET", "/bucket?cors", "", 404, "NoSuchCORSConfiguration"},
		{"GET", "/absent?cors", "", 404, "NoSuchBucket"},
		{"PUT", "/absent?cors", corsRules, 404, "NoSuchBucket"},
		{"DELETE", "/absent?cors", "", 404, "NoSuchBucket"},
	} {
		status, _, body := ask(t, step.method, url+step.path, step.body)
		if status != step.status {
			t.Errorf("%s %s: status = %v, want %v: %s", step.method, step.path, status, step.status, body)
		}
		if !strings.Contains(body, step.want) {
			t.Errorf("%s %s: body = %q, want it to contain %q", step.method, step.path, body, step.want)
		}
	}
	status, _, body := ask(t, "PUT", url+"/bucket?cors", corsRules, "Content-MD5", "1B2M2Y8AsgTpgAmY7PhCfg==")
	if status != 400 {
		t.Errorf("a wrong digest: status = %v, want 400: %s", status, body)
	}
	if !strings.Contains(body, "BadDigest") {
		t.Errorf("a wrong digest: body = %q, want it to contain BadDigest", body)
	}
}

func TestPreflight(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/closed", "")
	ask(t, "PUT", url+"/bucket?cors", corsRules)
	const origin, method, names = "Origin", "Access-Control-Request-Method", "Access-Control-Request-Headers"
	for _, tc := range []struct {
		path   string
		header []string
		status int
		want   string
	}{
		{"/bucket", nil, 400, "<Code>BadRequest</Code>"},
		{"/bucket", []string{method, "GET"}, 400, "Origin request header needed"},
		{"/bucket", []string{origin, "http://a.example.com"}, 400, "<Code>BadRequest</Code>"},
		{"/bucket", []string{origin, "http://a.example.com", method, "BREW"}, 400, "Invalid Access-Control-Request-Method: BREW"},
		{"/absent", []string{origin, "http://a.example.com", method, "GET"}, 404, "NoSuchBucket"},
		{"/closed", []string{origin, "http://a.example.com", method, "GET"}, 403, "<Message>CORSResponse: CORS is not enabled for this bucket.</Message><Method>GET</Method><ResourceType>BUCKET</ResourceType>"},
		{"/", []string{origin, "http://a.example.com", method, "GET"}, 403, "AccessForbidden"},
		{"/bucket/k", []string{origin, "http://a.example.org", method, "GET"}, 403, "<Method>GET</Method><ResourceType>OBJECT</ResourceType>"},
		{"/bucket/k", []string{origin, "http://a.example.com", method, "DELETE"}, 403, "<Code>AccessForbidden</Code>"},
		{"/bucket/k", []string{origin, "http://a.example.com", method, "PUT", names, "authorization"}, 403, "AccessForbidden"},
		{"/bucket/k", []string{origin, "http://a.example.com", method, "PUT", names, "X-Amz-Date,x-amz-acl"}, 200, ""},
		{"/bucket/k?uploadId=u&partNumber=1&versionId=", []string{origin, "http://a.example.com", method, "PUT"}, 200, ""},
		{"/bucket/k?X-Amz-Algorithm=x&X-Amz-Signature=y", []string{origin, "http://a.example.com", method, "PUT"}, 200, ""},
		{"/bucket", []string{origin, "http://a.example.com", method, "GET", "Authorization", "nonsense"}, 200, ""},
	} {
		status, h, body := ask(t, "OPTIONS", url+tc.path, "", tc.header...)
		if status != tc.status {
			t.Errorf("%s %v: status = %v, want %v: %s", tc.path, tc.header, status, tc.status, body)
		}
		if !strings.Contains(body, tc.want) {
			t.Errorf("%s %v: body = %q, want it to contain %q", tc.path, tc.header, body, tc.want)
		}
		if allowed := h.Get("Access-Control-Allow-Origin"); (allowed == "http://a.example.com") != (status == 200) {
			t.Errorf("%s %v: allows %q", tc.path, tc.header, allowed)
		}
		switch {
		case status != 200: // a refusal needs none of these headers
		case h.Get("Access-Control-Allow-Methods") != "GET, PUT":
			t.Errorf("%s %v: Access-Control-Allow-Methods = %q, want %q", tc.path, tc.header, h.Get("Access-Control-Allow-Methods"), "GET, PUT")
		case h.Get("Access-Control-Max-Age") != "300":
			t.Errorf("%s %v: Access-Control-Max-Age = %q, want %q", tc.path, tc.header, h.Get("Access-Control-Max-Age"), "300")
		case h.Get("Vary") == "":
			t.Errorf("%s %v: Vary is empty, want a value", tc.path, tc.header)
		case h.Get("Content-Length") != "0":
			t.Errorf("%s %v: Content-Length = %q, want %q", tc.path, tc.header, h.Get("Content-Length"), "0")
		}
	}
}

// Responses to cross-origin requests have CORS headers, including errors, and changed rules apply
// at once.
func TestCrossOrigin(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/bucket/k", "x")
	allowed := func(method, path string, header ...string) string {
		t.Helper()
		_, h, _ := ask(t, method, url+path, "", append([]string{"Origin", "http://a.example.com"}, header...)...)
		if h.Get("Access-Control-Allow-Origin") != "" {
			if h.Get("Vary") == "" {
				t.Errorf("%s %s: Vary = %q, want one", method, path, h.Get("Vary"))
			}
			if h.Get("Access-Control-Expose-Headers") != "ETag" {
				t.Errorf("%s %s: Access-Control-Expose-Headers = %q, want ETag", method, path, h.Get("Access-Control-Expose-Headers"))
			}
		}
		return h.Get("Access-Control-Allow-Origin")
	}
	check := func(when string, want string) {
		t.Helper()
		for _, request := range []string{"GET /bucket/k", "GET /bucket/absent", "GET /bucket", "PUT /bucket/k2", "GET /bucket?policy=1&acl", "GET /bucket/k?versionId="} {
			method, path, _ := strings.Cut(request, " ")
			if got := allowed(method, path); got != want {
				t.Errorf("%s: %s: %q, want %q", when, request, got, want)
			}
		}
	}
	check("before", "")
	ask(t, "PUT", url+"/bucket?cors", corsRules)
	check("with rules", "http://a.example.com")
	if got := allowed("DELETE", "/bucket/k2"); got != "" {
		t.Errorf("DELETE is allowed to %q", got)
	}
	if got := allowed("DELETE", "/bucket/k2", "Access-Control-Request-Method", "GET"); got == "" {
		t.Error("the origin is not allowed, although Access-Control-Request-Method names GET")
	}
	if _, h, _ := ask(t, "GET", url+"/bucket/k", "", "If-None-Match", "*", "Origin", "http://a.example.com"); h.Get("Access-Control-Allow-Origin") == "" {
		t.Error("304 has no CORS headers")
	}
	ask(t, "PUT", url+"/bucket?cors", strings.Replace(corsRules, "example.com", "example.org", 1))
	check("with other rules", "")
	ask(t, "PUT", url+"/bucket?cors", corsRules)
	check("with the first again", "http://a.example.com")
	ask(t, "DELETE", url+"/bucket?cors", "")
	check("removed", "")
}

// Every response of a bucket with rules varies by Origin, also to requests without one:
// otherwise a browser gives a script the copy that it cached for an <img>.
func TestVaryWithoutOrigin(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/bucket/k", "x")
	for _, rules := range []bool{false, true} {
		if rules {
			ask(t, "PUT", url+"/bucket?cors", corsRules)
		}
		for _, request := range []string{"GET /bucket/k", "HEAD /bucket/k", "GET /bucket/absent", "GET /bucket/k?tagging", "GET /bucket", "GET /bucket?list-type=2", "HEAD /bucket", "GET /bucket/k?partNumber=x"} {
			method, path, _ := strings.Cut(request, " ")
			if _, h, _ := ask(t, method, url+path, ""); strings.Contains(h.Get("Vary"), "Origin") != rules {
				t.Errorf("%s: %v, rules: %v", request, h, rules)
			}
		}
		if _, h, _ := ask(t, "GET", url+"/bucket/k", "", "If-None-Match", "*"); strings.Contains(h.Get("Vary"), "Origin") != rules {
			t.Errorf("304: %v, rules: %v", h, rules)
		}
	}
}

// encryptionDoc returns the document of PutBucketEncryption.
func encryptionDoc(inner string) string {
	return `<ServerSideEncryptionConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">` + inner + `</ServerSideEncryptionConfiguration>`
}

const (
	byAES = `<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>`
	byKMS = `<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>main</KMSMasterKeyID></ApplyServerSideEncryptionByDefault><BucketKeyEnabled>true</BucketKeyEnabled></Rule>`
)

func TestBucketEncryption(t *testing.T) {
	vault, err := sse.NewVault(ssetest.Vault(t, false, "main"))
	if err != nil {
		t.Fatal(err)
	}
	_, url := serve(t, func(c *s3g.Config) { c.ClusterKeys, c.KMS = keyring(t, "k1"), vault })
	ask(t, "PUT", url+"/bucket", "")
	if status, _, body := ask(t, "GET", url+"/bucket?encryption", ""); status != 404 {
		t.Errorf("none: status = %v, want 404: %s", status, body)
	} else if !strings.Contains(body, "<Code>ServerSideEncryptionConfigurationNotFoundError</Code>") {
		t.Errorf("none: body = %q, want it to contain <Code>ServerSideEncryptionConfigurationNotFoundError</Code>", body)
	}
	for _, tc := range []struct {
		name, doc string
		status    int
		want      string
	}{
		{"AES256", encryptionDoc(byAES), 200, encryptionDoc(strings.Replace(byAES, "</Rule>", "<BucketKeyEnabled>false</BucketKeyEnabled></Rule>", 1))},
		{"no body", "", 400, "MalformedXML"},
		{"no rule", encryptionDoc(""), 400, "MalformedXML"},
		{"two rules", encryptionDoc(byAES + byAES), 400, "MalformedXML"},
		{"no default", encryptionDoc("<Rule/>"), 400, "MalformedXML"},
		{"no algorithm", encryptionDoc("<Rule><ApplyServerSideEncryptionByDefault/></Rule>"), 400, "MalformedXML"},
		{"unknown algorithm", encryptionDoc(strings.Replace(byAES, "AES256", "aes", 1)), 400, "MalformedXML"},
		{"another document", "<Tagging/>", 400, "MalformedXML"},
		{"a KMS key without KMS", encryptionDoc(strings.Replace(byKMS, "aws:kms", "AES256", 1)), 400, "InvalidArgument"},
		{"dual layer", encryptionDoc(strings.Replace(byKMS, "aws:kms", "aws:kms:dsse", 1)), 501, "NotImplemented"},
		{"KMS", encryptionDoc(byKMS), 200, encryptionDoc(byKMS)},
	} {
		status, _, body := ask(t, "PUT", url+"/bucket?encryption", tc.doc)
		if status != tc.status {
			t.Errorf("%s: status = %v, want %v: %s", tc.name, status, tc.status, body)
		}
		if status != 200 && !strings.Contains(body, "<Code>"+tc.want) {
			t.Errorf("%s: body = %q, want the code %s", tc.name, body, tc.want)
		}
		if status != 200 {
			continue
		}
		if status, _, body := ask(t, "GET", url+"/bucket?encryption", ""); status != 200 {
			t.Errorf("%s: status = %v, want 200: %s", tc.name, status, body)
		} else if !strings.Contains(body, tc.want) {
			t.Errorf("%s: body = %q, want it to contain %q", tc.name, body, tc.want)
		}
	}
	for range 2 {
		if status, _, body := ask(t, "DELETE", url+"/bucket?encryption", ""); status != 204 {
			t.Errorf("delete: %d %s", status, body)
		}
	}
	if status, _, _ := ask(t, "GET", url+"/bucket?encryption", ""); status != 404 {
		t.Errorf("after delete: %d", status)
	}
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		status, _, body := ask(t, method, url+"/missing?encryption", encryptionDoc(byAES))
		if status != 404 {
			t.Errorf("%s of a missing bucket: status = %v, want 404: %s", method, status, body)
		}
		if !strings.Contains(body, "<Code>NoSuchBucket</Code>") {
			t.Errorf("%s of a missing bucket: body = %q, want it to contain <Code>NoSuchBucket</Code>", method, body)
		}
	}
}

// A gateway without keys refuses default encryption.
func TestBucketEncryptionNotConfigured(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	for _, doc := range []string{byAES, byKMS} {
		if status, _, body := ask(t, "PUT", url+"/bucket?encryption", encryptionDoc(doc)); status != 501 {
			t.Errorf("%s: %d %s", doc, status, body)
		}
	}
}

// The default applies to requests without an encryption: PUT, copies and uploads.
func TestDefaultEncryption(t *testing.T) {
	store, url := serveSSE(t)
	managed := kinds()[1]
	body := randomBody(1000)
	ask(t, "PUT", url+"/before", body)
	if status, _, answer := ask(t, "PUT", url+"?encryption", encryptionDoc(byAES)); status != 200 {
		t.Fatalf("%d %s", status, answer)
	}
	checkEncryption(t, "an object of before", kinds()[0], head(t, url+"/before", kinds()[0]))
	for _, k := range kinds() {
		want := k
		if k.write == nil {
			want = managed
		}
		status, h, answer := ask(t, "PUT", url+"/"+k.name, body, k.write...)
		if status != 200 {
			t.Fatalf("%d %s", status, answer)
		}
		checkEncryption(t, k.name+" PUT", want, h)
		checkEncryption(t, k.name+" HEAD", want, head(t, url+"/"+k.name, want))
		notInPlain(t, store, k.name, body, true)

		_, h, _ = ask(t, "PUT", url+"/copy", "", append([]string{"x-amz-copy-source", "bucket/before"}, k.write...)...)
		checkEncryption(t, k.name+" copy", want, h)
		notInPlain(t, store, "copy", body, true)

		at := url + "/upload?uploadId=" + uploadOf(t, url+"/upload", k.write...)
		_, h, _ = ask(t, "PUT", at+"&partNumber=1", body, want.read...)
		completeUpload(t, at, want, []string{strings.Trim(h.Get("ETag"), `"`)})
		checkEncryption(t, k.name+" upload", want, head(t, url+"/upload", want))
	}
}

func head(t *testing.T, url string, k kind) map[string][]string {
	t.Helper()
	status, h, _ := ask(t, "HEAD", url, "", k.read...)
	if status != 200 {
		t.Errorf("HEAD %s: %d", url, status)
	}
	return h
}

// If another gateway has set a default encryption, a client that sends unencrypted bytes must try
// again, and the object is then encrypted.
func TestDefaultEncryptionElsewhere(t *testing.T) {
	store := newStore(t)
	cfg := s3g.DefaultConfig()
	cfg.ClusterKeys = keyring(t, "k1")
	one, other := serveStore(t, cfg, store, zerolog.Nop()), serveStore(t, cfg, store, zerolog.Nop())
	ask(t, "PUT", one+"/bucket", "")
	put := func() (int, string) {
		status, h, _ := ask(t, "PUT", one+"/bucket/k", "x")
		return status, h.Get(sseName)
	}
	if status, sse := put(); status != 200 {
		t.Fatalf("status = %v, want 200", status)
	} else if sse != "" {
		t.Fatalf("sse = %q, want none", sse)
	}
	if status, _, body := ask(t, "PUT", other+"/bucket?encryption", encryptionDoc(byAES)); status != 200 {
		t.Fatalf("%d %s", status, body)
	}
	if status, _ := put(); status != 503 {
		t.Errorf("plain bytes: %d", status)
	}
	if status, sse := put(); status != 200 {
		t.Errorf("the next try: status = %v, want 200", status)
	} else if sse != "AES256" {
		t.Errorf("the next try: sse = %q, want AES256", sse)
	}
}

// Some configurations are never present, and can be read and deleted but not set.
func TestAbsentConfigurations(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	for _, tc := range []struct {
		method, path string
		status       int
		code         string
	}{
		{"GET", "/absent?replication", 404, "NoSuchBucket"},
		{"DELETE", "/absent?replication", 404, "NoSuchBucket"},
		{"GET", "/bucket?replication", 404, "ReplicationConfigurationNotFoundError"},
		{"PUT", "/bucket?replication", 400, "MalformedXML"},
		{"DELETE", "/bucket?replication", 204, ""},
	} {
		status, _, body := ask(t, tc.method, url+tc.path, "")
		if status != tc.status {
			t.Errorf("%s %s: status = %v, want %v: %s", tc.method, tc.path, status, tc.status, body)
		}
		if tc.code != "" && !strings.Contains(body, "<Code>"+tc.code+"</Code>") {
			t.Errorf("%s %s: body = %q, want the code %s", tc.method, tc.path, body, tc.code)
		}
	}
}

func TestHeaderLimits(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	many := func(n, size int) (h []string) {
		for i := range n {
			h = append(h, fmt.Sprintf("x-amz-meta-%02d", i), strings.Repeat("v", size-2))
		}
		return h
	}
	for _, tc := range []struct {
		name   string
		header []string
		status int
		code   string
	}{
		{"2 KiB of metadata", many(32, 64), 200, ""},
		{"more", append(many(32, 64), "x-amz-meta-m", ""), 400, "MetadataTooLarge"},
		{"8 KiB of headers", []string{"X-Other", strings.Repeat("v", 7<<10)}, 200, ""},
		{"more in all", []string{"X-Other", strings.Repeat("v", 8<<10)}, 400, "RequestHeaderSectionTooLarge"},
		{"in several", append(many(15, 130), "X-One", strings.Repeat("v", 3<<10), "X-Two", strings.Repeat("v", 3<<10)), 400, "RequestHeaderSectionTooLarge"},
	} {
		status, _, body := ask(t, "PUT", url+"/bucket/k", "x", tc.header...)
		if status != tc.status {
			t.Errorf("%s: status = %v, want %v: %s", tc.name, status, tc.status, body)
		}
		if tc.code != "" && !strings.Contains(body, "<Code>"+tc.code+"</Code>") {
			t.Errorf("%s: body = %q, want the code %s", tc.name, body, tc.code)
		}
	}
}

// As on AWS, a bucket with only unfinished uploads can be deleted. If it also has a version, the
// uploads stay.
func TestDeleteBucketWithUploads(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	for _, key := range []string{"a", "a", "b"} {
		ask(t, "POST", url+"/bucket/"+key+"?uploads", "")
	}
	_, h, _ := ask(t, "DELETE", url+"/bucket/k", "") // a delete marker is a version
	if status, _, body := ask(t, "DELETE", url+"/bucket", ""); status != 409 {
		t.Errorf("with a delete marker: status = %v, want 409: %s", status, body)
	} else if !strings.Contains(body, "<Code>BucketNotEmpty</Code>") {
		t.Errorf("with a delete marker: body = %q, want it to contain <Code>BucketNotEmpty</Code>", body)
	}
	if _, _, body := ask(t, "GET", url+"/bucket?uploads", ""); strings.Count(body, "<UploadId>") != 3 {
		t.Errorf("uploads: %s", body)
	}
	ask(t, "DELETE", url+"/bucket/k?versionId="+h.Get("X-Amz-Version-Id"), "")
	if status, _, body := ask(t, "DELETE", url+"/bucket", ""); status != 204 {
		t.Errorf("with uploads alone: %d %s", status, body)
	}
	if status, _, _ := ask(t, "HEAD", url+"/bucket", ""); status != 404 {
		t.Errorf("deleted: %d", status)
	}
}
