// Package conf reads the configuration of all programs. Key names, file format, units and
// defaults are those of Ozone.
//
// Later sources override earlier ones:
//
//  1. the defaults in the table of settings (settings.go);
//  2. the defaults of a way to start, such as port 9000 of "ozone server" (SetDefaults);
//  3. MinIO's variables, for "ozone server";
//  4. ozone-site.xml, a Hadoop configuration file, from --conf or OZONE_CONF_DIR;
//  5. environment variables OZONE-SITE.XML_key=value, as in Ozone's docker-config files,
//     and a few with other names, such as OZONE_ADMIN_KEY_FILE;
//  6. -D key=value;
//  7. flags such as --address.
//
// A value may refer to others: ${other.key}, ${env.NAME}, ${env.NAME:-fallback}.
// Load checks every value and returns an error that names the key, the value and the source.
// So the typed getters cannot fail.
package conf

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"
)

// SourceDefault is the source of a key that is not set.
const SourceDefault = "default"

// Config holds the effective values. It may be read concurrently, but not while Set is called.
type Config struct {
	set      map[string]setting // by canonical name; includes unknown names
	env      map[string]string  // for ${env.NAME}
	warnings []string
}

// setting is a value as it was configured.
type setting struct {
	raw    string
	source string
}

// Default returns a configuration in which no key is set.
func Default() *Config {
	return &Config{set: map[string]setting{}, env: map[string]string{}}
}

// Clone returns an independent copy.
func (c *Config) Clone() *Config {
	return &Config{set: maps.Clone(c.set), env: maps.Clone(c.env), warnings: slices.Clone(c.warnings)}
}

// Set sets the value of a key. source describes where the value comes from, for messages. If Set
// returns an error, the configuration is unchanged. The error names the key, the value and the source.
func (c *Config) Set(key, value, source string) error {
	k, ok := find(key)
	if !ok {
		return fmt.Errorf("%s: unknown key %s%s", source, key, didYouMean(key))
	}
	old, had := c.set[k.Name]
	c.set[k.Name] = setting{raw: value, source: source}
	// All values are checked, because others may refer to this key as ${key}.
	if err := c.check(); err != nil {
		delete(c.set, k.Name)
		if had {
			c.set[k.Name] = old
		}
		return err
	}
	return nil
}

// SetDefaults replaces defaults of the table. Keys that are set, or that got a default from an earlier call, keep their
// values. The errors are those of Set.
func (c *Config) SetDefaults(defaults map[string]string) error {
	for key, value := range defaults {
		if _, has := c.set[key]; has {
			continue
		}
		if err := c.Set(key, value, SourceDefault); err != nil {
			return err
		}
	}
	return nil
}

// check parses every value that is set, so that getters cannot fail.
func (c *Config) check() error {
	var errs []error
	for _, k := range c.known() {
		if _, err := c.parse(k); err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// parse returns the value of k in the Go type of its kind.
func (c *Config) parse(k Key) (any, error) {
	raw, source := c.raw(k)
	invalid := func(err error) error { return fmt.Errorf("%s: %s = %q: %w", source, k.Name, show(k, raw), err) }
	text, err := c.expand(raw)
	if err != nil {
		return nil, invalid(err)
	}
	value, err := k.parse(text)
	if err != nil {
		return nil, invalid(err)
	}
	return value, nil
}

// raw returns the configured value of k or else its default, and the source.
func (c *Config) raw(k Key) (value, source string) {
	if s, ok := c.set[k.Name]; ok {
		return s.raw, s.source
	}
	return k.Default, SourceDefault
}

// get is the common part of the getters. It panics if the key is not in the table or has
// another kind.
func (c *Config) get(name string, kinds ...Kind) any {
	k := mustFind(name)
	if !slices.Contains(kinds, k.Kind) {
		panic(fmt.Sprintf("conf: key %s is a %s", name, k.Kind))
	}
	v, err := c.parse(k)
	if err != nil {
		panic("conf: " + err.Error()) // cannot happen: check has parsed every value
	}
	return v
}

// String returns a text or an address. If the address has no port, String adds the port of the
// key's default. An empty address stays empty and means that there is no listener.
func (c *Config) String(key string) string { return c.get(key, KindString, KindAddress).(string) }

// Dial returns an address to connect to. If the configured one means all interfaces, such as 0.0.0.0,
// it is replaced by 127.0.0.1.
func (c *Config) Dial(key string) string {
	addr := c.get(key, KindAddress).(string)
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr // empty: no listener
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return addr
}

// Strings returns the entries of a comma-separated list, without surrounding blanks and empty entries.
func (c *Config) Strings(key string) []string { return c.get(key, KindList).([]string) }

// Bool returns a boolean.
func (c *Config) Bool(key string) bool { return c.get(key, KindBool).(bool) }

// Int returns a whole number.
func (c *Config) Int(key string) int { return c.get(key, KindInt).(int) }

// Size returns a number of bytes; units are powers of 1024, as in Ozone.
func (c *Config) Size(key string) int64 { return c.get(key, KindSize).(int64) }

// Duration returns a duration.
func (c *Config) Duration(key string) time.Duration { return c.get(key, KindDuration).(time.Duration) }

// Source describes where the value of key comes from: SourceDefault, the path of a file, an
// environment variable or the command line.
func (c *Config) Source(key string) string {
	_, source := c.raw(mustFind(key))
	return source
}

// IsSet reports whether key has a configured value.
func (c *Config) IsSet(key string) bool { return c.Source(key) != SourceDefault }

// Warnings returns messages about unknown keys.
func (c *Config) Warnings() []string { return slices.Clone(c.warnings) }
