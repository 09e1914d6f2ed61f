package conf

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/datafolder"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// SiteFile is the name of the configuration file in a configuration directory.
const SiteFile = "ozone-site.xml"

// envPrefix is the prefix of environment variables that set a key.
const envPrefix = "OZONE-SITE.XML_"

// misspeltPrefix matches the names that are meant to have envPrefix.
var misspeltPrefix = regexp.MustCompile(`(?i)^\W*(export\s+)?ozone.(site|default)(.xml)?.(ozone|hdds|mini|net)[._]`)

// Options are the sources of Load. With the zero value, all keys have their defaults.
type Options struct {
	// File is --conf: a configuration file or a directory with ozone-site.xml. It must exist. If File
	// is empty, it is OZONE_CONF_DIR from Environ, which need not contain the file.
	File string
	// Defines holds the "key=value" arguments of -D.
	Defines []string
	// Environ is the environment in the form of os.Environ. nil means an empty one.
	Environ []string
	// IsServer refuses unknown keys that begin with "mini.", which otherwise cause a warning.
	IsServer bool
	// Role says which keys the program uses.
	Role Role
}

// Load reads all sources and checks every value.
func Load(o Options) (*Config, error) {
	c := Default()
	for _, kv := range o.Environ {
		if name, value, ok := strings.Cut(kv, "="); ok {
			c.env[name] = value
		}
	}
	// Each source overrides those before it: file, variables with their own names, OZONE-SITE.XML_key, -D.
	if err := c.loadFile(o); err != nil {
		return nil, err
	}
	for _, k := range keys {
		if value := c.env[k.Env]; k.Env != "" && value != "" {
			c.put(k.Name, value, "environment "+k.Env)
		}
	}
	for name, value := range c.env {
		if key, ok := strings.CutPrefix(name, envPrefix); ok {
			c.put(key, value, "environment "+name)
		} else if misspeltPrefix.MatchString(name) {
			return nil, fmt.Errorf("the environment variable %q must begin with exactly %s", name, envPrefix)
		}
	}
	for _, d := range o.Defines {
		key, value, ok := strings.Cut(d, "=")
		key = strings.TrimSpace(key)
		if !ok || key == "" {
			return nil, fmt.Errorf("-D %s: want key=value", d)
		}
		c.put(key, value, "command line -D "+key)
	}
	if err := c.checkUnknown(o.IsServer); err != nil {
		return nil, err
	}
	if err := c.check(); err != nil {
		return c, err
	}
	var used []string
	for _, k := range c.known() {
		if o.Role.uses(k.Name) {
			used = append(used, k.Name)
		}
	}
	return c, errors.Join(c.CheckReferences(used...), c.checkConflicts())
}

// loadFile reads the configuration file, if there is one.
func (c *Config) loadFile(o Options) error {
	path := o.File
	if path == "" {
		var err error
		if path, err = datafolder.ParseOne(c.env["OZONE_CONF_DIR"]); err != nil { // it would seem to have no file
			return fmt.Errorf("OZONE_CONF_DIR: %w", err)
		}
	}
	if path == "" {
		return nil
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, SiteFile)
	}
	text, err := usertext.ReadXML(path, usertext.MaxFile)
	if errors.Is(err, fs.ErrNotExist) && o.File == "" { // unlike --conf, OZONE_CONF_DIR need not lead to a file
		c.warnOfMissingFile(path)
		return nil
	}
	if err != nil {
		return err
	}
	props, err := ParseXML(text)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	isFinal := map[string]bool{}
	for _, p := range props {
		name := canonical(p.Name)
		if isFinal[name] && c.set[name].raw != usertext.Trim(p.Value) {
			return fmt.Errorf("%s: %s is final, but is set again with another value: remove one of the two", path, name)
		}
		isFinal[name] = isFinal[name] || p.IsFinal
		c.put(name, p.Value, path)
	}
	return nil
}

// warnOfMissingFile warns if OZONE_CONF_DIR, which has led to path, looks like a mistake.
func (c *Config) warnOfMissingFile(path string) {
	const ofImage = "/etc/ozone" // the image names this folder, but has it only if it is mounted
	if filepath.Base(path) != SiteFile && path != ofImage {
		c.warnings = append(c.warnings, "OZONE_CONF_DIR: "+path+" does not exist, so no settings were read from it")
	} else if _, err := os.Stat(path + ".txt"); err == nil { // as Notepad names it
		c.warnings = append(c.warnings, path+".txt is ignored: rename it to "+SiteFile)
	}
}

// Home returns the home directory in the environment that was loaded, or "".
func (c *Config) Home() string { return c.env["HOME"] }

// Environ returns the values that are set, as environment variables for another process.
func (c *Config) Environ() []string {
	list := make([]string, 0, len(c.set))
	for name, s := range c.set {
		list = append(list, envPrefix+name+"="+s.raw)
	}
	return list
}

// put stores a value under the canonical name of its key, without checking it.
func (c *Config) put(name, value, source string) {
	c.set[canonical(name)] = setting{raw: usertext.Trim(value), source: source}
}

// canonical returns the present name of a key that may have older ones.
func canonical(name string) string {
	if k, ok := find(name); ok {
		return k.Name
	}
	return name
}
