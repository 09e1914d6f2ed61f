package conf

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// Property is one entry of a configuration file.
type Property struct {
	Name, Value string
	IsFinal     bool // no later entry may change the value
}

// xmlProperty covers both forms that Hadoop accepts: elements and attributes.
type xmlProperty struct {
	Name     string     `xml:"name,attr"`
	Value    string     `xml:"value,attr"`
	Final    string     `xml:"final,attr"`
	Text     string     `xml:",chardata"`
	Others   []xml.Attr `xml:",any,attr"`
	Children []struct {
		XMLName xml.Name
		Text    string     `xml:",chardata"`
		Attrs   []xml.Attr `xml:",any,attr"`
		Nested  []struct{} `xml:",any"`
	} `xml:",any"`
}

// ParseXML reads a Hadoop configuration file:
//
//	<configuration>
//	  <property><name>key</name><value>text</value></property>
//	</configuration>
//
// It ignores descriptions and tags. Includes and unknown elements are errors, because settings would be lost if they
// were ignored. Errors contain the line number.
func ParseXML(text []byte) ([]Property, error) {
	d := xml.NewDecoder(bytes.NewReader(text))
	var props []Property
	inRoot := false  // between <configuration> and its end tag
	sawRoot := false // <configuration> has begun
	for {
		tok, err := d.Token()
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
	unread := map[string]*string{"name": &x.Name, "value": &x.Value, "final": &x.Final}
	for _, child := range x.Children {
		switch element := child.XMLName.Local; {
		case slices.Contains([]string{"description", "tag", "source"}, element):
		case unread[element] == nil || len(child.Nested) > 0 || slices.ContainsFunc(child.Attrs, isMisplaced):
			return Property{}, errorAtLine(d, "unexpected <%s>: a property has one <name> and one <value>, "+
				"with only text in them", element)
		default:
			*unread[element] = child.Text
			delete(unread, element)
		}
	}
	name := usertext.Trim(x.Name)
	isFinal, err := usertext.ParseBool(cmp.Or(usertext.Trim(x.Final), "false"))
	switch {
	case name == "":
		return Property{}, errorAtLine(d, "property without a name")
	case unread["value"] != nil && usertext.Trim(x.Text) != "":
		return Property{}, errorAtLine(d, "%s has text outside of <value>", name)
	case slices.ContainsFunc(x.Others, isMisplaced):
		return Property{}, errorAtLine(d, "%s: write its attributes in lower case", name)
	case err != nil:
		return Property{}, errorAtLine(d, "<final> of %s: %v", name, err)
	}
	return Property{Name: name, Value: x.Value, IsFinal: isFinal}, nil
}

// isMisplaced reports whether an attribute that nothing reads is meant to give the value.
func isMisplaced(a xml.Attr) bool { return strings.EqualFold(a.Name.Local, "value") }

// errorAtLine returns an error with the current line of the decoder.
func errorAtLine(d *xml.Decoder, format string, args ...any) error {
	line, _ := d.InputPos()
	return fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...))
}
