package redact

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"testing"
)

func TestQuery(t *testing.T) {
	for raw, want := range map[string]string{
		"":                      "",
		`a=b\u0026Signature=00`: `a=b\u0026Signature=-`,
		"a=b%26Signature%3D00":  "a=b%26Signature%3D-",
		"a=b;Signature=00&c=d":  "a=b;Signature=-&c=d",
		"prefix=a&acl":          "prefix=a&acl",
		"AWSAccessKeyId=a":      "AWSAccessKeyId=-",
		"a=b&Signature=":        "a=b&Signature=-",
		"X-Amz-Credential=AKIA%2F20260101&X-Amz-Signature=00&X-Amz-Security-Token=x&X-Amz-Expires=60": "X-Amz-Credential=-&X-Amz-Signature=-&X-Amz-Security-Token=-&X-Amz-Expires=60",
		"Action=AssumeRoleWithWebIdentity&WebIdentityToken=eyJ":                                       "Action=AssumeRoleWithWebIdentity&WebIdentityToken=-",
		"%57ebIdentityToken=eyJ&%zz=a":                                                                "%57ebIdentityToken=-&%zz=-",
		"x-amz-server-side-encryption-customer-key=AAAA":                                              "x-amz-server-side-encryption-customer-key=-",
		"LDAPPassword=p&continuation-token=abc&list-type=2":                                           "LDAPPassword=-&continuation-token=abc&list-type=2",
		"x-amz-server-side-encryption-customer-key-md5=AAAA":                                          "x-amz-server-side-encryption-customer-key-md5=AAAA",
	} {
		if got := Query(raw); got != want {
			t.Errorf("%s: %s, want %s", raw, got, want)
		}
	}
}

func TestURL(t *testing.T) {
	for raw, want := range map[string]string{
		"/b/has_signature%3Dtrue/k":         "/b/has_signature%3Dtrue/k",
		"/b/k?Signature=00&a=b":             "/b/k?Signature=-&a=b",
		"/b/k%3FX-Amz-Signature%3D00":       "/b/k%3FX-Amz-Signature%3D…",
		"/b/k%3FSignature%3D00?Signature=0": "/b/k%3FSignature%3D…?Signature=-",
	} {
		if got := URL(raw); got != want {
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
		"Referer": {"http://s3/b/page.html?X-Amz-Expires=60&X-Amz-Signature=-"}, "X-Original-Uri": {"/b/k?Signature=-"}}
	if got := Headers(h); !reflect.DeepEqual(got, want) {
		t.Errorf("the redacted headers: got %v, want %v", got, want)
	}
	if got := h.Get("Authorization"); got != "AWS4" {
		t.Errorf("the original's Authorization is %q, want AWS4", got)
	}
}
