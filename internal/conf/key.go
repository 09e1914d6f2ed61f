package conf

import (
	"slices"
	"strings"
)

// Key is one known configuration key.
type Key struct {
	Name    string
	Kind    Kind
	Default string
	Doc     string   // one line
	Aliases []string // older names of the key
	Secret  bool     // the value is never shown
	Env     string   // an environment variable that also sets it; OZONE-SITE.XML_NAME overrides it

	// IsPassword marks a Secret that is one password or token, and so follows the rules of usertext.Secret.
	IsPassword bool
	// HasWords marks a list whose entries never contain spaces, so that spaces separate them like commas.
	HasWords bool

	// Unstable marks a key that tunes how the servers work inside. Any release may change or remove it.
	Unstable bool

	// Min and Max are the smallest and largest allowed number, size or time. For empty ones see bounds.
	Min, Max string
	// OneOf lists the allowed values. If it is empty, all values of the kind are allowed.
	OneOf []string

	// Suffixes is the number of suffixes, each after a dot, with which the key applies to a single
	// service (1) or to a single om of a service (2). 0: the key has no suffixes.
	Suffixes int
}

// Keys returns all known keys, sorted by name.
func Keys() []Key { return slices.Clone(keys) }

// find returns the key with a name or an older name, with or without suffixes.
func find(name string) (Key, bool) {
	i, ok := slices.BinarySearchFunc(keys, name, func(k Key, n string) int { return strings.Compare(k.Name, n) })
	if ok {
		return keys[i], true
	}
	for _, k := range keys {
		if slices.Contains(k.Aliases, name) {
			return k, true
		}
	}
	return findSuffixed(name)
}

// mustFind is like find, but panics if the key does not exist. It is for names in the source code.
func mustFind(name string) Key {
	k, ok := find(name)
	if !ok {
		panic("conf: key " + name + " is not in the table of keys")
	}
	return k
}

// findSuffixed looks up a name that consists of a known key and as many suffixes as that key takes (Key.Suffixes), such
// as ozone.om.address.SERVICE.NODE. It returns a copy of the known key with the suffixes appended to its name. The copy
// stands for this one setting, so it has no aliases, further suffixes or environment variable.
func findSuffixed(name string) (Key, bool) {
	for _, k := range keys {
		if k.Suffixes == 0 {
			continue
		}
		for _, base := range append([]string{k.Name}, k.Aliases...) {
			rest, ok := strings.CutPrefix(name, base+".")
			if !ok {
				continue
			}
			suffixes := strings.Split(rest, ".")
			if len(suffixes) != k.Suffixes || slices.Contains(suffixes, "") {
				continue
			}
			k.Name += "." + rest
			k.Aliases = nil
			k.Suffixes = 0
			k.Env = ""
			return k, true
		}
	}
	return Key{}, false
}

// known returns all keys of the table, sorted by name. Keys with suffixes, such as ozone.om.address.SERVICE.NODE, are
// included if they are set.
func (c *Config) known() []Key {
	all := slices.Clone(keys)
	for name := range c.set {
		if k, ok := findSuffixed(name); ok {
			all = append(all, k)
		}
	}
	slices.SortFunc(all, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
	return all
}
