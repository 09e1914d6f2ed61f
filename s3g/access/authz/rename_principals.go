package authz

import (
	"bytes"
	"encoding/json"
	"slices"
)

// NamedEntity returns the user, role or session that a value of Principal names. key is "AWS" or "CanonicalUser".
func NamedEntity(key, value string) (Entity, bool) {
	var p principals
	if p.add(key, value) != nil || len(p.entities) != 1 {
		return Entity{}, false
	}
	return p.entities[0], true
}

// RenamePrincipals returns a policy in which each value of Principal and NotPrincipal is replaced by the result of
// rename. For "Principal": {"AWS": "alice"}, it calls rename("AWS", "alice"). All other bytes stay as they are.
func RenamePrincipals(text []byte, rename func(principalType, name string) (string, error)) ([]byte, error) {
	root, err := parseJSON(text)
	if err != nil {
		return nil, err
	}

	// A replacement shifts the text after it. Working backwards keeps the offsets of the remaining principals valid.
	for _, principal := range slices.Backward(principalValues(&root)) {
		principalType := principal.name
		oldName := principal.value.text
		newName, err := rename(principalType, oldName)
		if err != nil {
			return nil, err
		}
		if newName != oldName {
			text = replaceJSONString(text, principal.value, newName)
		}
	}
	return text, nil
}

// replaceJSONString returns a copy of a JSON document in which one string has a new value. old is the parsed string,
// which knows its offsets in the document.
func replaceJSONString(document []byte, old node, newValue string) []byte {
	// The parser records only where tokens end. The string begins at the first quote after the previous token.
	start := old.previousTokenEnd + bytes.IndexByte(document[old.previousTokenEnd:], '"')
	quoted, _ := json.Marshal(newValue) // a string cannot fail
	return slices.Concat(document[:start], quoted, document[old.end:])
}

// principalValues returns the strings in the principals of a policy in their order, each with its key.
func principalValues(policy *node) (values []field) {
	for _, statement := range policy.get("Statement").items() {
		for _, element := range statement.fields {
			if element.name != "Principal" && element.name != "NotPrincipal" {
				continue
			}
			for _, principal := range element.value.fields {
				for _, value := range principal.value.items() {
					values = append(values, field{principal.name, value})
				}
			}
		}
	}
	return values
}

// items returns the elements of an array, or else the node itself, if there is one.
func (n *node) items() (items []node) {
	if n == nil {
		return nil
	}
	if n.kind != jsonArray {
		return []node{*n}
	}
	for _, f := range n.fields {
		items = append(items, f.value)
	}
	return items
}
