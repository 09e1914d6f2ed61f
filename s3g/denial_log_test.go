package s3g_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// At level info, the reason of each denial is in one line: of the audit log if that has it, or else of the request.
func TestDenialsAreLogged(t *testing.T) {
	for name, tc := range map[string]struct {
		level            zerolog.Level
		hasAuditLog      bool
		audited, skipped string // the messages for requests that an audit log records, and for those that it skips
	}{
		"fixture":        {zerolog.InfoLevel, false, "request", "request"},
		"quiet fixture":  {zerolog.ErrorLevel, false, "", ""},
		"with audit log": {zerolog.InfoLevel, true, "audit", "request"},
	} {
		t.Run(name, func(t *testing.T) {
			settings := standalone.FixtureSettings()
			if tc.hasAuditLog {
				delete(settings, "mini.s3g.audit.file")
			}
			log, denials := logOfDenials(t, settings, tc.level)
			if tc.level == zerolog.ErrorLevel && log != "" {
				t.Errorf("got the log %s, want none", log)
			}
			for _, d := range denials {
				want := tc.audited
				if d.skipsAudit {
					want = tc.skipped
				}
				if got := messagesWith(t, log, d.id, d.reason); got != want {
					t.Errorf("%s: got the lines %q, want %q:\n%s", d.reason, got, want, log)
				}
			}
		})
	}
}

// A key can look like a part of a link. The logs must still say which object a client has used.
func TestLogsShowKeysThatLookLikeLinks(t *testing.T) {
	var log syncBuffer
	settings := standalone.FixtureSettings()
	delete(settings, "mini.s3g.audit.file")
	store := startWithLog(t, settings, zerolog.New(&log).Level(zerolog.DebugLevel))
	s3 := s3raw.New(store.Endpoint())
	s3.Sign = s3raw.SignAs(standalone.FixtureAccessKey, standalone.FixtureSecretKey)
	s3.MustPut(t, "/bucket", nil)
	policy := `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:PutObject",` +
		`"Resource":"arn:aws:s3:::bucket/*"}]}`
	if err := s3.Do(t.Context(), "PUT", "/bucket?policy", []byte(policy)).Expect(204); err != nil {
		t.Error(err)
	}
	s3.MustPut(t, "/bucket/has_signature%3Dtrue/signed", nil)
	s3.MustPut(t, "/bucket/has_signature%3Dtrue/a%3Bsignature%3Db", nil)
	if err := s3.Do(t.Context(), "GET", "/bucket/has_signature%3Dtrue/missing", nil).Expect(404); err != nil {
		t.Error(err)
	}
	s3.Sign = nil
	s3.MustPut(t, "/bucket/has_signature%3Dtrue/anonymous", nil)
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{"signed", "a;signature=b", "missing", "anonymous"} {
		for _, field := range []string{`"resource":"`, `"path":"/`} {
			if want := field + "bucket/has_signature=true/" + name; !strings.Contains(log.String(), want) {
				t.Errorf("the log has no %s", want)
			}
		}
	}
}

