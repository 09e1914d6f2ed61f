package conf

import (
	"encoding/xml"
	"io"
	"regexp"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// redacted is shown instead of a secret.
const redacted = "******"

// secretName matches the names of secrets. Their values are not shown, even if the key is unknown.
var secretName = regexp.MustCompile(`(?i)(secret|password|passwd|token|credential|private.?key)$`)

// urlSecret matches the parts of a URL that may contain a secret: user and password, and the query.
var urlSecret = regexp.MustCompile(`://\S*@|\?\S+`)

// Setting is a key with its effective value, for display.
type Setting struct {
	Key
	Value  string // effective, expanded; a secret is redacted
	Source string
}

// Dump returns every key of the table and the keys with suffixes that are set, sorted by name.
// Secrets are redacted.
func (c *Config) Dump() []Setting {
	list := make([]Setting, 0, len(keys))
	for _, k := range c.known() {
		raw, source := c.raw(k)
		value, err := c.expand(raw)
		if err != nil {
			value = raw
		}
		list = append(list, Setting{Key: k, Value: show(k, usertext.Unquote(value)), Source: source})
	}
	return list
}

// show returns value without secrets.
func show(k Key, value string) string {
	isSecret := k.Secret || secretName.MatchString(k.Name)
	if isSecret && value != "" {
		return redacted
	}
	if !strings.Contains(value, "://") {
		return value
	}
	// For example, https://user:password@host/?token=abc becomes https://******@host/?******.
	return urlSecret.ReplaceAllStringFunc(value, func(part string) string {
		if part[0] == '?' {
			return "?" + redacted
		}
		return "://" + redacted + "@"
	})
}

// WriteXML writes the result of Dump as a configuration file with the source of each value, like
// Hadoop's page /conf.
func (c *Config) WriteXML(w io.Writer) error {
	type property struct {
		Name   string `xml:"name"`
		Value  string `xml:"value"`
		Source string `xml:"source"`
	}
	doc := struct {
		XMLName    xml.Name   `xml:"configuration"`
		Properties []property `xml:"property"`
	}{}
	for _, s := range c.Dump() {
		doc.Properties = append(doc.Properties, property{s.Name, s.Value, s.Source})
	}
	if _, err := io.WriteString(w, xml.Header); err != nil {
		return err
	}
	enc := xml.NewEncoder(w)
	enc.Indent("", "  ")
	return enc.Encode(doc)
}
