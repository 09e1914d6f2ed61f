package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"time"
	"unicode"
)

// PrintJSON writes v as indented JSON, followed by a newline.
func PrintJSON(w io.Writer, v any) error {
	b, err := indented(v, "")
	if err != nil {
		return err
	}
	_, err = w.Write(append(b, '\n'))
	return err
}

// indented returns v as indented JSON in Ozone's style, without a final newline. All lines but the first begin with
// prefix.
func indented(v any, prefix string) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent(prefix, "  ")
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return escapeInJSON(spaceBeforeColons(bytes.TrimRight(b.Bytes(), "\n"))), nil
}

// spaceBeforeColons writes fields as Ozone does, "name" : 1, because scripts search for that text.
func spaceBeforeColons(document []byte) []byte {
	out := make([]byte, 0, len(document))
	var inString, escaped bool
	for _, c := range document {
		switch {
		case escaped:
			escaped = false
		case c == '\\':
			escaped = true
		case c == '"':
			inString = !inString
		case c == ':' && !inString:
			out = append(out, ' ')
		}
		out = append(out, c)
	}
	return out
}

// escapeInJSON escapes the control characters that encoding/json does not escape. They
// occur only in strings, so the document keeps its meaning.
func escapeInJSON(b []byte) []byte {
	isControl := func(r rune) bool {
		if r == '\n' { // between the lines of the document
			return false
		}
		return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)
	}
	if !bytes.ContainsFunc(b, isControl) {
		return b
	}
	var out bytes.Buffer
	for _, r := range string(b) {
		if isControl(r) {
			fmt.Fprintf(&out, `\u%04x`, r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.Bytes()
}

// Time is a time in the format of Ozone's JSON: UTC with milliseconds.
type Time time.Time

// MarshalText implements encoding.TextMarshaler.
func (t Time) MarshalText() ([]byte, error) {
	return time.Time(t).UTC().AppendFormat(nil, "2006-01-02T15:04:05.000Z"), nil
}
