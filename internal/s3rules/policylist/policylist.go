// Package policylist reads the lists of a policy, in which a single element needs no brackets.
package policylist

import "encoding/json"

// OneOrMany is such a list, as Statement or Resource. null is the empty list. It is always written with brackets.
type OneOrMany[T any] []T

// UnmarshalJSON implements json.Unmarshaler.
func (l *OneOrMany[T]) UnmarshalJSON(text []byte) error {
	if text[0] == '[' || string(text) == "null" {
		return json.Unmarshal(text, (*[]T)(l))
	}
	*l = make([]T, 1)
	return json.Unmarshal(text, &(*l)[0])
}
