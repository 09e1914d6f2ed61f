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

// expand replaces each ${name} like Hadoop: innermost first, and repeatedly, since values can contain
// references. References to unknown names stay unchanged, see CheckReferences.
func (c *Config) expand(text string) (string, error) { return c.expandNoting(text, func(string) {}) }

// expandNoting is expand, and calls note with each name that it replaces.
func (c *Config) expandNoting(text string, note func(name string)) (string, error) {
	from := 0 // the text before this offset has only references to unknown names
	expansions := 0
	for {
		at := reference.FindStringSubmatchIndex(text[from:])
		if at == nil {
			return text, nil
		}
		// at has the offsets of the whole "${name}", and then those of the name, all relative to from.
		start := from + at[0]
		end := from + at[1]
		name := text[from+at[2] : from+at[3]]
		value, ok := c.variable(name)
		if !ok {
			from = end
			continue
		}
		note(name)
		expansions++
		if expansions > maxExpansions {
			return "", fmt.Errorf("more than %d substitutions: do the values refer to each other?", maxExpansions)
		}
		text = text[:start] + value + text[end:]
		from = 0 // the value may complete an outer reference, as in ${a.${b}}
		if len(text) > maxExpanded {
			return "", errors.New("the expanded value is too long")
		}
	}
}

// variable returns the value of ${name}, and whether there is one. name is a key, env.NAME or env.NAME:-fallback.
func (c *Config) variable(name string) (string, bool) {
	if env, ok := strings.CutPrefix(name, "env."); ok {
		env, fallback, hasFallback := strings.Cut(env, ":-")
		value, isSet := c.env[env]
		if value == "" && hasFallback {
			return fallback, true
		}
		return strings.TrimRight(value, "\r\n"), isSet // a file with CRLF leaves a CR in each variable
	}
	if k, ok := find(name); ok {
		raw, _ := c.raw(k)
		return raw, true
	}
	s, ok := c.set[name] // operators may define names of their own, only to refer to them
	return s.raw, ok
}
