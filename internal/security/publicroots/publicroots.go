// Package publicroots has the certificates of the public authorities, for systems without them, such as the image.
package publicroots

import (
	"crypto/x509"
	"os"
	"slices"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// Trust makes all TLS clients of the process trust the public authorities, unless the system has its own list. Every
// program calls Trust once, before anything else.
func Trust() {
	lists := []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem",
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem"}
	trust(slices.ContainsFunc(lists, func(file string) bool {
		_, err := os.Stat(file)
		return err == nil
	}))
}

// trust installs the bundled certificates of the public authorities as Go's fallback roots, which Go uses if the system
// has no certificates.
func trust(systemHasList bool) {
	roots := x509.NewCertPool()
	// Without a list of public authorities, the system's pool has only what the operator has added, as with
	// SSL_CERT_FILE. Both these and the bundled certificates must be trusted.
	if !systemHasList {
		if private, err := x509.SystemCertPool(); err == nil {
			roots = private
		}
		// Go ignores the fallback as soon as that pool has one certificate, unless this option is set during
		// SetFallbackRoots.
		options := os.Getenv("GODEBUG")
		_ = os.Setenv("GODEBUG", options+",x509usefallbackroots=1") // fails only for an invalid name
		defer func() { _ = os.Setenv("GODEBUG", options) }()
	}
	for root := range bundle.Roots() {
		if certificate, err := x509.ParseCertificate(root.Certificate); err == nil {
			roots.AddCertWithConstraint(certificate, root.Constraint)
		}
	}
	x509.SetFallbackRoots(roots)
}
