package backend

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestEscapedSecretIsExplained(t *testing.T) {
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<Error><Code>SignatureDoesNotMatch</Code></Error>", http.StatusForbidden)
	}))
	defer store.Close()
	for secret, wantAdvice := range map[string]bool{"hunter%2F2": true, "hunter/2%": false} {
		address := strings.Replace(store.URL, "://", "://key:"+secret+"@", 1) + "/bucket"
		_, err := Open(t.Context(), Options{Address: address, Password: "password"}, true)
		if err == nil || strings.Contains(err.Error(), "hunter") {
			t.Fatalf("%s: got the error %v, want one without the secret", secret, err)
		}
		if strings.Contains(err.Error(), "in place of %2F") != wantAdvice {
			t.Errorf("%s: got the error %q, want advice: %v", secret, err, wantAdvice)
		}
	}
}

func TestStrayTextDoesNotEnterThePrefix(t *testing.T) {
	const bucket = "https://key:a?b #c@host/bucket/"
	for prefix, isStray := range map[string]bool{
		"p\r": true, "p ": true, "p/ ": true, "p?region=eu": true, "p # offsite": true, "my store#1": false,
	} {
		address, err := ParseURL(" " + bucket + prefix)
		if (err != nil) != isStray {
			t.Errorf("%q: got the error %v, want one: %v", prefix, err, isStray)
		}
		if err != nil {
			if !strings.Contains(err.Error(), "add a /") || strings.Contains(err.Error(), "a?b") {
				t.Errorf("%q: got the error %q, want the remedy and no secret", prefix, err)
			}
			address, _ = ParseURL(bucket + prefix + "/")
		}
		b, err := openBucket(Options{Address: address})
		if err != nil || b.prefix != prefix+"/" {
			t.Fatalf("%q: got %+v and error %v, want that prefix", prefix, b, err)
		}
		if _, err := ParseURL(b.String()); err != nil {
			t.Errorf("%q: got the error %v for the printed address, want none", prefix, err)
		}
	}
}
