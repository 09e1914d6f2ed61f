package s3g_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// A request that asks for something that the gateway does not do has no effect.
func TestUnimplementedFeaturesAreRefused(t *testing.T) {
	_, url := serve(t, nil)
	refused := code("NotImplemented")
	const form = "--B\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nnew\r\n" +
		"--B\r\nContent-Disposition: form-data; name=\"%s\"\r\n\r\nON\r\n" +
		"--B\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\nx\r\n--B--\r\n"
	multipart := []string{"Content-Type", "multipart/form-data; boundary=B"}
	steps := []step{
		{do: "PUT /bucket", header: []string{"X-Amz-Bucket-Object-Lock-Enabled", "true"}, status: 200},
		{do: "PUT /bucket/k", header: []string{"X-Amz-Object-Lock-Event-Hold", "OFF"}, body: "contract", status: 200},
		{do: "PUT /bucket/k?retention", body: "<Retention><EventHold>ON</EventHold></Retention>", status: 501, has: refused},
		{do: "PUT /bucket/k?retention", body: "<Retention><Tomorrow>ON</Tomorrow></Retention>", status: 400, has: []string{"MalformedXML", "Tomorrow"}},
		{do: "PUT /bucket?object-lock", status: 501, has: refused, body: "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
			"<Mode>COMPLIANCE</Mode><Days>1</Days><DefaultEventHold><Years>7</Years></DefaultEventHold></DefaultRetention></Rule></ObjectLockConfiguration>"},
		{do: "PUT /bucket?lifecycle", status: 501, has: refused,
			body: enabledRule(all + expire("<Days>30</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>"))},
		{do: "POST /bucket", header: multipart, body: fmt.Sprintf(form, "x-amz-object-lock-event-hold"), status: 501, has: refused},
		{do: "POST /bucket", header: multipart, body: fmt.Sprintf(form, "x-minio-fanout-list"), status: 501, has: refused},
		{do: "GET /bucket/k?annotation&annotationName=label", status: 501, has: refused},
		{do: "DELETE /bucket/k", header: []string{"X-Minio-Force-Delete", "true"}, status: 501, has: refused},
		{do: "DELETE /bucket", header: []string{"X-Minio-Force-Delete", "true"}, status: 409},
	}
	for name := range request.UnimplementedHeaders {
		steps = append(steps,
			step{do: "PUT /bucket/new", header: []string{name, "true"}, body: "x", status: 501, has: refused},
			step{do: "PUT /bucket/new", header: []string{name, "true", "X-Amz-Copy-Source", "bucket/k"}, status: 501, has: refused},
			step{do: "POST /bucket/new?uploads", header: []string{name, "true"}, status: 501, has: refused})
	}
	script(t, url, append(steps, step{do: "GET /bucket/new", status: 404}, step{do: "GET /bucket/k", status: 200, has: []string{"contract"}}))
}

func TestBlockedEncryptionTypes(t *testing.T) {
	_, url := serve(t, func(c *s3g.Config) { c.CustomerKeysOverHTTP = true })
	blocked := func(kind string) string {
		return "<BlockedEncryptionTypes><EncryptionType>" + kind + "</EncryptionType></BlockedEncryptionTypes>"
	}
	doc := func(kind string) string {
		return "<ServerSideEncryptionConfiguration><Rule>" + blocked(kind) + "</Rule></ServerSideEncryptionConfiguration>"
	}
	key, denied := customer("a", ""), code("AccessDenied")
	script(t, url, []step{
		{do: "PUT /bucket", status: 200},
		{do: "PUT /bucket/old", header: key, body: "secret", status: 200},
		{do: "PUT /bucket?encryption", body: doc("SSE-S3"), status: 400},
		{do: "PUT /bucket?encryption", body: doc("SSE-C"), status: 200},
		{do: "GET /bucket?encryption", status: 200, has: []string{"<Rule>" + blocked("SSE-C") + "</Rule>"}},
		{do: "PUT /bucket/k", body: "plain", status: 200},
		{do: "PUT /bucket/k", header: key, body: "ransom", status: 403, has: denied},
		{do: "PUT /bucket/k", header: slices.Concat(key, []string{"X-Amz-Copy-Source", "bucket/k"}), status: 403, has: denied},
		{do: "POST /bucket/k?uploads", header: key, status: 403, has: denied},
		{do: "GET /bucket/old", header: key, status: 200, has: []string{"secret"}},
		{do: "PUT /bucket?encryption", body: doc("NONE"), status: 200},
		{do: "PUT /bucket/k", header: key, body: "secret", status: 200},
	})
}

// Go's client hides the spelling of headers, so this test reads the bytes.
func TestHeadersAreSpeltAsOnAWS(t *testing.T) {
	_, url := serve(t, nil)
	expect(t, "PUT", url+"/bucket", "", 200, "")
	id := createUpload(t, url+"/bucket/k")
	for _, tc := range [][]string{
		{"PUT /bucket/k?partNumber=1&uploadId=" + id, "ETag: \"", "x-amz-request-id: ", "Content-Length: 0"},
		{"PUT /bucket/k", "ETag: \"", "x-amz-checksum-crc64nvme: "},
		{"GET /bucket/k", "ETag: \"", "x-amz-meta-colour: red", "Last-Modified: "},
		{"GET /bucket/missing", "x-amz-id-2: "},
	} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: localhost\r\nX-Amz-Meta-Colour: red\r\nContent-Length: 0\r\n\r\n", tc[0])
		var raw strings.Builder
		if _, err := http.ReadResponse(bufio.NewReader(io.TeeReader(conn, &raw)), nil); err != nil {
			t.Fatal(err)
		}
		for _, line := range tc[1:] {
			if !strings.Contains(raw.String(), "\r\n"+line) {
				t.Errorf("%s: want %q in\n%s", tc[0], line, &raw)
			}
			if strings.Contains(raw.String(), "\r\nX-Amz-") {
				t.Errorf("%s: want x-amz- only in lower case in\n%s", tc[0], &raw)
			}
		}
	}
}

