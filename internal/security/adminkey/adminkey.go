// Package adminkey loads the admin key. In secure mode, servers and administrators use it to
// authenticate each other and to encrypt their connections.
package adminkey

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
)

// FileName is the name of the key file that om creates at its first start in secure mode.
const FileName = "admin.key"

// howTo explains how to configure the path of the key.
const howTo = "-D ozone.admin.key.file=FILE or OZONE_ADMIN_KEY_FILE=FILE names a copy of " + FileName +
	", which the metadata server made at its first secure start"

// Load returns the admin key for all programs except om. It returns nil in open mode, and an
// error if there is no key in secure mode.
func Load(c *conf.Config) ([]byte, error) {
	if !c.Bool("ozone.security.enabled") {
		return nil, nil
	}
	path := c.String("ozone.admin.key.file")
	if path == "" {
		return nil, ozerr.New(ozerr.AdminKeyRefused, "secure mode needs the admin key: "+howTo)
	}
	return Read(path)
}

// Read reads the admin key in the file path.
func Read(path string) ([]byte, error) {
	key, err := keyfile.Load(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		return nil, &ozerr.Error{
			Code: ozerr.AdminKeyRefused, Message: fmt.Sprintf("admin key: %v; %s", err, howTo), Err: err,
		}
	case err != nil:
		return nil, &ozerr.Error{Code: ozerr.AdminKeyRefused, Message: fmt.Sprintf("admin key: %v", err), Err: err}
	}
	return key, nil
}

// PagesToken derives from the admin key the token that the servers' web pages require in secure mode. It returns "" if
// key is nil.
//
// The pages are served without encryption, so an eavesdropper may learn the token. That is why the token is a one-way
// hash of the key, and opens nothing but the pages.
func PagesToken(key []byte) string {
	if key == nil {
		return ""
	}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("mini-ozone web pages"))
	return hex.EncodeToString(mac.Sum(nil))
}