func startWithLog(t *testing.T, settings map[string]string, log zerolog.Logger) *standalone.Cluster {
	options := standalone.Options{DataDir: t.TempDir(), Conf: conf.Default(), Log: log}
	if err := options.Conf.SetDefaults(settings); err != nil {
		t.Fatal(err)
	}
	store, err := standalone.Start(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// DeleteObjects has the status 200 even if it refuses a key, and no permission check knows about a lock.
func TestRefusedKeyOfDeleteObjectsIsLogged(t *testing.T) {
	var log syncBuffer
	store := startWithLog(t, standalone.FixtureSettings(), zerolog.New(&log).Level(zerolog.InfoLevel))
	s3 := s3raw.New(store.Endpoint())
	s3.Sign = s3raw.SignAs(standalone.FixtureAccessKey, standalone.FixtureSecretKey)
	created := s3.Do(t.Context(), "PUT", "/bucket", nil, "X-Amz-Bucket-Object-Lock-Enabled", "true")
	if err := created.Expect(200); err != nil {
		t.Error(err)
	}
	ids := map[string]string{}
	for _, hold := range []string{"ON", "OFF"} {
		put := s3.Do(t.Context(), "PUT", "/bucket/key", nil,
			"X-Amz-Object-Lock-Legal-Hold", hold, "Content-MD5", contentMD5(""))
		deletion := "<Delete><Object><Key>absent</Key></Object><Object><Key>key</Key><VersionId>" +
			put.Header.Get("X-Amz-Version-Id") + "</VersionId></Object></Delete>"
		resp := s3.Do(t.Context(), "POST", "/bucket?delete", []byte(deletion), "Content-MD5", contentMD5(deletion))
		if err := resp.Expect(200); err != nil {
			t.Error(err)
		}
		ids[hold] = resp.Header.Get("X-Amz-Request-Id")
	}
	tooLong := "<Delete><Object><Key>" + strings.Repeat("k", 5000) + "</Key></Object></Delete>"
	resp := s3.Do(t.Context(), "POST", "/bucket?delete", []byte(tooLong), "Content-MD5", contentMD5(tooLong))
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}

	shortened := `KeyTooLongError: key "` + strings.Repeat("k", 1024) + `"`
	if got := messagesWith(t, log.String(), resp.Header.Get("X-Amz-Request-Id"), shortened); got != "request" {
		t.Errorf("with a key that is too long: got the lines %q, want one request:\n%s", got, log.String())
	}
	const reason = `AccessDenied: key "key": Access Denied because object protected by object lock`
	if got := messagesWith(t, log.String(), ids["ON"], reason); got != "request" {
		t.Errorf("with a legal hold: got the lines %q, want one request:\n%s", got, log.String())
	}
	if got := messagesWith(t, log.String(), ids["OFF"], ""); got != "" {
		t.Errorf("without a legal hold: got the lines %q, want none:\n%s", got, log.String())
	}
}

type denial struct {
	id, reason string
	skipsAudit bool
}

// logOfDenials starts a store, sends it requests that it denies, and returns the whole log.
func logOfDenials(t *testing.T, settings map[string]string, level zerolog.Level) (string, []denial) {
	var log syncBuffer
	store := startWithLog(t, settings, zerolog.New(&log).Level(level))
	root := s3raw.SignAs(standalone.FixtureAccessKey, standalone.FixtureSecretKey)
	s3 := s3raw.New(store.Endpoint())
	s3.Sign = root
	s3.MustPut(t, "/bucket", nil)
	policy := `{"Statement":[{"Sid":"Frozen","Effect":"Deny","Principal":"*",` +
		`"Action":["s3:PutObject","s3:DeleteObject"],"Resource":"arn:aws:s3:::bucket/*"}]}`
	if err := s3.Do(t.Context(), "PUT", "/bucket?policy", []byte(policy)).Expect(204); err != nil {
		t.Error(err)
	}

	const deletion = "<Delete><Object><Key>key</Key></Object></Delete>"
	digest := []string{"Content-MD5", contentMD5(deletion)}
	preflight := []string{"Origin", "http://example.com", "Access-Control-Request-Method", "PUT"}
	inAnHour := strconv.FormatInt(time.Now().Add(time.Hour).Unix(), 10)
	var denials []denial
	for _, r := range []struct {
		sign               s3raw.Signer
		method, path, body string
		header             []string
		reason             string
	}{
		{s3raw.SignAs(standalone.FixtureAccessKey, "wrong"), "GET", "/bucket", "", nil, "SignatureDoesNotMatch"},
		{s3raw.SignAs("misplaced-secret", "any"), "GET", "/bucket", "", nil, "InvalidAccessKeyId"},
		{nil, "GET", "/bucket", "", nil, "grants READ"},
		{nil, "GET", "/bucket/twice%3FX-Amz-Signature%3Dmisplaced-secret", "", nil, "grants READ"},
		{nil, "GET", "/bucket?AWSAccessKeyId=misplaced-secret&Signature=a&Expires=" + inAnHour, "", nil,
			"InvalidAccessKeyId"},
		{root, "PUT", "/bucket/key", "", nil, "Frozen"},
		{root, "POST", "/bucket?delete", deletion, digest, "Frozen"}, // the status is 200
		{nil, "OPTIONS", "/bucket/key", "", preflight, "CORS"},
	} {
		s3.Sign = r.sign
		id := s3.Do(t.Context(), r.method, r.path, []byte(r.body), r.header...).Header.Get("X-Amz-Request-Id")
		denials = append(denials, denial{id: id, reason: r.reason, skipsAudit: r.method == "OPTIONS"})
	}
	if err := store.Close(); err != nil { // waits for the requests, whose lines follow their responses
		t.Fatal(err)
	}
	if strings.Contains(log.String(), "misplaced-secret") {
		t.Errorf("the log shows an unknown access key or a signature:\n%s", log.String())
	}
	return log.String(), denials
}

// messagesWith returns the messages of the log's lines that give this reason for the request with this id.
func messagesWith(t *testing.T, log, id, reason string) string {
	var messages []string
	for text := range strings.Lines(log) {
		var line struct {
			ID                     string `json:"request_id"`
			Message, Error, Reason string
		}
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatal(err)
		}
		if line.ID == id && strings.Contains(line.Error+line.Reason, reason) {
			messages = append(messages, line.Message)
		}
	}
	return strings.Join(messages, " ")
}
