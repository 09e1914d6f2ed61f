package s3g_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// sized is a request that has n of something.
type sized func(n int) step

// numbered repeats a text n times, with 1 to n in place of #.
func numbered(n int, text string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i+1)))
	}
	return all.String()
}

// listOf returns requests whose document has n items in place of *.
func listOf(do, document, item string) sized {
	return func(n int) step { return step{do: do, body: strings.Replace(document, "*", numbered(n, item), 1)} }
}

// paddedTo returns requests whose document has n bytes, with spaces in place of ~.
func paddedTo(do, document string) sized {
	return func(n int) step {
		return step{do: do, body: strings.Replace(document, "~", strings.Repeat(" ", n+1-len(document)), 1)}
	}
}

// formOf returns a POST upload with its key and the given fields.
func formOf(fields string) step {
	const field = "--b\r\nContent-Disposition: form-data; name="
	return step{do: "POST /bkt", header: []string{"Content-Type", "multipart/form-data; boundary=b"},
		body: strings.ReplaceAll("@key\r\n\r\nk\r\n"+fields+"@file\r\n\r\nx\r\n--b--\r\n", "@", field)}
}

// A request at a limit of docs/limits.md passes it. One above gets AWS's code, and a message with the limit.
func TestLimitsAreNamed(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	url := ozonetest.Start(t, ozonetest.Set("mini.om.notification.targets", "A=minio:file:"+t.TempDir()+"/events")).
		Endpoint()
	script(t, url, []step{{do: "PUT /bkt", status: 200}, {do: "PUT /bkt/k", status: 200}})
	small := createUpload(t, url+"/bkt/small")
	etag := putPart(t, url+"/bkt/small", small, 1, "x")
	putPart(t, url+"/bkt/small", small, 2, "x")
	script(t, url, []step{{do: "POST /bkt/small?uploadId=" + small, status: 400, has: []string{"EntityTooSmall", "5 MiB"},
		body: "<CompleteMultipartUpload>" + numbered(2, "<Part><PartNumber>#</PartNumber><ETag>"+etag+"</ETag></Part>") +
			"</CompleteMultipartUpload>"}})
	complete := "POST /bkt/k?uploadId=" + createUpload(t, url+"/bkt/k")
	const (
		tagging   = "<Tagging><TagSet>*</TagSet></Tagging>"
		tag       = "<Tag><Key>#</Key><Value>v</Value></Tag>"
		lifecycle = "<LifecycleConfiguration>*</LifecycleConfiguration>"
		expire    = "<Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>"
		cors      = "<CORSConfiguration>*</CORSConfiguration>"
		corsRule  = "<CORSRule><AllowedOrigin>http://a</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>"
		website   = "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument>*</WebsiteConfiguration>"
		parts     = "<CompleteMultipartUpload>*</CompleteMultipartUpload>"
		part      = "<Part><PartNumber>#</PartNumber><ETag>0123456789abcdef0123456789abcdef</ETag></Part>"
		queue     = "<QueueConfiguration><Queue>arn:minio:sqs::A:file</Queue><Event>s3:ObjectCreated:Put</Event><Filter>" +
			"<S3Key><FilterRule><Name>prefix</Name><Value>#/</Value></FilterRule></S3Key></Filter></QueueConfiguration>"
		policy = `{~"Statement":[{"Effect":"Allow","Principal":{"AWS":"ann"},"Action":"s3:GetObject",` +
			`"Resource":"arn:aws:s3:::bkt/k"}]}`
	)
	with := func(document, content string) string { return strings.Replace(document, "*", content, 1) }
	x := func(n int) string { return strings.Repeat("x", n) }
	for _, row := range []struct {
		name    string
		limit   int
		request sized
		refusal *s3err.Error
		message string
		atLimit string // the code of a later check, if the request at the limit fails too
	}{
		{"key", 1024, func(n int) step { return step{do: "PUT /bkt/" + x(n)} }, s3err.KeyTooLongError, "1024 bytes", ""},
		{"metadata", 2048, func(n int) step { return step{do: "PUT /bkt/k", header: []string{"X-Amz-Meta-A", x(n - 1)}} },
			s3err.MetadataTooLarge, "2 KiB", ""},
		{"headers in KiB, besides the client's", 7,
			func(n int) step { return step{do: "GET /bkt/k", header: []string{"A", x(n << 10)}} },
			s3err.RequestHeaderSectionTooLarge, "8 KiB", ""},
		{"parameters", 200, func(n int) step { return step{do: "GET /bkt/k?" + numbered(n-1, "x-#=1&") + "x-0=1"} },
			s3err.InvalidRequest, "200 parameters", ""},
		{"XML", 2 << 20, paddedTo("PUT /bkt?tagging", "~"+with(tagging, numbered(1, tag))), s3err.EntityTooLarge, "2 MiB", ""},
		{"text of an element", 8 << 10, listOf("POST /bkt?delete", "<Delete><Object><Key>*</Key></Object></Delete>", "x"),
			s3err.MalformedXML, "8 KiB", ""},
		{"tags of an object", 10, listOf("PUT /bkt/k?tagging", tagging, tag), s3err.BadRequest, "than 10", ""},
		{"tags of a bucket", 50, listOf("PUT /bkt?tagging", tagging, tag), s3err.BadRequest, "than 50", ""},
		{"key of a tag", 128, listOf("PUT /bkt/k?tagging", with(tagging, "<Tag><Key>*</Key><Value/></Tag>"), "é"),
			s3err.InvalidTag, "128 characters", ""},
		{"value of a tag", 256, listOf("PUT /bkt/k?tagging", with(tagging, "<Tag><Key>k</Key><Value>*</Value></Tag>"), "é"),
			s3err.InvalidTag, "256 characters", ""},
		{"keys to delete", 1000, listOf("POST /bkt?delete", "<Delete>*</Delete>", "<Object><Key>#</Key></Object>"),
			s3err.MalformedXML, "1000 Object elements", ""},
		{"parts", 10_000, listOf(complete, parts, part), s3err.MalformedXML, "10000 parts", "InvalidPart"},
		{"list of parts", 4 << 20, paddedTo(complete, with(parts, "~"+numbered(1, part))),
			s3err.EntityTooLarge, "4 MiB", "InvalidPart"},
		{"part number", 10_000, func(n int) step {
			return step{do: fmt.Sprint(strings.Replace(complete, "POST", "PUT", 1), "&partNumber=", n), body: "x"}
		}, s3err.InvalidArgument, "10000", ""},
		{"lifecycle rules", 1000, listOf("PUT /bkt?lifecycle", lifecycle, "<Rule><ID>#</ID><Filter/>"+expire),
			s3err.MalformedXML, "1000 lifecycle rules", ""},
		{"stored lifecycle rules, in hundreds with long prefixes", 9, func(n int) step {
			rule := "<Rule><ID>#</ID><Filter><Prefix>" + x(1000) + "</Prefix></Filter>" + expire
			return listOf("PUT /bkt?lifecycle", lifecycle, rule)(100 * n)
		}, s3err.InvalidArgument, "978880", ""},
		{"id of a lifecycle rule", 255, listOf("PUT /bkt?lifecycle", with(lifecycle, "<Rule><ID>*</ID><Filter/>"+expire), "x"),
			s3err.InvalidArgument, "255", ""},
		{"CORS rules", 100, listOf("PUT /bkt?cors", cors, corsRule), s3err.InvalidRequest, "100 rules", ""},
		{"CORS", 64 << 10, paddedTo("PUT /bkt?cors", with(cors, "~"+corsRule)), s3err.MalformedXML, "64 KiB", ""},
		{"id of a CORS rule", 255,
			listOf("PUT /bkt?cors", with(cors, strings.Replace(corsRule, ">", "><ID>*</ID>", 1)), "x"),
			s3err.MalformedXML, "255 characters", ""},
		{"routing rules", 50, listOf("PUT /bkt?website", with(website, "<RoutingRules>*</RoutingRules>"),
			"<RoutingRule><Redirect><HostName>h#</HostName></Redirect></RoutingRule>"), s3err.InvalidRequest, "to 50", ""},
		{"website", 128 << 10, paddedTo("PUT /bkt?website", with(website, "~")), s3err.MalformedXML, "128 KiB", ""},
		{"notifications", 100, listOf("PUT /bkt?notification",
			"<NotificationConfiguration>*</NotificationConfiguration>", queue), s3err.InvalidArgument, "of 100", ""},
		{"grants", 100, func(n int) step {
			return step{do: "PUT /bkt/k?acl", header: []string{"X-Amz-Grant-Read", "id=u0" + numbered(n-1, ",id=u#")}}
		}, s3err.InvalidRequest, "100 grants", ""},
		{"prefix of logs", 512, listOf("PUT /bkt?logging", "<BucketLoggingStatus><LoggingEnabled><TargetBucket>bkt"+
			"</TargetBucket><TargetPrefix>*</TargetPrefix></LoggingEnabled></BucketLoggingStatus>", "x"),
			s3err.InvalidArgument, "512 bytes", ""},
		{"policy", 20 << 10, paddedTo("PUT /bkt?policy", policy), s3err.MalformedPolicy, "20480 bytes", ""},
		{"fields of a form", 256, func(n int) step { return formOf(numbered(n-1, "@x-ignore-#\r\n\r\n\r\n")) },
			s3err.MaxPostPreDataLengthExceededError, "256 fields", ""},
		{"form", 20 << 10, func(n int) step { return formOf("@x-ignore-a\r\n\r\n" + x(n-len("keykx-ignore-a")) + "\r\n") },
			s3err.MaxPostPreDataLengthExceededError, "20 KiB", ""},
		{"request to MinIO's API", 256 << 10, paddedTo("PUT /minio/admin/v3/set-bucket-quota?bucket=bkt", "{~}"),
			s3err.EntityTooLarge, "256 KiB", ""},
		{"import", 16 << 20, paddedTo("PUT /minio/admin/v3/import-bucket-metadata", "~"),
			s3err.EntityTooLarge, "16 MiB", "InvalidRequest"},
	} {
		send := func(n int) (int, string) {
			s := row.request(n)
			method, path, _ := strings.Cut(s.do, " ")
			header := append(s.header, "Content-MD5", digestOf(s.body))
			if strings.HasPrefix(path, "/minio/") { // an anonymous request would be for the bucket minio
				now := time.Now().UTC().Format("20060102T150405Z")
				header = append(header, "X-Amz-Date", now, "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD", "Authorization",
					"AWS4-HMAC-SHA256 Credential=any/"+now[:8]+"//s3/aws4_request, SignedHeaders=host, Signature="+
						strings.Repeat("0", 64))
			}
			if len(s.body) > 64<<10 { // or a refusal may break the connection
				header = append(header, "Expect", "100-continue")
			}
			status, _, body := ask(t, method, url+path, s.body, header...)
			return status, body
		}
		status, body := send(row.limit)
		if isOK := status < http.StatusMultipleChoices; isOK != (row.atLimit == "") || !strings.Contains(body, row.atLimit) {
			t.Errorf("%s at the limit: got %d %.400s, want no error but %q", row.name, status, body, row.atLimit)
		}
		status, body = send(row.limit + 1)
		_, message, _ := strings.Cut(body, "Message")
		message, _, _ = strings.Cut(message, "</Message>")
		if status != row.refusal.Status || !strings.Contains(body, row.refusal.Code) || !strings.Contains(message, row.message) {
			t.Errorf("%s above the limit: got %d %.400s, want %s with %q", row.name, status, body, row.refusal.Code, row.message)
		}
	}
}

func TestXMLInAnotherEncodingIsRefusedByName(t *testing.T) {
	t.Parallel()
	const tagging = "<Tagging><TagSet><Tag><Key>k</Key><Value>caf\xe9</Value></Tag></TagSet></Tagging>"
	const declaration = `<?xml version="1.0" encoding="ISO-8859-1"?>`
	script(t, ozonetest.Start(t).Endpoint(), []step{
		{do: "PUT /bkt", status: 200},
		{do: "PUT /bkt?tagging", body: declaration + tagging, status: 400, has: []string{"MalformedXML", "ISO-8859-1", "UTF-8"}},
		{do: "PUT /bkt?tagging", body: tagging, status: 400, has: []string{"MalformedXML", "is not UTF-8"}},
		{do: "PUT /bkt?tagging", body: "\xff\xfe<\x00a\x00/\x00>\x00", status: 400, has: []string{"is not UTF-8"}},
		{do: "PUT /bkt?tagging", body: "<\x00a\x00/\x00>\x00", status: 400, has: []string{"is not UTF-8"}},
		{do: "PUT /bkt?acl", body: declaration + "<a/>", status: 400, has: []string{"MalformedACLError", "ISO-8859-1"}},
	})
}
