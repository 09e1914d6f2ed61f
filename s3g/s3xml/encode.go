package s3xml

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Marshal returns the document of v, one of this package's response structs, with the XML
// declaration. It panics for unsupported types, which the tests of this package detect.
func Marshal(v any) []byte { return Append(make([]byte, 0, 1024), v) }

// Append appends the struct v to b as a complete XML document. v's XMLName field names the root element.
func Append(b []byte, v any) []byte {
	b = append(b, xml.Header...)
	rv := reflect.Indirect(reflect.ValueOf(v))
	p := planOf(rv.Type())
	if p.root == "" {
		panic("s3xml: " + rv.Type().String() + " has no XMLName")
	}
	b = append(b, '<')
	b = append(b, p.root...)
	if p.namespace != "" {
		b = append(b, ` xmlns="`...)
		b = append(b, p.namespace...)
		b = append(b, '"')
	}
	b = append(b, '>')
	b = p.append(b, rv)
	return appendEnd(b, p.root)
}

// Error returns the document of e. As on AWS it has no namespace.
func Error(e *s3err.Error, resource, requestID, hostID string) []byte {
	return appendError(append(make([]byte, 0, 512), xml.Header...), e, resource, requestID, hostID)
}

// ControlError returns the document of e in the form of S3 Control: inside an ErrorResponse.
func ControlError(e *s3err.Error, resource, requestID, hostID string) []byte {
	b := appendStart(append(make([]byte, 0, 512), xml.Header...), "ErrorResponse")
	b = appendError(b, e, resource, requestID, hostID)
	b = appendText(b, "RequestId", requestID)
	b = appendText(b, "HostId", hostID)
	return appendEnd(b, "ErrorResponse")
}

// appendError writes the element <Error> for e.
func appendError(b []byte, e *s3err.Error, resource, requestID, hostID string) []byte {
	b = append(b, "<Error>"...)
	b = appendText(b, "Code", e.Code)
	message := appendText(nil, "Message", e.Message)
	// AWS does not escape quotes in the message, and programs search the response for its exact text.
	b = append(b, bytes.ReplaceAll(message, []byte("&quot;"), []byte(`"`))...)
	for _, f := range e.Fields {
		b = appendText(b, f.Name, f.Value)
	}
	if resource != "" {
		b = appendText(b, "Resource", resource)
	}
	b = appendText(b, "RequestId", requestID)
	b = appendText(b, "HostId", hostID)
	return append(b, "</Error>"...)
}

// appender is a struct that writes its elements without reflection, because a listing has a
// thousand of it.
type appender interface{ appendTo(b []byte) []byte }

// plan describes how to write a struct type.
type plan struct {
	root, namespace string // from XMLName
	fields          []field
	appender        bool // pointers to the struct implement appender
}

// field is a struct field: an element, a list of elements (inside outer, for `Outer>Inner` tags),
// the text of the struct, an embedded struct, or (any) a list of structs with their names in
// XMLName.
type field struct {
	index     int
	outer     string
	name      string
	omitEmpty bool
	text      bool
	any       bool
	attr      bool // only the xsi:type of grantees
	embedded  *plan
}

// plans caches a *plan per reflect.Type.
var plans sync.Map

// planOf returns how to write the struct type t. It reads the tags of each type only once.
func planOf(t reflect.Type) *plan {
	if p, ok := plans.Load(t); ok {
		return p.(*plan)
	}
	p := &plan{appender: reflect.PointerTo(t).Implements(reflect.TypeFor[appender]())}
	for i := range t.NumField() {
		p.add(i, t.Field(i))
	}
	plans.Store(t, p)
	return p
}

// add adds the i-th field of the struct to the plan, as its xml tag describes it.
func (p *plan) add(i int, f reflect.StructField) {
	name, opts, _ := strings.Cut(f.Tag.Get("xml"), ",")
	switch {
	case f.Name == "XMLName":
		space, local, ok := strings.Cut(name, " ") // "NAMESPACE Name", or only "Name"
		if !ok {
			space = ""
			local = name
		}
		p.namespace = space
		p.root = local
	case f.Anonymous:
		p.fields = append(p.fields, field{index: i, embedded: planOf(f.Type)})
	default:
		outer, inner, ok := strings.Cut(name, ">") // such as "Buckets>Bucket"
		if !ok {
			outer = ""
			inner = name
		}
		p.fields = append(p.fields, field{
			index: i, outer: outer, name: inner,
			omitEmpty: opts == "omitempty", text: opts == "chardata", any: opts == "any", attr: opts == "attr",
		})
	}
}

