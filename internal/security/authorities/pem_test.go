package authorities

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/certs"
)

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func write(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestPEMAsEditorsSaveIt(t *testing.T) {
	certFile, keyFile := certs.Write(t, t.TempDir(), 1)
	issuer, _ := certs.Write(t, t.TempDir(), 2)
	leaf, key := read(t, certFile), read(t, keyFile)
	chain := leaf + read(t, issuer)
	want, err := tls.X509KeyPair([]byte(chain), []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	wantPool := x509.NewCertPool()
	wantPool.AppendCertsFromPEM([]byte(chain))

	chains, keys := testenv.AsSaved(t, chain), testenv.AsSaved(t, key)
	chains["joined with cat"] = []byte("\uFEFF" + leaf + "\uFEFF" + read(t, issuer))
	keys["joined with cat"] = []byte(key)
	for way, content := range chains {
		write(t, certFile, content)
		write(t, keyFile, keys[way])
		got, err := LoadKeyPair(certFile, keyFile)
		if err != nil || !slices.EqualFunc(got.Certificate, want.Certificate, bytes.Equal) {
			t.Fatalf("%q: got %d certificates and the error %v, want both", way, len(got.Certificate), err)
		}
		pool := x509.NewCertPool()
		if err := AddFile(pool, certFile); err != nil || !pool.Equal(wantPool) {
			t.Fatalf("%q: got the error %v or other authorities, want both", way, err)
		}
	}
}

func TestUnusableKeysAreRefusedByName(t *testing.T) {
	certFile, keyFile := certs.Write(t, t.TempDir(), 1)
	const legacy = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\nAAAA\n" +
		"-----END RSA PRIVATE KEY-----\n"
	for key, want := range map[string]string{
		legacy: "openssl pkey -in " + keyFile,
		"-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n": "is encrypted",
		"":                           keyFile,
		strings.Repeat(" ", 4<<20+1): "limit of 4",
	} {
		write(t, keyFile, []byte(key))
		if _, err := LoadKeyPair(certFile, keyFile); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got the error %v, want %q", key, err, want)
		}
	}
}

func TestOnlyStrayFilesMayLackACertificate(t *testing.T) {
	certFile, _ := certs.Write(t, t.TempDir(), 1)
	dir := t.TempDir()
	write(t, filepath.Join(dir, ".hidden.crt"), []byte(read(t, certFile)))
	for _, name := range []string{".gitkeep", ".DS_Store", "._ca.crt", "Thumbs.db", "desktop.ini"} {
		write(t, filepath.Join(dir, name), []byte{0, 1})
	}
	want, err := x509.SystemCertPool()
	if err != nil {
		t.Fatal(err)
	}
	want.AppendCertsFromPEM([]byte(read(t, certFile)))
	if got, err := Load(dir); err != nil || !got.Equal(want) {
		t.Errorf("got the error %v or other authorities, want the system's and the hidden one", err)
	}
	write(t, filepath.Join(dir, "ca.crt"), []byte(read(t, certFile))[:100])
	if _, err := Load(dir); err == nil || !strings.Contains(err.Error(), "ca.crt has no certificate") {
		t.Errorf("got the error %v, want one about ca.crt", err)
	}
}
