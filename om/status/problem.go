package status

import (
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxItems is the largest number of things that a problem names.
const maxItems = 20

// problem returns a problem that affects the items. Programs use its kind, its count and its items. The sentences are
// for people: they are final, and no code compares or edits them.
func problem(kind string, severity ompb.Problem_Severity, title, meaning, action string, items []string) *ompb.Problem {
	count := uint64(len(items))
	if count > maxItems {
		items = append(items[:maxItems:maxItems], fmt.Sprintf("and %d more", count-maxItems))
	}
	return &ompb.Problem{
		Kind: kind, Count: count, Items: items,
		Severity: severity, Title: title, Meaning: meaning, Action: action,
	}
}

// warning returns a problem with some items, nil if there are none.
func warning(kind, title, meaning, action string, items []string) *ompb.Problem {
	if len(items) == 0 {
		return nil
	}
	return problem(kind, ompb.Problem_WARNING, title, meaning, action, items)
}

// ofContainers returns a problem that counts containers without naming them. Its title consists of the count, the noun
// and the condition, as in "2 containers without a good copy".
func ofContainers(kind string, severity ompb.Problem_Severity, count uint64,
	noun, condition, meaning, action string) *ompb.Problem {
	p := problem(kind, severity, plural(int(count), noun)+" "+condition, meaning, action, nil)
	p.Count = count
	return p
}

// choose returns the words for a cluster, or the words for a server with several disks. The owner of such a server
// handles disks, and cannot start or add a datanode.
func (f *Facts) choose(forCluster, forDisks string) string {
	if f.DisksNamed {
		return forDisks
	}
	return forCluster
}

// holder returns the operator's word for the place of one copy or shard.
func (f *Facts) holder() string { return f.choose("datanode", "disk") }

// allWork reports whether no datanode is down, failed or out of service.
func (f *Facts) allWork() bool { return len(f.working()) == len(f.Datanodes) }

// bringBack returns the first sentence of the advice for copies that are out of reach, with a space at its end. It
// returns "" if there is nothing to bring back.
func (f *Facts) bringBack() string {
	isOutOfReach := func(n fleet.Status) bool {
		return n.Health != fleet.Healthy || f.Silent[n.ID] || fleet.AllFailed(n.Disks)
	}
	if !slices.ContainsFunc(f.Datanodes, isOutOfReach) {
		return ""
	}
	return f.choose("Start the datanodes that are down. ", "Mount the missing disks. ")
}
