package features

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
)

// needs is what a row needs beyond stores with default settings.
type needs int

const (
	https      needs = 1 << iota
	sseKeys          // for SSE-S3 and SSE-KMS
	users            // secure mode, which only separate servers lack by default
	events           // a webhook
	shortDays        // for lifecycle rules; only in our store
	emptyStore       // a new store for each trial, because the work depends on all that the store has
	goofys
)

const sseKey = "key1:MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="

// provide configures a store that has not started. "ozone server" takes the variables of MinIO, and separate servers
// take settings.
func (s *store) provide(n needs) error {
	isSeparate := s.Server == nil
	if n&sseKeys != 0 && isSeparate {
		s.set("ozone.s3g.sse.keys="+sseKey, "mini.s3g.kms.static=true")
	} else if n&sseKeys != 0 {
		s.setEnv("MINIO_KMS_SECRET_KEY=" + sseKey)
	}
	if n&events != 0 {
		s.webhook = newWebhook()
		if isSeparate {
			s.set("mini.om.notification.targets=HOOK=webhook:" + s.webhook.URL)
		} else {
			s.setEnv("MINIO_NOTIFY_WEBHOOK_ENABLE_HOOK=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_HOOK="+s.webhook.URL)
		}
	}
	if n&shortDays != 0 {
		s.set("ozone.lifecycle.debug.day=" + shortDay.String())
	}
	if n&users != 0 && isSeparate {
		adminKey := filepath.Join(s.Dir, "admin.key")
		if _, _, err := keyfile.LoadOrCreate(adminKey); err != nil {
			return err
		}
		s.set("ozone.security.enabled=true", "ozone.admin.key.file="+adminKey,
			"mini.s3g.root.access.key="+harness.RootUser, "mini.s3g.root.secret.key="+harness.RootPassword)
	}
	if n&https != 0 {
		return s.useHTTPS()
	}
	return nil
}

func (s *store) set(settings ...string) {
	for _, p := range s.All() {
		for _, setting := range settings {
			p.Args = append(p.Args, "-D", setting)
		}
	}
}

func (s *store) setEnv(variables ...string) {
	for _, p := range s.All() {
		p.Env = append(p.Env, variables...)
	}
}

// useHTTPS makes the store serve TLS at its address, with the certificate that httptest has for 127.0.0.1.
func (s *store) useHTTPS() error {
	lender := httptest.NewTLSServer(nil)
	defer lender.Close()
	key, err := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	if err != nil {
		return err
	}
	dir, address := filepath.Join(s.Dir, ".minio", "certs"), strings.TrimPrefix(s.Endpoint, "http://")
	certFile, keyFile := filepath.Join(dir, "public.crt"), filepath.Join(dir, "private.key")
	if s.Server == nil {
		s.set("mini.s3g.tls.cert.file="+certFile, "mini.s3g.tls.key.file="+keyFile,
			"ozone.s3g.https-address="+address, "ozone.s3g.http-address=127.0.0.1:0")
	} else {
		s.Server.Args = append(s.Server.Args, "--certs-dir", dir)
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(lender.Certificate())
	s.Endpoint = "https://" + address
	s.s3 = newClient(s.Endpoint)
	s.s3.HTTP.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: trusted}
	write := func(file, kind string, der []byte) error {
		return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
	}
	return cmp.Or(os.MkdirAll(dir, 0o700), write(certFile, "CERTIFICATE", lender.Certificate().Raw),
		write(keyFile, "PRIVATE KEY", key))
}

// webhook counts the events that it receives.
type webhook struct {
	*httptest.Server
	events atomic.Int64
}

func newWebhook() *webhook {
	w := &webhook{}
	w.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil { // or else the store sends it again
			w.events.Add(int64(bytes.Count(body, []byte(`"eventName"`))))
		}
	}))
	return w
}
