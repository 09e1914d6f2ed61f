package iam

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"net/url"
	"strings"
	"time"
)

// fields is an XML element with child elements in order. Empty strings and zero times are left
// out, because clients fail on empty elements.
type fields []field

type field struct {
	name  string
	value any // string, text, int, bool, time.Time, fields, list or []string
}

// text is a string that is written even if it is empty.
type text string

// list is written as a series of <member> elements.
type list []fields

const timeFormat = "2006-01-02T15:04:05Z"

// write writes the fields as XML elements. It omits empty values, because clients fail on empty elements.
func (f fields) write(b *bytes.Buffer) {
	for _, e := range f {
		if !isEmptyValue(e.value) {
			writeElement(b, e.name, e.value)
		}
	}
}

// isEmptyValue reports whether a response omits the value. Lists, numbers and booleans are always sent.
func isEmptyValue(value any) bool {
	switch v := value.(type) {
	case string:
		return v == ""
	case time.Time:
		return v.IsZero()
	case fields:
		return v == nil
	}
	return false
}

func writeElement(b *bytes.Buffer, name string, value any) {
	b.WriteString("<" + name + ">")
	switch v := value.(type) {
	case string:
		_ = xml.EscapeText(b, []byte(v)) // a Buffer does not fail
	case text:
		_ = xml.EscapeText(b, []byte(v))
	case time.Time:
		b.WriteString(v.UTC().Format(timeFormat))
	case fields:
		v.write(b)
	case list:
		for _, member := range v {
			writeElement(b, "member", member)
		}
	case []string:
		for _, member := range v {
			writeElement(b, "member", member)
		}
	default:
		fmt.Fprint(b, v)
	}
	b.WriteString("</" + name + ">")
}

// document returns the response of an operation. If result is nil, there is no result element. If
// it is empty, but not nil, there is an empty one.
func document(namespace, operation, requestID string, result fields) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s<%sResponse xmlns=%q>", xml.Header, operation, namespace)
	fields{{operation + "Result", result}, {"ResponseMetadata", fields{{"RequestId", requestID}}}}.write(&b)
	fmt.Fprintf(&b, "</%sResponse>\n", operation)
	return b.Bytes()
}

// errorDocument returns the response for an error.
func errorDocument(namespace, requestID string, e *Error) []byte {
	kind := "Sender"
	if e.Status >= 500 {
		kind = "Receiver"
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s<ErrorResponse xmlns=%q>", xml.Header, namespace)
	shown := fields{{"Type", kind}, {"Code", e.Code}, {"Message", e.Message}}
	fields{{"Error", shown}, {"RequestId", requestID}}.write(&b)
	b.WriteString("</ErrorResponse>\n")
	return b.Bytes()
}

// encoded returns a policy for a response, in which it is percent-encoded, including spaces.
func encoded(policy string) string {
	return strings.ReplaceAll(url.QueryEscape(policy), "+", "%20")
}
