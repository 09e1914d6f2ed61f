package s3import

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// SameSetting reports whether two configurations mean the same. Stores write them in their own ways, so these do not
// count: the order of elements, elements that are empty or false, and ids, which stores create if they are missing.
func SameSetting(a, b []byte) bool {
	var x, y any
	if json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil {
		return canonicalJSON(x) == canonicalJSON(y)
	}
	var v, w element
	if xml.Unmarshal(a, &v) != nil || xml.Unmarshal(b, &w) != nil {
		return false
	}
	return slices.Equal(v.content(), w.content())
}

// canonicalJSON returns a text for a decoded value that does not depend on the order of its fields and items.
func canonicalJSON(value any) string {
	var parts []string
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			parts = append(parts, canonicalJSON(item))
		}
	case map[string]any:
		for name, item := range v {
			parts = append(parts, strconv.Quote(name)+":"+canonicalJSON(item))
		}
	default:
		return fmt.Sprintf("%#v", v)
	}
	slices.Sort(parts)
	return fmt.Sprint(parts)
}

// element is any element of XML.
type element struct {
	XMLName  xml.Name
	Text     string    `xml:",chardata"`
	Children []element `xml:",any"`
}

// textMatters reports whether the text of an element means more than its absence.
func (e *element) textMatters() bool {
	switch e.XMLName.Local {
	case "Prefix", "Key", "Value": // users choose these, so even " " and "false" count
		return e.Text != ""
	case "EncryptionType": // that a bucket blocks
		return e.Text != "NONE"
	}
	return strings.TrimSpace(e.Text) != "" && e.Text != "false"
}

// content returns the content of an XML element in a normal form, so that the documents of different stores can be
// compared. The order of children makes no difference. The result is nil for an element that means the same as its
// absence, such as an empty element or a flag that is false.
func (e *element) content() (parts []string) {
	if len(e.Children) == 0 {
		if !e.textMatters() {
			return nil
		}
		return []string{e.normalizedText()}
	}

	for _, child := range e.Children {
		name := child.XMLName.Local
		content := child.content()
		switch {
		case name == "Filter" || name == "And":
			// These only wrap conditions, and are sometimes optional.
			parts = append(parts, content...)
		case strings.EqualFold(name, "id"):
			// Ids are left out, because stores invent them if they are missing.
		case content != nil:
			parts = append(parts, fmt.Sprint(name, content))
		}
	}
	slices.Sort(parts)
	return parts
}

// normalizedText returns the text of an element in a form that is the same for all spellings of its value.
func (e *element) normalizedText() string {
	switch e.XMLName.Local {
	case "Date":
		if date, err := time.Parse(time.RFC3339, e.Text); err == nil {
			return date.UTC().String()
		}
	case "Name": // in the filter rules of a notification, "Prefix" and "prefix" are the same name
		return strings.ToLower(e.Text)
	}
	return strconv.Quote(e.Text)
}
