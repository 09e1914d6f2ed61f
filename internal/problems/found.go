package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxItems is the largest number of things that a problem names.
const maxItems = 20

// Found has the facts of a problem that a server has detected. Only Kind is required.
type Found struct {
	Kind  Kind
	Items []string // what is affected, with paths and host names
	Count uint64   // how many things are affected; 0: as many as there are items
	More  bool     // counting has stopped at that number
	// Hosts are the machines that are affected, or the disks of one server; none: the whole store. See Arrange.
	Hosts     []string
	OneServer bool // the store is one server with several disks

	// These sentences add the figures, names and commands of this store to the words of the catalogue.
	Detail       string   // follows the meaning
	AdviceBefore Advice   // precedes the advice
	AdviceAfter  Advice   // follows the advice
	Arguments    []string // complete the command with which the advice ends
}

// Add records an affected thing, and its machine.
func (f *Found) Add(host, item string) {
	f.Items = append(f.Items, item)
	if !slices.Contains(f.Hosts, host) {
		f.Hosts = append(f.Hosts, host)
	}
}

// Problem builds the description of a problem that the operator sees. It takes the standard texts for this kind of
// problem from the catalogue, and adds the details in f.
func (f Found) Problem() *ompb.Problem {
	entry, _ := f.Kind.lookUp()
	if f.OneServer {
		entry = entry.wordedForOneServer()
	}

	count := cmp.Or(f.Count, uint64(len(f.Items)))
	title := entry.title(count)
	if f.More { // the count, with which the title begins, is only a lower bound
		title = "More than " + title
	}
	advice := entry.Advice.withNames(f.Arguments)
	return &ompb.Problem{
		Kind:     string(f.Kind),
		Severity: entry.Severity,
		Title:    title,
		Meaning:  sentences(entry.Meaning, f.Detail),
		Action:   sentences(f.AdviceBefore.Text, advice.Text, f.AdviceAfter.Text),
		Commands: slices.Concat(f.AdviceBefore.Commands, advice.Commands, f.AdviceAfter.Commands),
		Items:    abridged(f.Items),
		Count:    count,
		Hosts:    f.Hosts,
	}
}

// wordedForOneServer returns the entry with its alternative texts for a store that is a single server, where it has
// such texts.
func (e Entry) wordedForOneServer() Entry {
	if e.AdviceForOneServer.Text != "" {
		e.Advice = e.AdviceForOneServer
	}
	e.Counts = cmp.Or(e.CountsOnOneServer, e.Counts) // the noun in the title, such as "disk" instead of "datanode"
	return e
}

// IfAny is Problem, but returns nil if nothing is affected.
func (f Found) IfAny() *ompb.Problem {
	if f.Count == 0 && len(f.Items) == 0 {
		return nil
	}
	return f.Problem()
}

// Of returns the problem with some items, or nil if there are none.
func (k Kind) Of(items ...string) *ompb.Problem { return Found{Kind: k, Items: items}.IfAny() }

func (e Entry) title(count uint64) string {
	if e.Counts == "" {
		return e.Title
	}
	return english.Plural(int(count), e.Counts, "") + " " + e.Title
}

// sentences joins the texts that are not empty.
func sentences(texts ...string) (joined string) {
	for _, text := range texts {
		joined = strings.TrimSpace(joined + " " + strings.TrimSpace(text))
	}
	return joined
}

func abridged(items []string) []string {
	if len(items) <= maxItems {
		return items
	}
	return append(items[:maxItems:maxItems], fmt.Sprintf("and %d more", len(items)-maxItems))
}
