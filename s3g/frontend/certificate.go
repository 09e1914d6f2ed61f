package frontend

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
)

// certificate is the TLS certificate of the server. Handshakes check its files for changes, at
// most once a second, and load them again, so that a new certificate needs no restart. If the
// new files cannot be loaded, the previous certificate stays in use.
type certificate struct {
	certFile, keyFile string
	log               zerolog.Logger
	now               func() time.Time

	mu      sync.Mutex
	checked time.Time // when the files were last checked
	loaded  [2]stamp  // of the files of current
	current *tls.Certificate
	warned  string // the last warning about its expiry
}

// stamp identifies the version of a file.
type stamp struct {
	modified time.Time
	size     int64
}

// checkInterval is the shortest time between two checks of the files.
const checkInterval = time.Second

// newCertificate loads the files.
func newCertificate(certFile, keyFile string, log zerolog.Logger) (*certificate, error) {
	c := &certificate{certFile: certFile, keyFile: keyFile, log: log, now: time.Now}
	c.loaded = c.stamps() // before the files are read, so that a change in between is noticed later
	pair, err := authorities.LoadKeyPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("s3g: certificate: %w", err)
	}
	c.current = &pair
	c.checked = c.now()
	return c, nil
}

// certificates are those of a server with several host names. The first one is for clients that name
// no host, or one that no certificate is valid for.
type certificates []*certificate

// newCertificates loads the files, whose names are separated by commas. Config.Validate has checked that there is a key
// file for each certificate file.
func newCertificates(certFiles, keyFiles string, log zerolog.Logger) (certificates, error) {
	keys := strings.Split(keyFiles, ",")
	var all certificates
	for i, file := range strings.Split(certFiles, ",") {
		c, err := newCertificate(file, keys[i], log)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

// config returns the configuration of the listener: TLS 1.2 and later. Clients that offer both
// versions of HTTP get HTTP/1.1, because over HTTP/2 all uploads of a client share one connection,
// whose flow control makes them slow over long distances.
func (all certificates) config() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1", "h2"},
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) { return all.choose(hello), nil },
	}
}

// choose returns the first certificate that suits the client, or else the first of all.
func (all certificates) choose(hello *tls.ClientHelloInfo) *tls.Certificate {
	for _, c := range all {
		if current := c.get(); hello.SupportsCertificate(current) == nil {
			return current
		}
	}
	return all[0].get()
}

// get returns the certificate. If a check is due and its files have changed, get loads them again first.
func (c *certificate) get() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	if now.Sub(c.checked) < checkInterval {
		return c.current
	}
	c.checked = now
	stamps := c.stamps()
	if stamps == c.loaded {
		return c.current
	}
	pair, err := authorities.LoadKeyPair(c.certFile, c.keyFile)
	if err != nil { // perhaps only one of the two has been replaced yet: the next check tries again
		c.log.Error().Err(err).Str("file", c.certFile).
			Msg("could not load the new TLS certificate, keeping the previous one")
		return c.current
	}
	c.current = &pair
	c.loaded = stamps
	c.log.Info().Str("file", c.certFile).Msg("loaded the new TLS certificate")
	return c.current
}

// ExpiryWarning is how long before its expiry a certificate is reported.
const ExpiryWarning = 14 * 24 * time.Hour

// expires returns when the certificate, or one of its issuers in the file, expires.
func (c *certificate) expires() time.Time {
	cert := c.get()
	end := cert.Leaf.NotAfter
	for _, der := range cert.Certificate[1:] {
		if issuer, err := x509.ParseCertificate(der); err == nil && issuer.NotAfter.Before(end) {
			end = issuer.NotAfter
		}
	}
	return end
}

// checkExpiry logs once that a certificate is about to expire, and once that it has expired.
func (c *certificate) checkExpiry() {
	end := c.expires()
	warning := ""
	switch left := end.Sub(c.now()); {
	case left <= 0:
		warning = "the TLS certificate has expired and clients reject it: replace the file"
	case left < ExpiryWarning:
		warning = "the TLS certificate is about to expire: replace the file"
	}
	c.mu.Lock()
	alreadyLogged := c.warned == warning
	c.warned = warning
	c.mu.Unlock()
	if !alreadyLogged && warning != "" {
		c.log.Error().Time("expires", end).Str("file", c.certFile).Msg(warning)
	}
}

// stamps returns the stamps of the certificate file and the key file. That of a missing file is zero.
func (c *certificate) stamps() (out [2]stamp) {
	for i, name := range [...]string{c.certFile, c.keyFile} {
		if info, err := os.Stat(name); err == nil {
			out[i] = stamp{info.ModTime(), info.Size()}
		}
	}
	return out
}
