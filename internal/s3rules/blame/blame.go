// Package blame says which parts of a setting, a set of tags or an entity of IAM are the work of suspects.
package blame

import (
	"cmp"
	"maps"
	"slices"
)

// Item is a part of a value that can be added or removed by itself, such as a grant or a statement of a policy.
type Item struct {
	Kind, Name, Value string
	// IsDocument is set if people edit the value. What replaces a suspect's document may still contain that document.
	IsDocument bool
	// IsSingle is set if no other item can have the same Kind and Name, as for a tag.
	IsSingle bool
}

// SameName reports whether one item can stand in place of another.
func (i Item) SameName(other Item) bool { return i.Kind == other.Kind && i.Name == other.Name }

// Ledger follows the changes of one value. The zero Ledger is ready for use.
type Ledger struct {
	added   map[Item]bool // also if the item is gone, because an undo can bring it back
	removed map[Item]bool
}

// Note takes the next change into account. The changes of an undo must be left out, because they have no author.
func (l *Ledger) Note(before, after []Item, bySuspect bool) {
	if l.added == nil {
		l.added, l.removed = map[Item]bool{}, map[Item]bool{}
	}
	gone := Without(before, after)
	for _, item := range Without(after, before) {
		inherits := item.IsDocument && slices.ContainsFunc(gone, func(old Item) bool {
			return l.added[old] && old.SameName(item)
		})
		l.added[item] = (bySuspect || inherits) && !l.removed[item]
		maps.DeleteFunc(l.removed, func(old Item, _ bool) bool { // a value that is not suspect supersedes older ones
			return old == item || (item.IsSingle && !l.added[item] && old.SameName(item))
		})
	}
	for _, item := range gone {
		if bySuspect && !l.added[item] {
			l.removed[item] = true
		} else {
			delete(l.removed, item)
		}
		if !bySuspect && item.IsSingle && !item.IsDocument { // the owner has chosen to have none of its values
			maps.DeleteFunc(l.removed, func(old Item, _ bool) bool { return old.SameName(item) })
		}
	}
}

// Added returns the present items that suspects have added.
func (l *Ledger) Added(present []Item) []Item {
	return slices.DeleteFunc(slices.Clone(present), func(item Item) bool { return !l.added[item] })
}

// Removed returns the items that suspects have removed, and that are still missing.
func (l *Ledger) Removed(present []Item) []Item {
	return Without(slices.SortedFunc(maps.Keys(l.removed), func(a, b Item) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Value, b.Value))
	}), present)
}

// Without returns the items of all that are not among some.
func Without(all, some []Item) []Item {
	return slices.DeleteFunc(slices.Clone(all), func(item Item) bool { return slices.Contains(some, item) })
}

// Values returns the values of items.
func Values(items []Item) (values []string) {
	for _, item := range items {
		values = append(values, item.Value)
	}
	return values
}
