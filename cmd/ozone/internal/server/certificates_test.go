package server

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

// writeCertificate creates a certificate for a host name and 127.0.0.1 in a folder, with its key.
func writeCertificate(t *testing.T, dir, host string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{host}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	writeFile(t, filepath.Join(dir, certificateFile), certificate)
	writeFile(t, filepath.Join(dir, keyFile), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
}

func writeFile(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// Certificates at MinIO's paths turn on HTTPS, each for its host names.
func TestCertificates(t *testing.T) {
	home := t.TempDir()
	dir := certsDir("", home)
	writeCertificate(t, dir, "s3.example.com")
	writeCertificate(t, filepath.Join(dir, "other"), "other.example.com")

	s := &cli.Session{Err: io.Discard, Home: home}
	c, err := start(t.Context(), s, testConfig(t), options{address: "127.0.0.1:0"}, []string{t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	address, ok := strings.CutPrefix(c.Endpoint(), "https://")
	if !ok {
		t.Fatalf("S3 is at %s", c.Endpoint())
	}
	for asked, want := range map[string]string{"": "s3.example.com", "other.example.com": "other.example.com", "unknown": "s3.example.com"} {
		conn, err := tls.Dial("tcp", address, &tls.Config{ServerName: asked, InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		if got := conn.ConnectionState().PeerCertificates[0].DNSNames[0]; got != want {
			t.Errorf("%q gets the certificate of %s, want %s", asked, got, want)
		}
		_ = conn.Close()
	}
}

// An incomplete certificate stops the start, and a folder without one is reported.
func TestIncompleteCertificates(t *testing.T) {
	dir := t.TempDir()
	writeCertificate(t, dir, "s3.example.com")
	if err := os.Remove(filepath.Join(dir, keyFile)); err != nil {
		t.Fatal(err)
	}
	if _, err := certificates(dir); err == nil {
		t.Error("without a key: got no error, want one")
	} else if !strings.Contains(err.Error(), keyFile) {
		t.Errorf("without a key: got error %q, want it to contain %q", err, keyFile)
	}
	var output strings.Builder
	s := &cli.Session{Err: &output}
	c, err := start(t.Context(), s, testConfig(t), options{address: "127.0.0.1:0", certsDir: t.TempDir()}, []string{t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if !strings.Contains(output.String(), "WARNING: no HTTPS") {
		t.Errorf("output: %s", output.String())
	}
}

// A link to itself is unreadable even for root.
func TestUnreadableCertificatesAreNotAbsent(t *testing.T) {
	for _, name := range []string{".minio", ".minio/certs", ".minio/certs/public.crt", ".minio/certs/example.com"} {
		home := t.TempDir()
		link := filepath.Join(home, name)
		writeFile(t, link+".other", nil)
		if err := os.Symlink(link, link); err != nil {
			t.Fatal(err)
		}
		if _, err := certificates(certsDir("", home)); err == nil {
			t.Errorf("%v: got no error, want one", name)
		} else if !strings.Contains(err.Error(), home) {
			t.Errorf("%v: got error %q, want it to contain %q", name, err, home)
		}
	}
}
