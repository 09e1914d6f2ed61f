// Package problems is the catalogue of everything that can be wrong with a store. The status, the console, the metric
// for alerts, the log and docs/reference/problems.md all take their words from it.
//
// A server that detects a problem describes the facts as a Found. Arrange groups the problems by their causes, and a
// Watch turns them into the metric and the log.
package problems

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Kind names a problem for programs. Unlike the sentences, a kind is the same in every release.
type Kind string

// The severities.
const (
	Warning = ompb.Problem_WARNING // should be repaired soon
	Error   = ompb.Problem_ERROR   // objects cannot be read or written, or are in immediate danger
)

// Entry declares a kind.
type Entry struct {
	Kind     Kind
	Severity ompb.Problem_Severity
	// Counts is a noun whose number begins the title: "disk" with the title "lost" gives "2 disks lost".
	Counts  string
	Title   string
	Meaning string
	Advice  Advice
	// Causes are the kinds that explain this one, the most likely first. See Arrange.
	Causes []Kind

	// The owner of one server with several disks handles disks, and cannot start or add a datanode. These fields
	// replace Advice and Counts there, if they are set.
	AdviceForOneServer Advice
	CountsOnOneServer  string
}

// Section is a group of entries on the reference page.
type Section struct {
	Title   string
	Entries []Entry
}

// Sections returns the catalogue, which callers must not change. Danger to data comes first, and the status lists
// problems of the same severity in this order.
func Sections() []Section {
	return []Section{
		{"Data and metadata", dataEntries[:]},
		{"Disks, machines and redundancy", hardwareEntries[:]},
		{"Backup, replication and undo", backupEntries[:]},
		{"Space and load", spaceEntries[:]},
		{"Events and logs", deliveryEntries[:]},
		{"Access", accessEntries[:]},
		{"Settings", setupEntries[:]},
	}
}

// Catalogue returns the entries of all sections.
func Catalogue() (all []Entry) {
	for _, section := range Sections() {
		all = append(all, section.Entries...)
	}
	return all
}

// orAbsentHardware returns some kinds, followed by those that take space away until a disk or a machine returns.
func orAbsentHardware(first ...Kind) []Kind {
	isGoneForGood := func(k Kind) bool { return k == DisksRebuilding }
	return slices.Concat(first, slices.DeleteFunc(lostHardware(), isGoneForGood))
}

// lostHardware returns the kinds that put copies out of reach, followed by some others.
func lostHardware(others ...Kind) []Kind {
	lost := []Kind{
		TooManyDisksLost, DisksLost, MachinesDown, DisksRebuilding,
		DisksFailed, DisksUnresponsive, DatanodesDown, DatanodesSilent,
	}
	return slices.Concat(lost, others)
}

// lookUp returns the entry of a kind, and its position in the catalogue. An unknown kind, which a newer release may
// report, gets an empty entry and the position after all known kinds.
func (k Kind) lookUp() (_ Entry, position int) {
	for _, section := range Sections() {
		for _, entry := range section.Entries {
			if entry.Kind == k {
				return entry, position
			}
			position++
		}
	}
	return Entry{}, position
}

// Reference returns where the documentation describes the kind.
func (k Kind) Reference() string { return "docs/reference/problems.md#" + string(k) }

// GeneralTitle returns the title with "N" for the number.
func (e Entry) GeneralTitle() string {
	if e.Counts == "" {
		return e.Title
	}
	return "N " + e.Counts + "s " + e.Title
}
