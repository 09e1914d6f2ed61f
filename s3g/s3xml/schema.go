package s3xml

import (
	"reflect"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// An element that is skipped can change what a document means: a lifecycle filter without its condition selects every
// object. So a request may only have the elements for which its struct has fields.

// unimplemented are elements that AWS or MinIO have, each with what to do instead.
var unimplemented = map[string]string{
	"EventHold":                    NoEventHolds,
	"EventHoldDuration":            NoEventHolds,
	"DefaultEventHold":             NoEventHolds,
	"ExpiredObjectAllVersions":     "Add a NoncurrentVersionExpiration.",
	"AllVersionsExpiration":        "Use Expiration and NoncurrentVersionExpiration.",
	"DelMarkerExpiration":          "Use NoncurrentVersionExpiration and ExpiredObjectDeleteMarker.",
	"Compression":                  "Objects are never compressed.",
	"NoncurrentVersionCompression": "Objects are never compressed.",
	"ExcludedPrefixes":             "Versioning applies to the whole bucket.",
	"Not":                          "Select the objects by the prefix or the tags that they have.",
	"PurgeOnDelete":                "Delete each version, or use a lifecycle rule.",
	"ExcludeFolders":               "Versioning applies to the whole bucket.",
}

// NoEventHolds says what to use instead of an event hold.
const NoEventHolds = "Use a legal hold, or a retention with a date."

// schema is what an element may contain.
type schema struct {
	children       map[string]*schema
	text           bool
	allowsAnything bool
	once           bool // its field is not a list, so a second element would replace the first
	decodedBytes   int  // bytes of the value that holds the element
}

// schemas caches a *schema for the reflect.Type of each document.
var schemas sync.Map

func documentSchema(t reflect.Type) *schema {
	s, ok := schemas.Load(t)
	if !ok {
		s, _ = schemas.LoadOrStore(t, schemaOf(t))
	}
	return s.(*schema)
}

// schemaOf returns the schema of the elements that a field of type t holds. A struct without fields allows any content,
// because only the element's presence counts.
func schemaOf(t reflect.Type) *schema {
	// The field's own type decides whether the XML element may be repeated: only a slice can hold several.
	once := t.Kind() != reflect.Slice

	// The element's content depends on the type behind any pointers and slices.
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[time.Time]() {
		return &schema{text: true, once: once, decodedBytes: int(t.Size())}
	}
	s := &schema{children: map[string]*schema{}, allowsAnything: t.NumField() == 0, once: once,
		decodedBytes: int(t.Size())}
	s.addFields(t)
	return s
}

// addFields allows in s what the fields of the struct type t can hold.
func (s *schema) addFields(t reflect.Type) {
	for _, f := range planOf(t).fields {
		fieldType := t.Field(f.index).Type
		switch {
		case f.embedded != nil:
			s.addFields(fieldType)
		case f.text:
			s.text = true
		case f.any:
			s.allowsAnything = true
		case f.attr:
			continue // the schema is only about elements
		case f.outer != "": // a tag such as "Tags>Tag"
			s.children[f.outer] = &schema{children: map[string]*schema{f.name: schemaOf(fieldType)}}
		default:
			s.children[f.name] = schemaOf(fieldType)
		}
	}
}

// child returns the schema of an element within s. The error is NotImplemented or MalformedXML.
func (s *schema) child(name string) (*schema, error) {
	switch advice := unimplemented[name]; {
	case s.allowsAnything:
		return &schema{allowsAnything: true}, nil
	case s.children[name] != nil:
		return s.children[name], nil
	case advice != "":
		return nil, s3err.NotImplemented.Withf("The element %s is not implemented. %s", name, advice)
	}
	return nil, s3err.MalformedXML.Withf("%s: the element %.64q is unknown at this position.",
		s3err.MalformedXML.Message, name)
}
