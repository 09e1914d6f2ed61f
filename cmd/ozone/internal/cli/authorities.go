package cli

import (
	"crypto/x509"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
)

// OutgoingConfig returns the configuration for a command that connects to other stores. By default, the command trusts
// the same certificate authorities as the store that runs on this machine. Without such a store, it trusts those in
// ~/.minio/certs/CAs, as a server of this user would.
func (s *Session) OutgoingConfig() (*conf.Config, error) {
	c, err := s.Config()
	if err != nil {
		return nil, err
	}
	folder := s.runningStore("").Authorities
	if folder == "" && s.Home != "" {
		folder = filepath.Join(s.Home, ".minio", "certs", "CAs")
	}
	return c, c.SetDefaults(map[string]string{authorities.Setting: folder})
}

// Authorities returns the certificate authorities of OutgoingConfig.
func (s *Session) Authorities() (*x509.CertPool, error) {
	c, err := s.OutgoingConfig()
	if err != nil {
		return nil, err
	}
	return authorities.FromConf(c)
}
