package safety

import (
	"fmt"
	"slices"
)

// domains maps each server to the number of its failure domain. Servers with the same number can fail together.
type domains []int

// anywhere marks a server whose failure domain is unknown, and which may therefore be in any domain.
const anywhere = -1

// newDomains puts servers into one domain if they have a key in common, directly or through other servers.
func newDomains(servers []Server, keys func(Server) []string) domains {
	d := make(domains, len(servers))
	first := map[string]int{} // the first server with each key
	for i, s := range servers {
		d[i] = i
		for _, key := range keys(s) {
			if other, seen := first[key]; seen {
				d[:i+1].merge(d[i], d[other]) // the later servers have no domain yet
			} else {
				first[key] = i
			}
		}
	}
	return d
}

func (d domains) merge(from, to int) {
	for i := range d {
		if d[i] == from {
			d[i] = to
		}
	}
}

// diskKeys names the file systems of a server. om does not know which disk of a datanode has a container, so all its
// disks count as one.
func diskKeys(s Server) (keys []string) {
	for _, d := range s.Disks {
		keys = append(keys, fileSystemKeys(s, d)...)
	}
	return keys
}

// fileSystemKeys returns a name for the file system of a disk, or none if it is unknown. A device number is unique only
// on one machine.
func fileSystemKeys(s Server, d Disk) []string {
	if d.Device == 0 {
		return nil
	}
	if s.BootID == "" {
		return []string{fmt.Sprintf("%d on %s", d.Device, s.Machine)}
	}
	return []string{fmt.Sprintf("%d on %s", d.Device, s.BootID)}
}

// nameMachines sets the machine of each server that has none configured, if one of the server's names
// is another server's machine name.
func nameMachines(servers []Server) {
	known := map[string]bool{}
	for _, s := range servers {
		known[s.Machine] = s.Machine != ""
	}
	for i, s := range servers {
		if at := slices.IndexFunc(s.Names, func(name string) bool { return known[name] }); at >= 0 && s.Machine == "" {
			servers[i].Machine = s.Names[at]
		}
	}
}

func machineKeys(s Server) (keys []string) {
	if s.BootID != "" {
		keys = append(keys, "kernel "+s.BootID)
	}
	if s.Machine != "" {
		keys = append(keys, "machine "+s.Machine)
	}
	return keys
}

// newRacks returns the racks of servers. A server without one is in the rack of its machine, if that is known.
func newRacks(servers []Server) domains {
	racks := newDomains(servers, func(s Server) []string {
		if s.Rack == "" {
			return machineKeys(s)
		}
		return append(machineKeys(s), "rack "+s.Rack)
	})
	// racks[i] is the domain of server i. If no server of a domain names a rack, the domain may be in any rack.
	named := map[int]bool{}
	for i, s := range servers {
		named[racks[i]] = named[racks[i]] || s.Rack != ""
	}
	for i, rack := range racks {
		if !named[rack] {
			racks[i] = anywhere
		}
	}
	return racks
}

// mayFail returns how many arbitrary domains may fail while at least need holders remain. In the worst case, the
// domains with the most holders fail first, and the first of them also contains all holders whose domain is unknown.
func (d domains) mayFail(holders []int, need int) (n uint32) {
	spare := len(holders) - need
	seen := make([]int, 0, 32)
	sizes := make([]int, 0, 32) // sizes[i] is the number of holders in the domain seen[i]
	for _, server := range holders {
		switch i := slices.Index(seen, d[server]); {
		case d[server] == anywhere:
			spare--
		case i < 0:
			seen = append(seen, d[server])
			sizes = append(sizes, 1)
		default:
			sizes[i]++
		}
	}
	slices.Sort(sizes)
	for _, size := range slices.Backward(sizes) {
		spare -= size
		if spare >= 0 {
			n++
		}
	}
	return n
}
