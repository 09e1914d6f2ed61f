package admin_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/audit"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// lines collects what several goroutines write.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// hasLine reports whether one line of text contains all the words.
func hasLine(text, words string) bool {
	for line := range strings.Lines(text) {
		found := true
		for word := range strings.FieldsSeq(words) {
			found = found && strings.Contains(line, word)
		}
		if found {
			return true
		}
	}
	return false
}

// whileOpen runs a gateway that logs warnings, calls f, stops the gateway, and returns its log.
func whileOpen(t *testing.T, store s3g.Store, root string, destination audit.Config, f func(e *endpoint)) string {
	cfg, log := s3g.DefaultConfig(), new(lines)
	cfg.HTTPAddress, cfg.AdminAddress, cfg.Audit = "127.0.0.1:0", "", destination
	cfg.Secure, cfg.RootAccessKey, cfg.RootSecretKey = true, root, administrator.Secret
	s, err := s3g.Open(t.Context(), cfg, store, zerolog.New(log).Level(zerolog.WarnLevel))
	if err != nil {
		t.Fatal(err)
	}
	f(&endpoint{t: t, url: "http://" + s.HTTPAddr(), do: func(r *http.Request) *http.Response {
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		return response
	}})
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return log.text.String()
}

var leaked = conformance.Signer{AccessKey: "leaked", Secret: password}

// incident creates an access key of root and uses it.
func incident(e *endpoint) {
	e.fill()
	e.must("PUT "+adminPath+"add-service-account", e.encrypted(administrator, `{"accessKey":"leaked","secretKey":"`+password+`"}`))
	for _, p := range []probe{
		{request: "GET /one/b"}, {request: "GET " + adminPath + "export-iam"}, {request: "POST /?Action=CreateUser&UserName=intruder"},
		{request: "PUT " + adminPath + "set-user-or-group-policy?userOrGroup=intruder&policyName=consoleAdmin"},
		{"PUT /two/copy", "", []string{"X-Amz-Copy-Source", "one/a/x"}},
		{"POST /two?delete", "<Delete><Object><Key>first</Key></Object><Object><Key>second</Key></Object></Delete>", nil},
	} {
		e.status(leaked, p.request, p.body, http.StatusOK, p.header...)
	}
}

// The audit log answers what an access key has done. Administrative changes are recorded with the default settings of
// "ozone server", and no record is lost if a webhook fails.
func TestAuditLog(t *testing.T) {
	testenv.Long(t)
	changes := []string{"add-service-account AccessKeyId=leaked", `"access_key":"leaked" export-iam`, `"access_key":"leaked" iam:CreateUser intruder`,
		`"access_key":"leaked" intruder consoleAdmin`, "PutBucketVersioning"}
	others := []string{`"access_key":"leaked" GetObject one/b`, `"access_key":"leaked" two/copy one/a/x`, `"access_key":"leaked" two/first two/second`}
	received, file := new(lines), filepath.Join(t.TempDir(), "audit.log")
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer token" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_, _ = io.Copy(received, r.Body)
	}))
	run := func(destination audit.Config) string {
		return whileOpen(t, standalone.ClientOf(ozonetest.Start(t, ozonetest.Secure())), "root", destination, incident)
	}
	logs := map[string]string{"default": run(audit.Config{}), "failed webhook": run(audit.Config{WebhookURL: hook.URL})}
	if log := run(audit.Config{File: file, WebhookURL: hook.URL, WebhookToken: "token"}); strings.Contains(log, "audit") {
		t.Errorf("the ordinary log has records: %s", log)
	}
	hook.Close()
	written, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	logs["file"], logs["webhook"] = string(written), received.text.String()
	for where, log := range logs {
		for i, words := range append(changes, others...) {
			if want := where != "default" || i < len(changes); hasLine(log, words) != want {
				t.Errorf("%s: has a line with %s: got %t, want %t\n%s", where, words, !want, want, log)
			}
			if strings.Contains(log, password) {
				t.Errorf("%s: the log contains the password:\n%s", where, log)
			}
		}
	}
}

func TestDefaultLogHasTheReasonOfADenial(t *testing.T) {
	store := standalone.ClientOf(ozonetest.Start(t, ozonetest.Secure()))
	log := whileOpen(t, store, "root", audit.Config{}, func(e *endpoint) {
		e.fill()
		user := e.encrypted(administrator, `{"secretKey":"`+password+`","status":"enabled"}`)
		e.must("PUT "+adminPath+"add-user?accessKey=leaked", user)
		e.status(leaked, "GET /one/b", "", http.StatusForbidden)
	})
	if !hasLine(log, `leaked GetObject one/b "decision":"denied" "reason":"neither`) {
		t.Errorf("the log lacks the denial:\n%s", log)
	}
}

func TestDefaultAuditLogHasAllAdministration(t *testing.T) {
	const public = `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::one"}]}`
	log := whileOpen(t, standalone.ClientOf(ozonetest.Start(t, ozonetest.Secure())), "root", audit.Config{}, func(e *endpoint) {
		e.fill()
		e.must("PUT /one?policy", public)
		e.must("PUT /one?ozone-snapshot=s", "")
		e.must("POST /one?ozone-undo=s", "")
		e.status(administrator, "PUT /fork", "", http.StatusOK, "X-Amz-Fork-Source", "one")
		for _, bucket := range []string{"one", "two"} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, e.url+"/"+bucket+"?policy", nil)
			if err != nil {
				t.Fatal(err)
			}
			_ = e.do(r).Body.Close()
		}
	})
	for words, want := range map[string]bool{
		"UndoChanges": true, "CreateBucket fork": true, "anonymous DeleteBucketPolicy allowed": true, "anonymous denied": false,
	} {
		if hasLine(log, words) != want {
			t.Errorf("a line with %s is expected: %t\n%s", words, want, log)
		}
	}
}

// The last use of a key outlasts the gateway. The keys of root end when root gets another name.
func TestKeysOfRootAcrossRestarts(t *testing.T) {
	testenv.Long(t)
	store := standalone.ClientOf(ozonetest.Start(t, ozonetest.Secure()))
	used := func(e *endpoint, key string, want bool) {
		t.Helper()
		if got := e.must("POST /?Action=GetAccessKeyLastUsed&AccessKeyId="+key, ""); strings.Contains(string(got), "<LastUsedDate>2") != want {
			t.Errorf("%s: %s", key, got)
		}
	}
	whileOpen(t, store, "root", audit.Config{}, func(e *endpoint) {
		incident(e)
		e.must("PUT "+adminPath+"add-service-account", e.encrypted(administrator, `{"accessKey":"unused"}`))
		e.status(conformance.Signer{AccessKey: "unused", Secret: "wrong"}, "GET /", "", http.StatusForbidden)
		used(e, "leaked", true)
	})
	whileOpen(t, store, "root", audit.Config{}, func(e *endpoint) {
		used(e, "leaked", true)
		used(e, "unused", false)
		e.status(leaked, "GET /one/b", "", http.StatusOK)
	})
	whileOpen(t, store, "successor", audit.Config{}, func(e *endpoint) {
		e.status(leaked, "GET /one/b", "", http.StatusForbidden)
		successor := conformance.Signer{AccessKey: "successor", Secret: administrator.Secret}
		e.status(successor, "PUT "+adminPath+"set-user-status?accessKey=root&status=enabled", "", http.StatusOK)
		e.status(leaked, "GET /one/b", "", http.StatusForbidden)
	})
}
