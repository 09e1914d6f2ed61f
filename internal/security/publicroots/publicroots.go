// Package publicroots has the certificates of the public authorities, for systems without them, such as the image.
package publicroots

import (
	"crypto/x509"
	"os"
	"slices"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// Trust makes sure that the TLS clients of this process trust the public certificate authorities, even on a system that
// has no CA certificates installed. Every program calls Trust once, before anything else.
func Trust() {
	if systemHasPublicRoots() {
		// Go will use the system's certificates, and turn to the embedded ones only if it finds none after all.
		x509.SetFallbackRoots(withEmbeddedRoots(x509.NewCertPool()))
		return
	}
	forceEmbeddedRoots()
}

// systemHasPublicRoots reports whether one of the usual files with the certificates of the public authorities exists.
func systemHasPublicRoots() bool {
	files := []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem",
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem"}
	return slices.ContainsFunc(files, func(file string) bool {
		_, err := os.Stat(file)
		return err == nil
	})
}

// forceEmbeddedRoots makes the process trust the root certificates that are embedded in the program, in addition to any
// that the operator has given to the system, for example with SSL_CERT_FILE.
func forceEmbeddedRoots() {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}

	// Go normally ignores fallback roots if the system has even a single certificate. This GODEBUG option makes Go use
	// them regardless. The option only has to be set during the call of SetFallbackRoots.
	oldOptions := os.Getenv("GODEBUG")
	_ = os.Setenv("GODEBUG", oldOptions+",x509usefallbackroots=1") // fails only for an invalid name
	defer func() { _ = os.Setenv("GODEBUG", oldOptions) }()
	x509.SetFallbackRoots(withEmbeddedRoots(roots))
}

// withEmbeddedRoots adds the program's own copy of the public root certificates to pool, and returns pool.
func withEmbeddedRoots(pool *x509.CertPool) *x509.CertPool {
	for root := range bundle.Roots() {
		if certificate, err := x509.ParseCertificate(root.Certificate); err == nil {
			pool.AddCertWithConstraint(certificate, root.Constraint)
		}
	}
	return pool
}
