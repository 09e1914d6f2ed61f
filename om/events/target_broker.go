package events

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// broker is the address of a message broker, with the credentials.
type broker struct {
	host           string // with the port
	user, password string
	path           string      // of the URL, without the first slash
	options        url.Values  // of this kind of broker
	tls            *tls.Config // nil: the connection is not encrypted
}

// brokerPorts maps each scheme to its default port.
var brokerPorts = map[string]string{
	"kafka": "9092", "kafkas": "9092", "amqp": "5672", "amqps": "5671", "mqtt": "1883", "mqtts": "8883",
}

// tlsOptions are the options of encrypted connections: files with the certificates of the
// authorities, with the certificate of the client and with its private key, and verify=false, which
// accepts any certificate of the server.
var tlsOptions = []string{"cacertfile", "certfile", "keyfile", "verify"}

// parseBroker parses an address like amqps://user:password@host:port/path?option=value. options names the allowed query
// parameters, apart from those for TLS. The URL parser's errors are not passed on, because they may quote the password.
func parseBroker(address string, trusted *x509.CertPool, options ...string) (*broker, error) {
	u, err := url.Parse(address)
	if err != nil || !isBrokerURL(u, address) {
		return nil, errors.New("a message broker needs a URL like amqp://host:port/")
	}
	b := &broker{host: u.Host, user: u.User.Username(), path: strings.TrimPrefix(u.Path, "/")}
	b.password, _ = u.User.Password()
	if u.Port() == "" {
		b.host = net.JoinHostPort(u.Hostname(), brokerPorts[u.Scheme])
	}
	encrypted := strings.HasSuffix(u.Scheme, "s") // kafkas, amqps or mqtts
	if b.options, err = parseOptions(u, encrypted, options); err != nil {
		return nil, err
	}
	if encrypted {
		b.tls, err = tlsConfig(b.options, trusted)
	}
	return b, err
}

// parseOptions returns the query of u. It may have the given options, and the tlsOptions if u is encrypted.
func parseOptions(u *url.URL, encrypted bool, allowed []string) (url.Values, error) {
	options, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, errors.New("the options in the URL are invalid")
	}
	for name := range options {
		isTLSOption := encrypted && slices.Contains(tlsOptions, name)
		if !isTLSOption && !slices.Contains(allowed, name) {
			return nil, fmt.Errorf("%s has no option %q", u.Scheme, name)
		}
	}
	return options, nil
}

// boolOption returns the value of an option, or fallback if it has none.
func boolOption(options url.Values, name string, fallback bool) (bool, error) {
	text := options.Get(name)
	if text == "" {
		return fallback, nil
	}
	value, err := usertext.ParseBool(text)
	if err != nil {
		return false, fmt.Errorf("the option %s is %q: %w", name, text, err)
	}
	return value, nil
}

// isBrokerURL reports whether u, which is the parsed address, has a host, a known scheme and no fragment.
func isBrokerURL(u *url.URL, address string) bool {
	if strings.Contains(address, "#") {
		return false
	}
	return u.Hostname() != "" && brokerPorts[u.Scheme] != ""
}

// tlsConfig returns the configuration that the tlsOptions in a URL describe.
func tlsConfig(options url.Values, trusted *x509.CertPool) (*tls.Config, error) {
	verify, err := boolOption(options, "verify", true)
	if err != nil {
		return nil, err
	}
	c := authorities.TLS(trusted)
	c.InsecureSkipVerify = !verify
	if path := options.Get("cacertfile"); path != "" {
		c.RootCAs = x509.NewCertPool()
		if err := authorities.AddFile(c.RootCAs, path); err != nil {
			return nil, err
		}
	}
	if path := options.Get("certfile"); path != "" {
		pair, err := authorities.LoadKeyPair(path, options.Get("keyfile"))
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// dial connects to the broker.
func (b *broker) dial(ctx context.Context) (net.Conn, error) {
	if b.tls == nil {
		return (&net.Dialer{}).DialContext(ctx, "tcp", b.host)
	}
	return (&tls.Dialer{Config: b.tls}).DialContext(ctx, "tcp", b.host)
}

// closeOnCancel calls f, which uses conn, and closes conn if ctx ends before f returns.
func closeOnCancel(ctx context.Context, conn net.Conn, f func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	err := f()
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}
