package encryption

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// ReadKeys returns the keys of server-side encryption that the settings name, as the text of a key file, or nil if
// there are none. It calls read for a key file.
func ReadKeys(c *conf.Config, read func(path string) ([]byte, error)) ([]byte, error) {
	keys, err := configuredKeys(c, read)
	if keys != nil && c.Bool("mini.s3g.kms.static") { // the default encryption of buckets may depend on it
		keys = append(keys, "\n"+keyfile.ServesKMS+"\n"...)
	}
	return keys, err
}

func configuredKeys(c *conf.Config, read func(path string) ([]byte, error)) ([]byte, error) {
	if keys := c.String("ozone.s3g.sse.keys"); keys != "" {
		return []byte(strings.NewReplacer(",", "\n", " ", "\n").Replace(keys) + "\n"), nil
	}
	if file := c.String("ozone.s3g.sse.key.file"); file != "" {
		content, err := read(file)
		if err != nil {
			return nil, err
		}
		return usertext.Decode(content), nil
	}
	return nil, nil
}
