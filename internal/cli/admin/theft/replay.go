package theft

import (
	"encoding/json"
	"reflect"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// document is the JSON of an entity of IAM, so that a replay covers all fields of all kinds. It has no empty lists and
// objects, and is nil if the entity does not exist.
type document = map[string]any

// Fields of the documents of users, see iam.Identity.
const (
	disabledField = "Disabled"
	ofRootField   = "OfRoot"
	ownerField    = "Owner"
	keysField     = "Keys" // added by parse: whether each access key is active, by id
)

func parse(d client.IAMDocument) (parsed document) {
	if json.Unmarshal(d.Content, &parsed) != nil || parsed == nil {
		return nil
	}
	keys := document{}
	for _, k := range d.Keys {
		keys[k.ID] = !k.Inactive
	}
	parsed[keysField] = keys
	return withoutEmpty(parsed)
}

func withoutEmpty(d document) (rest document) {
	for name, value := range d {
		switch v := value.(type) {
		case nil:
			continue
		case []any:
			if len(v) == 0 {
				continue
			}
		case document:
			if v = withoutEmpty(v); v == nil {
				continue
			}
			value = v
		}
		if rest == nil {
			rest = document{}
		}
		rest[name] = value
	}
	return rest
}

// replay follows the changes of a document.
type replay struct {
	stored document
	good   document // what would be stored without the thief's changes
	// changedByThief is false while only the thieves of earlier revocations have changed the document.
	changedByThief bool
}

// skip passes over a change of the thief.
func (r *replay) skip(after document) {
	if r.good == nil && after[ownerField] != nil { // a user of "ozone s3" exists before it gets a document
		r.good = document{}
		for _, name := range []string{"Name", "ID", "Created", ownerField} {
			r.good[name] = after[name]
		}
		r.good["Path"] = "/"
	}
	r.stored = after
}

// keep repeats the change of another user.
func (r *replay) keep(after document) {
	switch {
	case reflect.DeepEqual(r.stored, after):
	case r.stored == nil || after == nil:
		r.good = after
	case r.good != nil:
		r.good = withoutEmpty(repeatInObject(r.good, r.stored, after))
	}
	r.stored = after
}

// repeat returns good with the differences between before and after. Lists are sets. A new text in place of one of the
// thief's does not count, because it may contain the thief's statements.
func repeat(good, before, after any) any {
	if reflect.DeepEqual(good, before) {
		return after
	}
	for _, value := range []any{good, before} {
		switch value.(type) {
		case document:
			return repeatInObject(as[document](good), as[document](before), as[document](after))
		case []any:
			return repeatInList(as[[]any](good), as[[]any](before), as[[]any](after))
		}
	}
	if (before == nil) != (after == nil) {
		return after
	}
	return good
}

func repeatInObject(good, before, after document) document {
	next := document{}
	for _, d := range []document{good, after} {
		for name := range d {
			next[name] = repeat(good[name], before[name], after[name])
		}
	}
	return next
}

func repeatInList(good, before, after []any) (next []any) {
	for _, item := range good {
		if has(after, item) || !has(before, item) {
			next = append(next, item)
		}
	}
	for _, item := range after {
		if !has(before, item) && !has(next, item) {
			next = append(next, item)
		}
	}
	return next
}

func has(list []any, item any) bool {
	return slices.ContainsFunc(list, func(other any) bool { return reflect.DeepEqual(item, other) })
}

// as returns a value of JSON if it has the type T, and otherwise the zero T.
func as[T any](value any) T {
	typed, _ := value.(T)
	return typed
}
