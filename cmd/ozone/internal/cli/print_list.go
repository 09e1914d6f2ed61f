package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"
)

// List prints a list one item at a time, so that a list of any length needs the memory of one
// item: as a JSON array, or as text.
type List struct {
	w      io.Writer
	asJSON bool
	count  int // items so far
	// If the array is part of a JSON document: the text around the array, and its indentation.
	before, after, indent string
}

// NewList returns an empty list that is printed to w.
func NewList(w io.Writer, asJSON bool) *List { return &List{w: w, asJSON: asJSON} }

// NewListIn returns a list that is printed inside of a JSON document, in place of its last empty array.
func NewListIn(w io.Writer, document any) (*List, error) {
	b, err := indented(document, "")
	if err != nil {
		return nil, err
	}
	text := string(b)
	at := strings.LastIndex(text, "[]")
	// The array is in a line such as `    "diffList" : []`, whose indentation ends at the first quote.
	lineStart := strings.LastIndexByte(text[:at], '\n') + 1
	indent, _, _ := strings.Cut(text[lineStart:], `"`)
	return &List{w: w, asJSON: true, before: text[:at], after: text[at+len("[]"):], indent: indent}, nil
}

// Add prints one item: v in JSON mode, otherwise text.
func (l *List) Add(v any, text string) error {
	l.count++
	if !l.asJSON {
		_, err := io.WriteString(l.w, text)
		return err
	}
	b, err := indented(v, l.indent+"  ")
	if err != nil {
		return err
	}
	separator := ","
	if l.count == 1 { // the first item opens the array, after the start of any document around it
		separator = l.before + "["
	}
	_, err = fmt.Fprintf(l.w, "%s\n%s  %s", separator, l.indent, b)
	return err
}

// Close prints the end of the list. It does not close the writer.
func (l *List) Close() error {
	if !l.asJSON {
		return nil
	}
	// l.before and l.after are the text of the JSON document around the array, if there is one.
	end := "\n" + l.indent + "]"
	if l.count == 0 { // Add has not printed the beginning
		end = l.before + "[]"
	}
	_, err := io.WriteString(l.w, end+l.after+"\n")
	return err
}

// PrintList prints items as a List. show returns the two forms of an item.
func PrintList[T any](w io.Writer, asJSON bool, items []T, show func(T) (v any, text string)) error {
	list := NewList(w, asJSON)
	for _, item := range items {
		if err := list.Add(show(item)); err != nil {
			return err
		}
	}
	return list.Close()
}

// Limit holds the flags that limit the length of a listing.
type Limit struct {
	length          int
	all             bool
	shorthand, noun string
}

// AddFlags defines --all, and the flag for the length, with its default. noun names the items.
func (l *Limit) AddFlags(f *pflag.FlagSet, name, shorthand string, length int, noun string) {
	l.shorthand = shorthand
	l.noun = noun
	PositiveFlag(f, &l.length, name, shorthand, length, "list at most `N` "+noun)
	f.BoolVarP(&l.all, "all", "a", false, "list all, without a limit")
}

// PrintPages prints the items up to the limit as a JSON array, and a note if there are more.
func PrintPages[T, ID, JSON any](s *Session, pages Pages[T, ID], l Limit, show func(T) JSON) error {
	// Without a filter (Keep), each fetched item is printed, so a page needs only as many items as the limit allows.
	if !l.all && pages.Keep == nil {
		pages.size = min(ListPage-1, l.length) + 1 // an extra item shows whether the list goes on
	}
	const asJSON = true
	list := NewList(s.Out, asJSON)
	err := pages.Each(func(item T) error {
		if !l.all && list.count >= l.length {
			fmt.Fprintf(s.Err, "Listed the first %d %s only. Use -%s N for more, -a for all.\n",
				l.length, l.noun, l.shorthand)
			return ErrEnough
		}
		return list.Add(show(item), "")
	})
	if err != nil {
		return err
	}
	return list.Close()
}