// A copy in the parts of its source writes no bytes, and outlives the source. Other ranges are copied.
func TestUploadPartCopySharesBlocks(t *testing.T) {
	store, url := serve(t, nil)
	expect(t, "PUT", url+"/bucket", "", 200, "")
	const size = 5 << 20
	bodies := []string{strings.Repeat("a", size), "the rest"}
	upload := func(key string, part func(id string, i int) (etag string)) []client.Location {
		id, doc := createUpload(t, url+key), ""
		for i := range bodies {
			doc += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, part(id, i))
		}
		expect(t, "POST", url+key+"?uploadId="+id, "<CompleteMultipartUpload>"+doc+"</CompleteMultipartUpload>", 200, "")
		o, err := store.GetObject(t.Context(), client.KeyRef{Bucket: "bucket", Key: key[len("/bucket/"):]}, "")
		if err != nil {
			t.Fatal(err)
		}
		locations, err := o.Locations(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return locations
	}
	copyAt := func(key string, cut int) []client.Location {
		ranges := []string{fmt.Sprint("bytes=0-", cut-1), fmt.Sprint("bytes=", cut, "-", size+len(bodies[1])-1)}
		return upload(key, func(id string, i int) string {
			_, body := expect(t, "PUT", fmt.Sprint(url, key, "?uploadId=", id, "&partNumber=", i+1), "", 200, "",
				"X-Amz-Copy-Source", "bucket/source", "X-Amz-Copy-Source-Range", ranges[i])
			return body[strings.Index(body, "<ETag>")+len("<ETag>") : strings.Index(body, "</ETag>")]
		})
	}
	source := upload("/bucket/source", func(id string, i int) string { return putPart(t, url+"/bucket/source", id, i+1, bodies[i]) })
	if shared := copyAt("/bucket/shared", size); fmt.Sprint(shared) != fmt.Sprint(source) {
		t.Errorf("the copy has the blocks %v, its source %v", shared, source)
	}
	if other := copyAt("/bucket/other", size+1); fmt.Sprint(other[0]) == fmt.Sprint(source[0]) {
		t.Errorf("a copy of other ranges has the blocks %v", other)
	}
	want, _ := expect(t, "HEAD", url+"/bucket/source", "", 200, "", "X-Amz-Checksum-Mode", "ENABLED")
	expect(t, "DELETE", url+"/bucket/source", "", 204, "")
	for _, key := range []string{"shared", "other"} {
		h, body := expect(t, "GET", url+"/bucket/"+key, "", 200, "", "X-Amz-Checksum-Mode", "ENABLED")
		switch sum := "X-Amz-Checksum-Crc64nvme"; {
		case body != bodies[0]+bodies[1]:
			t.Errorf("%s: got %d bytes that differ from the two parts of the source", key, len(body))
		case h.Get(sum) == "":
			t.Errorf("%s: the header %s is missing", key, sum)
		case h.Get(sum) != want.Get(sum):
			t.Errorf("%s: checksum = %q, want %q", key, h.Get(sum), want.Get(sum))
		}
	}
}

// What programs for MinIO send is accepted where its meaning is clear.
func TestPlaceholdersAndWhiteSpace(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	w.credentials(t, admin, "sts", "AssumeRole", "RoleArn", "arn:aws:s3:::uploads/*", "RoleSessionName", "any")
	if status, _, body := w.query(t, admin, "sts", "AssumeRole", "RoleArn", "arn:aws:iam::123456789012:role/missing", "RoleSessionName", "any"); status != 403 {
		t.Errorf("a role that does not exist: %d %s", status, body)
	}
	_, url := serve(t, nil)
	script(t, url, []step{
		{do: "PUT /bucket", status: 200},
		{do: "PUT /bucket?policy", status: 204,
			body: "\n\t" + `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*"}}`},
		{do: "PUT /bucket?policy", status: 204,
			body: `{"ID":"","Statement":{"Effect":"Allow","Principal":"*","Action":["s3:HeadBucket","s3:ListAllMyBuckets"],"Resource":"arn:aws:s3:::bucket"}}`},
		{do: "PUT /bucket?policy", status: 400,
			body: `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:HeadBucket","Resource":"arn:aws:s3:::bucket"}}`},
		{do: "PUT /bucket?lifecycle", status: 200,
			body: enabledRule(all + expire("<ExpiredObjectAllVersions>false</ExpiredObjectAllVersions><Days>30</Days>"))},
	})
}

// MinIO's SDK for Python writes MFADelete where AWS has MfaDelete. So did its SDK for Java until 2023.
func TestVersioningInTheSpellingOfMinIO(t *testing.T) {
	_, url := serve(t, nil)
	const doc = "<VersioningConfiguration><Status>%s</Status><MFADelete>%s</MFADelete></VersioningConfiguration>"
	script(t, url, []step{
		{do: "PUT /bucket", status: 200},
		{do: "PUT /bucket?versioning", body: fmt.Sprintf(doc, "Enabled", "Disabled"), status: 200},
		{do: "PUT /bucket?versioning", body: fmt.Sprintf(doc, "Suspended", "Enabled"), status: 403},
		{do: "GET /bucket?versioning", status: 200, has: []string{"<Status>Enabled</Status></VersioningConfiguration>"}},
	})
}
