package exhaustion

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// honestCalls returns requests that look like those of strangers at first, and must work during any flood.
func (s server) honestCalls() []call {
	s.name = "honest"
	p, _ := s.provider()
	s.must(s.iam("PutRolePolicy"), put("/other"+longKey(0), "x"), put("/other?cors", corsRules()).digested())
	signIn := queryOf("Action", "AssumeRoleWithWebIdentity", "WebIdentityToken", p.Token("k1", map[string]any{}),
		"RoleArn", s.arn("role/"+s.name), "RoleSessionName", "name", "Policy", policy(2048)).
		anonymous().with("Content-Type", formType)
	session := s.must(signIn)
	keys := aws.Credentials{AccessKeyID: element(session, "AccessKeyId"),
		SecretAccessKey: element(session, "SecretAccessKey"), SessionToken: element(session, "SessionToken")}

	path := "/other" + longKey(0) + "?X-Amz-Expires=3600&response-content-disposition=" + fill(2000)
	r, err := s3raw.NewRequest(s.t.Context(), "GET", s.Endpoint+path, nil)
	s.check(err)
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	link, _, err := signer.PresignHTTP(s.t.Context(), keys, r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now())
	s.check(err)

	return []call{
		signIn,
		get("/?ozone-signin").anonymous(),
		get(strings.TrimPrefix(link, s.Endpoint)).with("Cookie", fill(7000)).anonymous(),
		get("/_console/").with("Cookie", fill(30_000)).anonymous(),
		get("/minio/health/live").anonymous(),
		call{method: "OPTIONS", path: "/other/k"}.anonymous().
			with("Origin", "http://14", "Access-Control-Request-Method", "GET"),
		s.signedForm(keys),
	}
}

// signedForm returns the upload of a browser, with Signature Version 4.
func (s *server) signedForm(keys aws.Credentials) call {
	now := time.Now().UTC()
	scope := now.Format("20060102") + "/us-east-1/s3/aws4_request"
	fields := map[string]string{
		"key": "form", "x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-date": now.Format("20060102T150405Z"),
		"x-amz-credential": keys.AccessKeyID + "/" + scope, "x-amz-security-token": keys.SessionToken,
	}
	document := `{"expiration":"2099-01-01T00:00:00Z","conditions":[{"bucket":"other"}`
	for name, value := range fields {
		document += fmt.Sprintf(",{%q:%q}", name, value)
	}
	fields["policy"] = base64.StdEncoding.EncodeToString([]byte(document + "]}"))
	signature := []byte("AWS4" + keys.SecretAccessKey)
	for _, step := range append(strings.Split(scope, "/"), fields["policy"]) {
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(step))
		signature = mac.Sum(nil)
	}
	fields["x-amz-signature"] = hex.EncodeToString(signature)

	const part = "--b\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n"
	var body string
	for name, value := range fields {
		body += fmt.Sprintf(part, name, value)
	}
	body += fmt.Sprintf(part, "file", fill(40_000)) + "--b--\r\n"
	return post("/other", body).with("Content-Type", "multipart/form-data; boundary=b").anonymous()
}

func (s *server) serveHonestCalls(calls []call) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 15*time.Second)
	defer cancel()
	for _, c := range calls {
		if r := s3raw.Read(c.open(ctx, s.client(c))); !c.expects(r.Status) {
			s.t.Errorf("an honest %s %.40s: %.200v %.300s", c.method, c.path, r, r.Body)
			return
		}
	}
}

// All clients have one address here, as behind a proxy.
func TestTransfersOutliveStrangers(t *testing.T) {
	testenv.Long(t)
	const connections = 40
	s := startStore(t, "", map[string]string{"mini.s3g.connections.max": fmt.Sprint(connections)}).forTest(t)
	path := s.publicBucket() + "/k"
	s.must(put(path, fill(300_000)))
	begin := func(c call) *http.Response {
		client := s.client(c)
		client.HTTP = slowClient()
		response, err := c.open(t.Context(), client)
		s.check(err)
		t.Cleanup(func() { _ = response.Body.Close() })
		return response
	}

	signed := begin(get(path))
	var visitors []*http.Response
	for range connections * 3 / 4 {
		visitors = append(visitors, begin(get(path).anonymous()))
	}
	for _, visitor := range visitors {
		if err := s3raw.Read(visitor, nil).Expect(http.StatusOK); err != nil {
			t.Fatalf("a public download within the share of such downloads: %v", err)
		}
	}
	for range 2 * connections {
		begin(get(path).anonymous())
	}
	if err := s3raw.Read(signed, nil).Expect(http.StatusOK); err != nil {
		t.Errorf("a signed download that has paused for longest: %v", err)
	}
}
