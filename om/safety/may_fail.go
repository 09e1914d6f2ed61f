package safety

import (
	"slices"

	"github.com/dustin/go-humanize/english"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MayFail returns how many disks, machines and racks may fail without a loss of data or metadata. It also reports what
// lacks redundancy already.
func (c *Census) MayFail() *ompb.Safety {
	indexed := newIndex(c)
	metadata := []Group{c.Metadata}

	// Rely only on copies that are known to be good.
	result := &ompb.Safety{Data: indexed.tolerance(c.Data, Good), Metadata: indexed.tolerance(metadata, Good)}
	result.Store = lower(result.Metadata, result.Data)

	// An unconfirmed copy, such as one on a server that has not answered, may be good too. If counting those copies as
	// well changes the numbers, the true answer is unknown.
	result.Unknown = !proto.Equal(result.Data, indexed.tolerance(c.Data, Unconfirmed)) ||
		!proto.Equal(result.Metadata, indexed.tolerance(metadata, Unconfirmed))

	lacksMetadataCopies := indexed.goodCopyCount(c.Metadata) < c.Metadata.Wanted
	result.ShortMetadata = lacksMetadataCopies
	result.HasSingleCopies = slices.ContainsFunc(c.Data, func(container Group) bool { return container.Wanted == 1 })
	indexed.countIncompleteContainers(result)
	result.Silent = indexed.silent()
	result.Summary = indexed.summary(result)
	return result
}

// countIncompleteContainers counts in result the containers that have fewer good copies than they should, by severity.
func (x *index) countIncompleteContainers(result *ompb.Safety) {
	// From best to worst, a copy is Good, Unconfirmed, Damaged or Gone.
	for _, container := range x.Data {
		if len(x.holdersAtLeast(container, Good)) >= container.Wanted {
			continue
		}
		switch {
		case len(x.holdersAtLeast(container, Damaged)) < container.Need:
			// There are too few copies for a read, even with the damaged ones, of which parts may be readable.
			result.UnreadableContainers++
		case len(x.holdersAtLeast(container, Unconfirmed)) < container.Wanted:
			// The container is short of copies even if all unconfirmed ones turn out to be good.
			result.ShortContainers++
		default:
			result.UnconfirmedContainers++
		}
	}
}

// tolerance returns how many disks, machines and racks may fail so that every group still has the copies that it needs.
// Copies that are worse than minCondition count as lost already. The result is nil if there are no groups.
func (x *index) tolerance(groups []Group, minCondition Condition) *ompb.Tolerance {
	var lowest *ompb.Tolerance
	for _, group := range groups {
		holders := x.holdersAtLeast(group, minCondition)
		ofGroup := &ompb.Tolerance{
			Disks:    x.diskOf.mayFail(holders, group.Need),
			Machines: x.machineOf.mayFail(holders, group.Need),
			Racks:    x.rackOf.mayFail(holders, group.Need),
		}
		lowest = lower(ofGroup, lowest)
	}
	return lowest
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

// summary puts the result of MayFail into a few sentences for the operator.
func (x *index) summary(result *ompb.Safety) string {
	const unprotected = "Not protected against a disk failure: "
	// A tolerance is the number of disks, machines and racks that may fail.
	dataTolerance := result.Data   // of the objects alone; nil if there are none
	storeTolerance := result.Store // of the objects and the metadata together
	containers := x.Data

	switch {
	case result.UnreadableContainers > 0:
		return "Some data cannot be read."
	case result.Unknown:
		return Unknown().Summary
	case dataTolerance != nil && dataTolerance.Disks == 0:
		return unprotected + x.weakness("objects have", containers) + "."
	}

	var summary string
	if storeTolerance.Disks > 0 {
		summary = "Survives the loss of any " + describe(storeTolerance) + "."
	} else { // the objects were ruled out above, so the metadata is the weak part
		summary = unprotected + x.weakness("the metadata has", []Group{x.Metadata}) + "."
	}
	if dataTolerance != nil && !proto.Equal(dataTolerance, storeTolerance) {
		summary += " The data alone would survive the loss of any " + describe(dataTolerance) + "."
	}

	// A failure that destroys nothing may still leave too few servers for new writes.
	switch {
	case storeTolerance.Disks > 0 && x.hasSinglePointOfOutage(x.diskOf):
		summary += " The loss of 1 disk can stop uploads."
	case storeTolerance.Machines > 0 && x.hasSinglePointOfOutage(x.machineOf):
		summary += " The loss of 1 machine can stop uploads."
	}
	return summary
}

// hasSinglePointOfOutage reports whether requests would fail after the loss of a single failure domain that contains a
// datanode. domainOf maps each server, by its index in x.Servers, to its disk or its machine.
func (x *index) hasSinglePointOfOutage(domainOf domains) bool {
	serversByDomain := map[int][]int{}
	for server, domain := range domainOf {
		serversByDomain[domain] = append(serversByDomain[domain], server)
	}

	isDatanode := func(server int) bool { return x.Servers[server].Kind == Datanode }
	for _, lostServers := range serversByDomain {
		if slices.ContainsFunc(lostServers, isDatanode) && len(x.outages(lostServers)) > 0 {
			return true
		}
	}
	return false
}

// weakness explains why the failure of a single disk can destroy data, given that it can. Each group lists the copies
// of one container, or of the metadata. The result continues the words in subject, as in "the metadata has" + " only
// one copy".
func (x *index) weakness(subject string, groups []Group) string {
	for _, group := range groups {
		spareCopies := x.goodCopyCount(group) - group.Need
		switch {
		case spareCopies > 0:
			continue
		case spareCopies < 0:
			return subject + " too few copies that are known to be good"
		case group.Need == 1:
			return subject + " only one copy"
		default:
			return subject + " no redundancy left"
		}
	}
	// Every group can spare a copy, so the only explanation is that one disk takes several with it.
	return subject + " several copies on one disk"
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
