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
