// Package authorities lets TLS clients trust private certificate authorities.
package authorities

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
	"github.com/mini-ozone/mini-ozone/internal/system/strayfile"
)

// Setting names the folder with the certificates of private authorities.
const Setting = "mini.tls.authorities.dir"

// FromConf returns the authorities that all outgoing connections trust. See Load.
func FromConf(c *conf.Config) (*x509.CertPool, error) { return Load(c.String(Setting)) }

// Load returns the certificates of the system's authorities and those in the files of a folder, nil if
// the folder is empty or "". A file without a certificate is an error, unless it is a stray one such as .gitkeep.
func Load(folder string) (*x509.CertPool, error) {
	if folder == "" {
		return nil, nil
	}
	names, err := presence.Names(folder)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	trusted, err := x509.SystemCertPool()
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		file := filepath.Join(folder, name)
		info, err := os.Stat(file)
		if errors.Is(err, fs.ErrNotExist) { // a link to an authority that was removed
			continue
		}
		if err != nil {
			return nil, err
		}
		if info.IsDir() {
			continue
		}
		if err := AddFile(trusted, file); err != nil && !strayfile.Is(name) {
			return nil, err
		}
	}
	return trusted, nil
}

// Transport returns a transport with Go's default settings that trusts the given authorities; nil means the system's.
func Transport(trusted *x509.CertPool) *http.Transport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = TLS(trusted)
	return transport
}

// TLS returns the settings of a client that trusts the given authorities; nil means the system's.
func TLS(trusted *x509.CertPool) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: trusted}
}

// WithAdvice adds advice to an error about an unknown authority. It returns other errors unchanged.
func WithAdvice(err error) error {
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); !unknown {
		return err
	}
	return fmt.Errorf("%w; to trust the certificate, copy it to the server's folder certs/CAs (%s), "+
		"which a server reads when it starts", err, Setting)
}
