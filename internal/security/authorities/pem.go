package authorities

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// AddFile adds the certificates in a PEM file to trusted. The file must have at least one.
func AddFile(trusted *x509.CertPool, file string) error {
	text, err := readPEM(file)
	if err == nil && !trusted.AppendCertsFromPEM(text) {
		return fmt.Errorf("%s has no certificate in PEM format", file)
	}
	return err
}

// LoadKeyPair reads a certificate with its chain, and its private key, from PEM files.
func LoadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	chain, err := readPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	isEncrypted := bytes.Contains(key, []byte("BEGIN ENCRYPTED")) || bytes.Contains(key, []byte("4,ENCRYPTED"))
	switch {
	case err != nil && isEncrypted:
		return pair, fmt.Errorf("%s is encrypted, and passwords such as MINIO_CERT_PASSWD are not supported: "+
			"replace it with the output of \"openssl pkey -in %[1]s\"", keyFile)
	case err != nil:
		return pair, fmt.Errorf("%s and %s: %w", certFile, keyFile, err)
	}
	return pair, nil
}

func readPEM(file string) ([]byte, error) {
	text, err := usertext.ReadCommented(file, usertext.MaxFile)
	// A chain that was joined from files has the mark of each, and package pem would skip the block after one.
	return bytes.ReplaceAll(text, []byte(usertext.Mark), []byte("\n")), err
}
