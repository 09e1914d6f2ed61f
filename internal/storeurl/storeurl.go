// Package storeurl reads the address of an S3 store with its keys, https://KEY:SECRET@HOST/PATH, for mc, replication
// and backups.
//
// Nothing in an address is escaped, as in the variables MC_HOST_* of MinIO's client. So a script can insert any secret
// as it is. Package url is no help here: it rejects the slashes in many secrets, and decodes percent signs.
package storeurl

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// minToken tells a session token from the end of a secret that contains a colon. The tokens of AWS, MinIO and our own
// have well over 100 characters.
const minToken = 80

// URL is the address of a store. The keys are empty if it has none.
type URL struct {
	Scheme                          string // http or https
	Host                            string // with the port, if any
	Path                            string // without slashes at its ends
	AccessKey, Secret, SessionToken string
}

// Endpoint returns the address without the keys and the path.
func (u URL) Endpoint() string { return u.Scheme + "://" + u.Host }

// Parse reads SCHEME://[KEY:SECRET[:TOKEN]@]HOST[/PATH]. The keys end at the last @. Errors contain nothing of the
// text, because any part of a malformed address may be the secret.
func Parse(text string) (URL, error) {
	scheme, location, _ := strings.Cut(text, "://")
	u := URL{Scheme: strings.ToLower(scheme)}
	if u.Scheme != "http" && u.Scheme != "https" {
		return URL{}, errors.New("it does not begin with http:// or https://")
	}
	if keys, rest, hasKeys := strings.CutLast(location, "@"); hasKeys {
		if err := u.setKeys(keys); err != nil {
			return URL{}, err
		}
		location = rest
	}
	host, path, _ := strings.Cut(location, "/")
	if parsed, err := url.Parse("http://" + host); err != nil || parsed.Host != host || parsed.Hostname() == "" {
		return URL{}, errors.New("its host or port is missing or invalid")
	}
	u.Host = host
	u.Path = strings.Trim(path, "/")
	return u, nil
}

func (u *URL) setKeys(keys string) (err error) {
	u.AccessKey, u.Secret, _ = strings.Cut(keys, ":")
	if secret, token, ok := strings.CutLast(u.Secret, ":"); ok && len(token) >= minToken {
		u.Secret = secret
		u.SessionToken = token
	}
	for _, key := range []*string{&u.AccessKey, &u.Secret, &u.SessionToken} {
		if *key, err = usertext.Secret(*key); err != nil {
			return fmt.Errorf("its keys are invalid: %w", err)
		}
	}
	if u.AccessKey == "" || u.Secret == "" { // as after an unset variable; requests would be anonymous
		return errors.New("the access key or the secret before its @ is missing")
	}
	return nil
}
