package redact

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"testing"
)

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		"":                           "",
		"b/has_signature=true/k":     "b/has_signature=true/k",
		"b/a;signature=b&c":          "b/a;signature=b&c",
		"b/100%/%zz/%25/%2/%":        "b/100%/%zz/%25/%2/%",
		"b/why?":                     "b/why?",
		"b/k?Signature=00":           "b/k?…",
		"b/k%3fSignature%3D00?a":     "b/k%3f…",
		"b/%41%%25253FSignature=00":  "b/%41%%25253F…",
		`key "k?Signature=0" absent`: `key "k?…`,
	} {
		if got := Text(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	if n := testing.AllocsPerRun(10, func() { Text("photos/a%20b.jpg") }); n != 0 {
		t.Errorf("a text that stays whole: got %v allocations, want 0", n)
	}
}

func TestQuery(t *testing.T) {
	for raw, want := range map[string]string{
		"":                                       "",
		"prefix=year%3D2026%2F&acl&versions=":    "prefix=year%3D2026%2F&acl&versions=",
		"partNumber=2&x-new=a&Signature=00":      "partNumber=2&x-new=-&Signature=-",
		"X-Amz-Credential=AKIA&X-Amz-Expires=60": "X-Amz-Credential=-&X-Amz-Expires=60",
		"Action=AssumeRole&WebIdentityToken=eyJ": "Action=AssumeRole&WebIdentityToken=-",
		"prefix=k%253FSignature%253D00&acl":      "prefix=k%253F…&acl",
		"%57ebIdentityToken=eyJ":                 "%…",

		// The client has spoiled the separators.
		`partNumber=1\u0026Signature=00`:           `partNumber=1\…`,
		"partNumber=1%26Signature%3D00":            "partNumber=1%26…",
		"partNumber=1;Signature=00&c=d":            "partNumber=1;…&c=-",
		`partNumber\u003d1\u0026Signature\u003d00`: `partNumber\…`,
		"a&#x3D;1&amp;Signature&#x3D;00":           "a&#…&amp;…&#…",
	} {
		if got := Query(raw); got != want {
			t.Errorf("%s: got %s, want %s", raw, got, want)
		}
	}
}

func TestError(t *testing.T) {
	refused := errors.New("connection refused")
	wrapped := fmt.Errorf("send: %w", &url.Error{Op: "Post", URL: "http://hook/?token=abc", Err: refused})
	if got := Error(wrapped); got != refused { //nolint:errorlint // the same error
		t.Errorf("%v", got)
	}
	if got := Error(refused); got != refused { //nolint:errorlint // the same error
		t.Errorf("%v", got)
	}
}

func TestHeaders(t *testing.T) {
	h := http.Header{"Authorization": {"AWS4"}, "X-Amz-Security-Token": {"t"}, "Range": {"bytes=0-1"},
		"X-Amz-Server-Side-Encryption-Customer-Key": {"k"}, "Proxy-Authorization": {"Basic cA=="},
		"Referer": {"http://s3/b/page.html?X-Amz-Expires=60&X-Amz-Signature=00"}, "X-Original-Uri": {"/b/k?Signature=00"}}
	want := http.Header{"Authorization": {"-"}, "X-Amz-Security-Token": {"-"}, "Range": {"bytes=0-1"},
		"X-Amz-Server-Side-Encryption-Customer-Key": {"-"}, "Proxy-Authorization": {"-"},
		"Referer": {"http://s3/b/page.html?…"}, "X-Original-Uri": {"/b/k?…"}}
	if got := Headers(h); !reflect.DeepEqual(got, want) {
		t.Errorf("the redacted headers: got %v, want %v", got, want)
	}
	if got := h.Get("Authorization"); got != "AWS4" {
		t.Errorf("the original's Authorization is %q, want AWS4", got)
	}
}
