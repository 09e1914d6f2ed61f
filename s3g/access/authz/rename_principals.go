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
// rename. All other bytes stay as they are.
func RenamePrincipals(text []byte, rename func(key, value string) (string, error)) ([]byte, error) {
	root, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	for _, f := range slices.Backward(principalValues(&root)) { // so that the earlier offsets stay right
		renamed, err := rename(f.name, f.value.text)
		if err != nil {
			return nil, err
		}
		if renamed != f.value.text {
			quoted, _ := json.Marshal(renamed) // a string cannot fail
			// f.value.after is the end of the previous token, so the string begins at the next quote.
			start := f.value.after + bytes.IndexByte(text[f.value.after:], '"')
			text = slices.Concat(text[:start], quoted, text[f.value.end:])
		}
	}
	return text, nil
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
