package conf

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// WithoutEffect returns a warning for each key that is set but has no effect, because it depends on a feature that is
// turned off.
//
// With the optional callback whyUnused, a server can name further keys that it ignores. The callback returns the
// reason, or "" if the server uses the key.
func (c *Config) WithoutEffect(whyUnused func(key string) string) (warnings []string) {
	for _, key := range c.known() {
		reason := c.missingFeature(key)
		if reason == "" && whyUnused != nil {
			reason = whyUnused(key.Name)
		}
		if reason != "" && c.IsSet(key.Name) {
			warning := fmt.Sprintf("%s: %s has no effect, because %s", c.Source(key.Name), key.Name, reason)
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// UnknownVariables returns the names of the environment variables with that prefix that set no key.
func (c *Config) UnknownVariables(prefix string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(c.env)) {
		setsKey := slices.ContainsFunc(keys, func(k Key) bool { return k.Env == name })
		if strings.HasPrefix(name, prefix) && !setsKey {
			names = append(names, name)
		}
	}
	return names
}

// missingFeature says which feature that k depends on is off, or returns "".
func (c *Config) missingFeature(k Key) string {
	switch {
	case k.Name == "ozone.admin.key.file" && c.isPublishedOnLoopback():
		return "" // compose/ozones3 names the file in advance, so that secure mode takes one step
	// The description of a key says whether it is only for secure mode.
	case strings.HasPrefix(k.Doc, "Secure mode:") && !c.Bool("ozone.security.enabled"):
		return "ozone.security.enabled is false"
	case k.Name == "mini.s3g.console.address" && !c.Bool("mini.s3g.console.enabled"):
		return "mini.s3g.console.enabled is false"
	case k.Name == "mini.s3g.proxies.headers" && len(c.Strings("mini.s3g.proxies.trusted")) == 0:
		return "mini.s3g.proxies.trusted is not set"
	}
	// Keys with the prefix on the left have an effect only if the key on the right is set.
	neededByPrefix := map[string]string{
		"ozone.s3g.https-address": "mini.s3g.tls.cert.file",
		"mini.s3g.kms.vault.":     "mini.s3g.kms.vault.address",
		"mini.s3g.audit.webhook.": "mini.s3g.audit.webhook.url",
	}
	for prefix, needed := range neededByPrefix {
		depends := strings.HasPrefix(k.Name, prefix) && k.Name != needed
		if depends && c.String(needed) == "" {
			return needed + " is not set"
		}
	}
	return ""
}
