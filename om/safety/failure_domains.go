package safety

import (
	"fmt"
	"slices"
)

// domains maps each server to the number of its failure domain. Servers with the same number can fail together.
type domains []int

// anywhere marks a server whose failure domain is unknown, and which may therefore be in any domain.
const anywhere = -1

// newDomains groups servers that can fail together. keysOf names the things that a server depends on, such as its file
// systems. Servers are in one failure domain if they have a key in common, directly or through other servers.
//
// Element i of the result is the number of the domain of servers[i]. For example, three servers with the keys {a}, {b}
// and {a} yield [0, 1, 0].
func newDomains(servers []Server, keysOf func(Server) []string) domains {
	domainOf := make(domains, 0, len(servers))
	firstWithKey := map[string]int{}
	for i, server := range servers {
		domainOf = append(domainOf, i) // each server starts in a domain of its own
		for _, key := range keysOf(server) {
			if other, isShared := firstWithKey[key]; isShared {
				domainOf.merge(domainOf[i], domainOf[other])
			} else {
				firstWithKey[key] = i
			}
		}
	}
	return domainOf
}

// merge moves all servers of the domain from into the domain to.
func (d domains) merge(from, to int) {
	for i := range d {
		if d[i] == from {
			d[i] = to
		}
	}
}

// allFileSystemKeys names the file systems of a server. om does not know which disk of a datanode has a container, so
// all its disks count as one.
func allFileSystemKeys(s Server) (keys []string) {
	for _, d := range s.Disks {
		keys = append(keys, fileSystemKeys(s, d)...)
	}
	return keys
}

// fileSystemKeys returns a name for the file system of a disk, or none if it is unknown. A device number is unique only
// on one machine, so the name includes the boot id of the machine's kernel, or failing that, the machine's name.
func fileSystemKeys(s Server, d Disk) []string {
	if d.Device == 0 {
		return nil
	}
	if s.BootID == "" {
		return []string{fmt.Sprintf("%d on %s", d.Device, s.Machine)}
	}
	return []string{fmt.Sprintf("%d on %s", d.Device, s.BootID)}
}

// inferMachines fills in the machine of servers that have none configured, where their host names or addresses reveal
// it. For example, if a datanode is configured with the machine "host1", an om with the host name "host1" is on that
// machine too.
func inferMachines(servers []Server) {
	isMachine := map[string]bool{}
	for _, server := range servers {
		if server.Machine != "" {
			isMachine[server.Machine] = true
		}
	}

	for i, server := range servers {
		if server.Machine != "" {
			continue
		}
		for _, name := range server.Names {
			if isMachine[name] {
				servers[i].Machine = name
				break
			}
		}
	}
}

// machineKeys returns the strings that identify a server's machine. Two servers are on the same machine if they have
// one of these strings in common.
//
// All processes on one kernel see the same boot id, so it reveals a shared machine even if no name is configured.
func machineKeys(s Server) (keys []string) {
	if s.BootID != "" {
		keys = append(keys, "kernel "+s.BootID)
	}
	if s.Machine != "" {
		keys = append(keys, "machine "+s.Machine)
	}
	return keys
}

// newRacks groups servers by rack. Element i of the result is the number of the rack of servers[i], or the constant
// anywhere if that rack is unknown.
func newRacks(servers []Server) domains {
	// newDomains gives the same number to servers that share a key. With the machine among the keys, a server without a
	// configured rack joins the rack of the other servers on its machine.
	rackOf := newDomains(servers, func(server Server) []string {
		keys := machineKeys(server)
		if server.Rack != "" {
			keys = append(keys, "rack "+server.Rack)
		}
		return keys
	})

	// A group in which no server has a configured rack is just a machine, and could stand in any rack.
	isConfigured := map[int]bool{}
	for i, server := range servers {
		if server.Rack != "" {
			isConfigured[rackOf[i]] = true
		}
	}
	for i, rack := range rackOf {
		if !isConfigured[rack] {
			rackOf[i] = anywhere
		}
	}
	return rackOf
}

// mayFail returns how many failure domains may fail, whichever they are, so that enough copies of something survive.
// holders are the servers with a copy, and need is how many of them must remain.
func (d domains) mayFail(holders []int, need int) (tolerated uint32) {
	// Count the holders in each domain.
	seen := make([]int, 0, 32)
	sizes := make([]int, 0, 32) // sizes[i] is the number of holders in the domain seen[i]
	inUnknownDomain := 0
	for _, server := range holders {
		domain := d[server]
		if domain == anywhere {
			inUnknownDomain++
		} else if i := slices.Index(seen, domain); i >= 0 {
			sizes[i]++
		} else {
			seen = append(seen, domain)
			sizes = append(sizes, 1)
		}
	}

	// Assume the worst: the largest domains fail first, and the very first failure also takes all holders whose domain
	// is unknown.
	survivors := len(holders) - inUnknownDomain
	slices.Sort(sizes)
	for _, size := range slices.Backward(sizes) {
		survivors -= size
		if survivors < need {
			break
		}
		tolerated++
	}
	return tolerated
}
