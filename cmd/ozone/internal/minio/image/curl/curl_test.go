package curl

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCurl(t *testing.T) {
	failures := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/down":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/twice":
			if failures++; failures < 3 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		case "/moved":
			http.Redirect(w, r, "/", http.StatusFound)
			return
		}
		user, password, _ := r.BasicAuth()
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %s%s %s %s", r.Method, user, password, r.Header.Get("X-A"), body)
	}))
	defer server.Close()
	for _, c := range []struct {
		args string
		code int
		out  string // contained in the output
		err  string // beginning of the error
	}{
		{"-f URL/", 0, "GET", ""},
		{"-fsS URL/down", 22, "", "curl: (22) The requested URL returned error: 503"},
		{"-sf URL/down", 22, "", ""},
		{"URL/down", 0, "GET", ""},
		{"-I URL/", 0, "HTTP/1.1 200 OK", ""},
		{"-s -o /dev/null -w %{http_code} URL/down", 0, "503", ""},
		{"-L URL/moved", 0, "GET", ""},
		{"-X PUT -H X-A:b -u me:secret -d body URL/", 0, "PUT mesecret b body", ""},
		{"--fail --retry 5 --retry-delay 0 URL/twice", 0, "GET", ""},
		{"http://127.0.0.1:1/", 7, "", "curl: (7) "},
		{"http://host.invalid/", 6, "", "curl: (6) "},
		{"--ftp-port x URL", 2, "", "curl: (2) unknown flag"},
		{"", 2, "", "curl: (2) no URL"},
	} {
		var out, errs bytes.Buffer
		code := Main(t.Context(), strings.Fields(strings.ReplaceAll(c.args, "URL", server.URL)), &out, &errs)
		if code != c.code {
			t.Errorf("curl %s: got the exit code %d, want %d", c.args, code, c.code)
		}
		if !strings.Contains(out.String(), c.out) {
			t.Errorf("curl %s: got %q, want it to contain %q", c.args, out.String(), c.out)
		}
		if !strings.HasPrefix(errs.String(), c.err) {
			t.Errorf("curl %s: got the error %q, want the prefix %q", c.args, errs.String(), c.err)
		}
		if c.err == "" && errs.Len() > 0 {
			t.Errorf("curl %s: got the error %q, want none", c.args, errs.String())
		}
	}
}

func TestFailedWriteHasItsExitCode(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	_, closed := io.Pipe()
	_ = closed.Close()
	for _, args := range [][]string{{server.URL}, {"-I", server.URL}} {
		if code := Main(t.Context(), args, closed, io.Discard); code != exitWrite {
			t.Errorf("curl %v: got the exit code %d, want %d", args, code, exitWrite)
		}
	}
}
