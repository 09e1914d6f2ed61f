package publicroots

import (
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"sync"
	"testing"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

var trustOnce sync.Once // Go accepts one fallback for each process

func TestPrivateAuthorityAddsToThePublicOnes(t *testing.T) {
	server, dir := httptest.NewTLSServer(nil), t.TempDir()
	defer server.Close()
	private := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(dir+"/private.crt", private, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", dir+"/private.crt")
	t.Setenv("SSL_CERT_DIR", dir)
	trustOnce.Do(forceEmbeddedRoots)
	if _, err := server.Certificate().Verify(x509.VerifyOptions{}); err != nil {
		t.Errorf("the private authority: %v", err)
	}
	for root := range bundle.Roots() {
		public, err := x509.ParseCertificate(root.Certificate)
		if err == nil && root.Constraint == nil {
			_, err = public.Verify(x509.VerifyOptions{CurrentTime: public.NotBefore})
		}
		if err != nil {
			t.Fatalf("a public authority: %v", err)
		}
	}
}
