package conf

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxFile is the maximum size of a configuration file, in bytes.
const maxFile = 4 << 20

// Property is one entry of a configuration file.
type Property struct {
	Name, Value string
}

// xmlProperty covers both forms that Hadoop accepts: elements and attributes.
type xmlProperty struct {
	Name      *string `xml:"name"`
	Value     *string `xml:"value"`
	NameAttr  string  `xml:"name,attr"`
	ValueAttr string  `xml:"value,attr"`
}

// ParseXML reads a Hadoop configuration file:
//
//	<configuration>
//	  <property><name>key</name><value>text</value></property>
//	</configuration>
//
// It ignores descriptions, tags and <final>: there is only one file, and -D overrides it like
// Hadoop's Configuration.set. Includes are errors, because settings would be lost if they were ignored.
// Errors contain the line number.
func ParseXML(r io.Reader) ([]Property, error) {
	limited := &io.LimitedReader{R: r, N: maxFile + 1}
	d := xml.NewDecoder(limited)
	var props []Property
	inRoot := false  // between <configuration> and its end tag
	sawRoot := false // <configuration> has begun
	for {
		tok, err := d.Token()
		if limited.N <= 0 {
			return nil, fmt.Errorf("more than %d bytes", maxFile)
		}
		if errors.Is(err, io.EOF) {
			if !sawRoot {
				return nil, errors.New("no <configuration> element")
			}
			return props, nil
		}
		if err != nil {
			return nil, err
		}
		switch t := tok.(type) {
		case xml.StartElement:
			if !inRoot {
				if t.Name.Local != "configuration" || sawRoot {
					return nil, errorAtLine(d, "want one <configuration> element, got <%s>", t.Name.Local)
				}
				inRoot = true
				sawRoot = true
				continue
			}
			p, err := parseProperty(d, t)
			if err != nil {
				return nil, err
			}
			props = append(props, p)
		case xml.EndElement: // of the root, because parseProperty consumes a whole property
			inRoot = false
		case xml.CharData:
			if s := strings.TrimSpace(string(t)); s != "" {
				return nil, errorAtLine(d, "text outside of a property: %.40q", s)
			}
		}
	}
}

// parseProperty reads the element that t opens.
func parseProperty(d *xml.Decoder, t xml.StartElement) (Property, error) {
	if t.Name.Local != "property" {
		return Property{}, errorAtLine(d, "want <property>, got <%s>", t.Name.Local)
	}
	var x xmlProperty
	if err := d.DecodeElement(&x, &t); err != nil {
		return Property{}, err
	}
	// Name and value can be attributes, as in <property name="a" value="b"/>, or child elements, which take precedence.
	p := Property{Name: x.NameAttr, Value: x.ValueAttr}
	if x.Name != nil {
		p.Name = *x.Name
	}
	if x.Value != nil {
		p.Value = *x.Value
	}
	if p.Name = strings.TrimSpace(p.Name); p.Name == "" {
		return Property{}, errorAtLine(d, "property without a name")
	}
	return p, nil
}

// errorAtLine returns an error with the current line of the decoder.
func errorAtLine(d *xml.Decoder, format string, args ...any) error {
	line, _ := d.InputPos()
	return fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...))
}
