package conf

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// Role is what a program does. Programs share a configuration file, but not their variables: only the gateway needs the
// one with the administrator's secret. So a reference without a value is an error only where the setting is used.
type Role uint8

// The roles. A command that only calls a store has none.
const (
	RoleOM Role = 1 << iota
	RoleDatanode
	RoleGateway
	RoleStore = RoleOM | RoleDatanode | RoleGateway
)

// uses reports whether a program with this role reads a key.
func (r Role) uses(key string) bool {
	isOneOf := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	}
	switch {
	case isOneOf("hdds.datanode.dir", "ozone.metadata.dirs", "ozone.om.db.dirs"):
		return false // package datafolder refuses the reference, and looks for data under that name
	case isOneOf("ozone.om.address", "ozone.om.nodes", "ozone.om.service.ids", "ozone.admin.", "mini.tls."):
		return true
	case isOneOf("mini.s3g.region"): // events name it
		return r&(RoleGateway|RoleOM) != 0
	case isOneOf("mini.s3g.", "ozone.s3g.", "mini.backup."):
		return r&RoleGateway != 0
	case isOneOf("mini.om.", "ozone.om.", "net.topology."):
		return r&RoleOM != 0
	case isOneOf("mini.datanode.", "hdds.datanode."):
		return r&RoleDatanode != 0
	}
	return r != 0
}

// leftover matches a reference that expand has not replaced, or one without its closing brace.
var leftover = regexp.MustCompile(`\$\{([^{}]*\}|env\.[^{}]*$)`)

// CheckReferences returns an error if one of the keys refers to a variable or a name that has no value. Otherwise the
// text of the reference, which anybody can guess, would be the secret. Load checks the keys that its Role uses.
func (c *Config) CheckReferences(names ...string) error {
	var errs []error
	for _, name := range names {
		k, _ := find(name) // an unknown key has no value
		raw, source := c.raw(k)
		text, _ := c.expand(raw) // check reports the errors
		err := checkExpanded(k, text)
		if err != nil && k.Name == "mini.backup.password" {
			err = fmt.Errorf(`%w. If a backup has this very text as its password, change that with `+
				`"ozone backup password --old-file"`, err)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %s: %w", source, k.Name, err))
		}
	}
	return errors.Join(errs...)
}

// unsetVariable matches a reference that only lacks its variable.
var unsetVariable = regexp.MustCompile(`\$\{env\.([\w.-]+)\}`)

func checkExpanded(k Key, text string) error {
	if match := unsetVariable.FindStringSubmatch(text); match != nil {
		return fmt.Errorf("the environment variable %s is not set", match[1])
	}
	if k.IsPassword {
		_, err := usertext.Secret(text)
		return err
	}
	// A random token may contain such characters.
	ref := leftover.FindString(text)
	if ref != "" && (!k.Secret || ref == text || strings.HasPrefix(ref, "${env.")) {
		return fmt.Errorf("%s has no value: write the value itself, ${env.NAME}, or ${env.NAME:-word}", show(k, ref))
	}
	return nil
}
