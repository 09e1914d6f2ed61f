package conf

import (
	"fmt"
	"strings"
)

// WithoutEffect returns a warning for each key that is set in vain: because the key depends on a feature that is off,
// or because unused, which may be nil, returns a reason why this kind of server does not use the key.
func (c *Config) WithoutEffect(unused func(key string) (why string)) (warnings []string) {
	for _, k := range c.known() {
		why := c.missingFeature(k)
		if why == "" && unused != nil {
			why = unused(k.Name)
		}
		if why != "" && c.IsSet(k.Name) {
			warnings = append(warnings, fmt.Sprintf("%s: %s has no effect, because %s", c.Source(k.Name), k.Name, why))
		}
	}
	return warnings
}

// missingFeature says which feature that k depends on is off, or returns "".
func (c *Config) missingFeature(k Key) string {
	switch {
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
