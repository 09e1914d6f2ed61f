package conf

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

const (
	maxExpansions = 20      // Hadoop's limit; it ends loops of references
	maxExpanded   = 1 << 16 // bytes of a value; each expansion can double it
)

// reference matches a ${name} that contains no other reference.
var reference = regexp.MustCompile(`\$\{([^{}$\s]+)\}`)

// references returns the names that a raw value refers to.
func references(raw string) []string {
	var names []string
	for _, m := range reference.FindAllStringSubmatch(raw, -1) {
		names = append(names, m[1])
	}
	return names
}

// expand replaces each ${name} like Hadoop: innermost first, and repeatedly, since values can contain
// references. References to unknown names stay unchanged.
func (c *Config) expand(text string) (string, error) {
	from := 0
	for n := 0; ; {
		at := reference.FindStringSubmatchIndex(text[from:])
		if at == nil {
			return text, nil
		}
		start := from + at[0]
		end := from + at[1]
		value, ok := c.variable(text[from+at[2] : from+at[3]])
		if !ok {
			from = end
			continue
		}
		if n++; n > maxExpansions {
			return "", fmt.Errorf("more than %d substitutions: do the values refer to each other?", maxExpansions)
		}
		text = text[:start] + value + text[end:]
		from = 0
		if len(text) > maxExpanded {
			return "", errors.New("the expanded value is too long")
		}
	}
}

// variable returns the value of ${name}.
func (c *Config) variable(name string) (string, bool) {
	if env, ok := strings.CutPrefix(name, "env."); ok {
		env, fallback, has := strings.Cut(env, ":-")
		if value := c.env[env]; value != "" || !has {
			_, set := c.env[env]
			return value, set
		}
		return fallback, true
	}
	if k, ok := find(name); ok {
		raw, _ := c.raw(k)
		return raw, true
	}
	s, ok := c.set[name]
	return s.raw, ok
}
