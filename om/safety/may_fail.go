package safety

import (
	"slices"

	"github.com/dustin/go-humanize/english"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MayFail returns how many disks, machines and racks may fail. Only good copies count. The result is unknown if the
// unconfirmed copies would change it.
func (c *Census) MayFail() *ompb.Safety {
	x := newIndex(c)
	metadata := []Group{c.Metadata}
	s := &ompb.Safety{Data: x.tolerance(c.Data, Good), Metadata: x.tolerance(metadata, Good)}
	s.Store = lower(s.Metadata, s.Data)
	s.Unknown = !proto.Equal(s.Data, x.tolerance(c.Data, Unconfirmed)) ||
		!proto.Equal(s.Metadata, x.tolerance(metadata, Unconfirmed))
	s.ShortMetadata = len(x.holdersAtLeast(c.Metadata, Good)) < c.Metadata.Wanted
	// The order of the conditions is Damaged < Unconfirmed < Good. Need is the number of copies that a read needs, and
	// Wanted is full redundancy.
	for _, g := range c.Data {
		switch {
		case len(x.holdersAtLeast(g, Good)) >= g.Wanted: // the container is complete
		case len(x.holdersAtLeast(g, Damaged)) < g.Need:
			s.UnreadableContainers++
		case len(x.holdersAtLeast(g, Unconfirmed)) < g.Wanted:
			s.ShortContainers++
		default:
			s.UnconfirmedContainers++
		}
	}
	s.Silent = x.silent()
	s.Summary = x.summary(s)
	return s
}

// tolerance returns how many failures every group survives, counting only copies in the condition
// least or better. It returns nil if there are no groups.
func (x *index) tolerance(groups []Group, least Condition) (t *ompb.Tolerance) {
	for _, g := range groups {
		holders := x.holdersAtLeast(g, least)
		t = lower(&ompb.Tolerance{Disks: x.disks.mayFail(holders, g.Need),
			Machines: x.machines.mayFail(holders, g.Need), Racks: x.racks.mayFail(holders, g.Need)}, t)
	}
	return t
}

// lower returns the lower of each number. b may be nil.
func lower(a, b *ompb.Tolerance) *ompb.Tolerance {
	if b == nil {
		return a
	}
	return &ompb.Tolerance{Disks: min(a.Disks, b.Disks), Machines: min(a.Machines, b.Machines),
		Racks: min(a.Racks, b.Racks)}
}

// silent returns the titles of the servers that have not answered, but are not known to be down.
func (x *index) silent() (titles []string) {
	for _, s := range x.Servers {
		if s.Condition == Unconfirmed {
			titles = append(titles, s.Title)
		}
	}
	return titles
}

// Unknown returns the result for a store of which no census can be taken.
func Unknown() *ompb.Safety {
	return &ompb.Safety{Unknown: true, Summary: "It is unknown at the moment which losses the store survives."}
}

// summary says in a few sentences which losses the store survives. s.Data is what the objects survive, and s.Store is
// what both the objects and the metadata survive.
func (x *index) summary(s *ompb.Safety) string {
	switch {
	case s.UnreadableContainers > 0:
		return "Some data cannot be read."
	case s.Unknown:
		return Unknown().Summary
	case s.Data != nil && s.Data.Disks == 0:
		return "Not protected against a disk failure: " + x.weakness("some objects have", x.Data) + "."
	}
	summary := "Survives the loss of any " + describe(s.Store) + "."
	if s.Store.Disks == 0 { // the data was ruled out above, so the metadata is the weak part
		summary = "Not protected against a disk failure: " +
			x.weakness("the metadata has", []Group{x.Metadata}) + "."
	}
	if s.Data != nil && !proto.Equal(s.Data, s.Store) {
		summary += " The data alone would survive the loss of any " + describe(s.Data) + "."
	}
	switch {
	case s.Store.Disks > 0 && x.uploadsDependOnOne(x.disks):
		summary += " The loss of 1 disk can stop uploads."
	case s.Store.Machines > 0 && x.uploadsDependOnOne(x.machines):
		summary += " The loss of 1 machine can stop uploads."
	}
	return summary
}

// uploadsDependOnOne reports whether the loss of one of the failure domains with a datanode would cause an outage.
func (x *index) uploadsDependOnOne(d domains) bool {
	byDomain := map[int][]int{}
	for server, domain := range d {
		byDomain[domain] = append(byDomain[domain], server)
	}
	isDatanode := func(i int) bool { return x.Servers[i].Kind == Datanode }
	for _, servers := range byDomain {
		if slices.ContainsFunc(servers, isDatanode) && len(x.outages(servers)) > 0 {
			return true
		}
	}
	return false
}

// weakness says why the failure of one disk can destroy one of the groups. subject is the start of the sentence,
// including its verb.
func (x *index) weakness(subject string, groups []Group) string {
	withoutSpare := func(g Group) bool { return len(x.holdersAtLeast(g, Good)) <= g.Need }
	switch i := slices.IndexFunc(groups, withoutSpare); {
	case i < 0: // every group has a spare copy, so the copies must share a disk
		return subject + " several copies on one disk"
	case len(x.holdersAtLeast(groups[i], Good)) < groups[i].Need:
		return subject + " too few copies that are known to be good"
	case groups[i].Need == 1:
		return subject + " only one copy"
	}
	return subject + " no redundancy left"
}

// describe returns a text such as "2 disks or 1 machine".
func describe(t *ompb.Tolerance) string {
	parts := []string{english.Plural(int(t.Disks), "disk", "")}
	if t.Machines > 0 {
		parts = append(parts, english.Plural(int(t.Machines), "machine", ""))
	}
	if t.Racks > 0 {
		parts = append(parts, english.Plural(int(t.Racks), "rack", ""))
	}
	return english.WordSeries(parts, "or")
}
