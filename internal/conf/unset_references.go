package conf

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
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

// leftover matches a reference that expand has not replaced.
var leftover = regexp.MustCompile(`\$\{[^{}]*\}`)

// CheckReferences returns an error if one of the keys refers to a variable or a name that has no value. Otherwise the
// text of the reference, which anybody can guess, would be the secret. Load checks the keys that its Role uses.
func (c *Config) CheckReferences(names ...string) error {
	var errs []error
	for _, name := range names {
		k, _ := find(name) // an unknown key has no value
		raw, source := c.raw(k)
		text, _ := c.expand(raw) // check reports the errors
		for _, ref := range leftover.FindAllString(text, -1) {
			variable, isVariable := strings.CutPrefix(strings.Trim(ref, "${}"), "env.")
			switch {
			case isVariable && !strings.ContainsAny(variable, " \t$"):
				errs = append(errs, fmt.Errorf("%s: %s needs the environment variable %s, which is not set",
					source, k.Name, variable))
			case isVariable || !k.Secret || ref == text: // a random password may have such characters
				errs = append(errs, fmt.Errorf("%s: %s refers to %s, which has no value: write the value itself, "+
					"or ${env.NAME} for an environment variable", source, k.Name, ref))
			}
		}
	}
	return errors.Join(errs...)
}
