package conf

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// checkUnknown adds a warning for each name that is neither a key nor referenced by a value. For a server, such a name
// is an error if it begins with "mini.": it is misspelt or was removed, and the protection that it asks for would be
// missing. Other names may be those of a configuration file that was written for Apache Ozone.
func (c *Config) checkUnknown(isServer bool) error {
	referenced := map[string]bool{}
	for _, s := range c.set {
		_, _ = c.expandNoting(s.raw, func(name string) { referenced[name] = true }) // check reports the errors
	}
	for _, name := range slices.Sorted(maps.Keys(c.set)) {
		if _, isKey := find(name); isKey || referenced[name] {
			continue
		}
		source := c.set[name].source
		switch {
		case isServer && strings.HasPrefix(name, "mini.s3g.source."): // without it, objects may seem not to exist
			return fmt.Errorf("%s: the setting %s was removed: gateways no longer read from the source of an import. "+
				"Finish \"ozone s3 import\" before clients switch, and remove the setting", source, name)
		case isServer && strings.HasPrefix(name, "mini."):
			return fmt.Errorf("%s: unknown key %s%s: correct or remove it", source, name, didYouMean(name))
		}
		c.warnings = append(c.warnings, fmt.Sprintf("%s: unknown key %s is ignored%s", source, name, didYouMean(name)))
	}
	return nil
}
