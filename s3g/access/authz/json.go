package authz

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/mini-ozone/mini-ozone/s3g/s3json"
)

// maxDepth limits the nesting of a policy. The conditions of a statement need six levels.
const maxDepth = 16

// The kinds of nodes. Objects and arrays have their opening bracket.
const (
	jsonObject = '{'
	jsonArray  = '['
	jsonString = 's'
	jsonNumber = 'n'
	jsonBool   = 'b'
	jsonNull   = '0'
)

// node is a JSON value: an object has fields in order, an array has fields without names, everything else
// has text. Structs with encoding/json would silently use the last of several fields with the same name, in
// any case.
type node struct {
	kind   byte // jsonObject, jsonArray and so on
	fields []field
	text   string
	// A string is between these offsets, after white space and a separator.
	previousTokenEnd, end int
}

type field struct {
	name  string
	value node
}

var errDuplicate = errors.New("a name stands twice in one object")

// parseJSON reads exactly one JSON value.
func parseJSON(text []byte) (node, error) {
	if err := s3json.Check(text); err != nil {
		return node{}, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	n, err := readNode(d, 0)
	if err != nil {
		return node{}, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return node{}, errors.New("text after the document")
	}
	return n, nil
}

// readNode reads the next JSON value. For a string it records the offsets in the text, so that RenamePrincipals can
// replace the string.
func readNode(d *json.Decoder, depth int) (node, error) {
	previousEnd := int(d.InputOffset())
	t, err := d.Token()
	if err != nil {
		return node{}, err
	}
	switch t := t.(type) {
	case json.Delim:
		if depth == maxDepth {
			return node{}, fmt.Errorf("nested too deep: the limit is %d levels", maxDepth)
		}
		return readFields(d, byte(t), depth+1)
	case string:
		return node{kind: jsonString, text: t, previousTokenEnd: previousEnd, end: int(d.InputOffset())}, nil
	case json.Number:
		return node{kind: jsonNumber, text: t.String()}, nil
	case bool:
		return node{kind: jsonBool, text: fmt.Sprint(t)}, nil
	}
	return node{kind: jsonNull}, nil
}

// readFields reads the rest of an object or an array.
func readFields(d *json.Decoder, kind byte, depth int) (node, error) {
	n := node{kind: kind}
	for d.More() {
		name := ""
		if kind == jsonObject {
			t, err := d.Token()
			if err != nil {
				return node{}, err
			}
			name, _ = t.(string)
			if n.get(name) != nil {
				return node{}, errDuplicate
			}
		}
		v, err := readNode(d, depth)
		if err != nil {
			return node{}, err
		}
		n.fields = append(n.fields, field{name, v})
	}
	_, err := d.Token() // the closing bracket
	return n, err
}

// get returns the field with that name, nil if there is none.
func (n *node) get(name string) *node {
	for i := range n.fields {
		if n.fields[i].name == name {
			return &n.fields[i].value
		}
	}
	return nil
}

// strings returns a string or a list of strings.
func (n *node) strings() ([]string, bool) {
	if n.kind == jsonArray && len(n.fields) == 0 {
		return nil, false
	}
	return n.texts(jsonString)
}

// scalars returns a string, number or bool, or a list of them, as text.
func (n *node) scalars() ([]string, bool) { return n.texts(jsonString, jsonNumber, jsonBool) }

// texts returns the text of each element if n is an array, and otherwise the text of n as the only element. It returns
// false if the kind of an element, such as jsonNumber, is not among allowedKinds.
func (n *node) texts(allowedKinds ...byte) ([]string, bool) {
	elements := n.fields
	if n.kind != jsonArray {
		elements = []field{{value: *n}}
	}

	texts := make([]string, len(elements))
	for i, element := range elements {
		if !slices.Contains(allowedKinds, element.value.kind) {
			return nil, false
		}
		texts[i] = element.value.text
	}
	return texts, true
}