// append writes the fields of the struct v, without its own start and end tags.
func (p *plan) append(b []byte, v reflect.Value) []byte {
	if p.appender && v.CanAddr() { // the type has its own, faster encoder
		return v.Addr().Interface().(appender).appendTo(b)
	}
	for i := range p.fields {
		f := &p.fields[i]
		fv := v.Field(f.index)
		switch {
		case f.embedded != nil:
			b = f.embedded.append(b, fv)
		case f.text:
			b = appendEscaped(b, fv.String())
		case f.any: // a list of structs, each with its element name in XMLName
			b = appendNamed(b, fv)
		case f.attr: // written in the start tag
			continue
		case f.omitEmpty && fv.IsZero():
			continue
		case f.outer != "": // a tag such as "Buckets>Bucket"
			b = appendStart(b, f.outer)
			b = f.appendAll(b, fv)
			b = appendEnd(b, f.outer)
		default:
			b = f.appendAll(b, fv)
		}
	}
	return b
}

// appendAll writes the element: once for every value of a slice, and not at all for a nil
// pointer.
func (f *field) appendAll(b []byte, v reflect.Value) []byte {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			start := len(b)
			b = f.appendAll(b, v.Index(i))
			if i == 0 {
				// A listing has a thousand values of similar size, so the buffer grows once, with an eighth to spare.
				firstSize := len(b) - start
				b = slices.Grow(b, firstSize*v.Len()*9/8)
			}
		}
		return b
	case reflect.Pointer:
		if v.IsNil() {
			return b
		}
		return f.appendAll(b, v.Elem())
	}
	b = append(b, '<')
	b = append(b, f.name...)
	b = appendAttributes(b, v)
	b = append(b, '>')
	b = appendValue(b, v)
	return appendEnd(b, f.name)
}

// appendNamed writes the structs of a slice with the names in their XMLName fields.
func appendNamed(b []byte, v reflect.Value) []byte {
	for i := range v.Len() {
		name := v.Index(i).FieldByName("XMLName").Interface().(xml.Name).Local
		b = appendStart(b, name)
		b = appendValue(b, v.Index(i))
		b = appendEnd(b, name)
	}
	return b
}

// appendAttributes writes the attributes of a struct. The only one in S3 is the xsi:type of a
// grantee.
func appendAttributes(b []byte, v reflect.Value) []byte {
	if v.Kind() != reflect.Struct || v.Type() == reflect.TypeFor[time.Time]() {
		return b
	}
	p := planOf(v.Type())
	for i := range p.fields {
		if f := &p.fields[i]; f.attr {
			namespace, name, _ := strings.Cut(f.name, " ") // the struct tag is "NAMESPACE NAME,attr"
			b = append(b, ` xmlns:xsi="`+namespace+`" xsi:`+name+`="`...)
			b = appendEscaped(b, v.Field(f.index).String())
			b = append(b, '"')
		}
	}
	return b
}

// appendValue writes the content of an element, without its tags. It panics for a type that no S3 document has.
func appendValue(b []byte, v reflect.Value) []byte {
	switch v.Kind() {
	case reflect.String:
		return appendEscaped(b, v.String())
	case reflect.Int, reflect.Int64:
		return strconv.AppendInt(b, v.Int(), 10)
	case reflect.Bool:
		return strconv.AppendBool(b, v.Bool())
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[time.Time]() {
			return appendTime(b, v.Interface().(time.Time))
		}
		return planOf(v.Type()).append(b, v)
	}
	panic(fmt.Sprintf("s3xml: cannot encode %s", v.Type()))
}

// appendTime writes t in UTC, with milliseconds.
func appendTime(b []byte, t time.Time) []byte {
	b = t.UTC().AppendFormat(b, time.RFC3339) // much faster than any other format
	ms := t.Nanosecond() / int(time.Millisecond)
	withoutZ := b[:len(b)-1]
	return append(withoutZ, '.', byte('0'+ms/100), byte('0'+ms/10%10), byte('0'+ms%10), 'Z')
}

func appendText(b []byte, name, text string) []byte {
	b = appendStart(b, name)
	b = appendEscaped(b, text)
	return appendEnd(b, name)
}

func appendStart(b []byte, name string) []byte {
	b = append(b, '<')
	b = append(b, name...)
	return append(b, '>')
}

func appendEnd(b []byte, name string) []byte {
	b = append(b, '<', '/')
	b = append(b, name...)
	return append(b, '>')
}
