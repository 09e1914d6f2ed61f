// Package s3json keeps the memory for the JSON documents of clients in proportion to their size.
package s3json

import (
	"encoding/json"
	"errors"
)

// A value of two bytes can take a hundred in memory. So a document may have spareValues values, and one more for
// every bytesPerValue bytes.
const (
	spareValues   = 4096
	bytesPerValue = 16
)

// Check returns an error if a document has too many values for its size. A value can take two bytes in the text, but
// far more memory once it is decoded. Check does not check the syntax.
func Check(text []byte) error {
	values := 0
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++ // an escaped quote does not end its string
		case c == '"':
			quoted = !quoted
		case quoted:
			continue
		case c == ',', c == '[', c == '{': // one of these precedes each value in an array or object
			values++
		}
	}
	if values > spareValues+len(text)/bytesPerValue {
		return errors.New("the document has too many values")
	}
	return nil
}

// Unmarshal is json.Unmarshal after Check.
func Unmarshal(text []byte, v any) error {
	if err := Check(text); err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}
