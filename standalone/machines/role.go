package machines

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Role is what the disks of a machine remember of its cluster. It changes only if machines are renamed or replaced.
type Role struct {
	Cluster string // the id that om has given to the store
	Host    string // of this machine
	OMs     []OM
}

// OM says on which machine an om runs.
type OM struct{ ID, Host string }

// FounderRole returns the role of the machine that creates a cluster, which includes where the cluster's three oms run.
// founder is that machine's own om. The remaining oms go to other machines, in the order of the topology.
func FounderRole(topology Topology, cluster string, founder OM) *Role {
	oms := []OM{founder}
	freeIDs := slices.DeleteFunc([]string{"om1", "om2", "om3"}, func(id string) bool { return id == founder.ID })
	for _, machine := range topology {
		if machine.Host != founder.Host && len(oms) < OMs {
			oms = append(oms, OM{ID: freeIDs[0], Host: machine.Host})
			freeIDs = freeIDs[1:]
		}
	}
	return &Role{Cluster: cluster, Host: founder.Host, OMs: oms}
}

// OMOn returns the id of the om on a machine, or "" if it has none.
func (r *Role) OMOn(host string) string {
	if i := slices.IndexFunc(r.OMs, func(om OM) bool { return om.Host == host }); i >= 0 {
		return r.OMs[i].ID
	}
	return ""
}

// OMAddresses returns the addresses of the oms, all of whose machines must be in the topology.
func (r *Role) OMAddresses(topology Topology) (addresses []string) {
	for _, om := range r.OMs {
		addresses = append(addresses, topology.Find(om.Host).Address(OMPortOffset))
	}
	return addresses
}

// Settings returns the configuration that lists the cluster's oms with their addresses and raft ports. It uses the same
// keys that an operator would set by hand, such as ozone.om.address.SERVICE.ID.
func (r *Role) Settings(topology Topology) map[string]string {
	const service = "store"
	settings := map[string]string{"ozone.om.service.ids": service, "ozone.om.internal.service.id": service}
	var ids []string
	for _, om := range r.OMs {
		m := topology.Find(om.Host)
		suffix := "." + service + "." + om.ID
		settings["ozone.om.address"+suffix] = m.Address(OMPortOffset)
		settings["ozone.om.ratis.port"+suffix] = strconv.Itoa(m.Port + RaftPortOffset)
		ids = append(ids, om.ID)
	}
	settings["ozone.om.nodes."+service] = strings.Join(ids, ",")
	return settings
}

// forMachine returns a copy of r for this machine, with an up-to-date list of the hosts that run the oms. r itself may
// be outdated or come from another machine, and is not modified.
//
// A Greeting is what a machine reports about itself at startup. own is this machine's. clusterMembers and newcomers are
// those of the machines inside and outside the cluster.
//
// If an om's host is no longer on the command line (own.Topology), forMachine looks for the om's new host, and fails if
// it cannot find one.
func (r *Role) forMachine(own Greeting, clusterMembers, newcomers []Greeting) (*Role, error) {
	role := &Role{Cluster: r.Cluster, Host: own.Host, OMs: slices.Clone(r.OMs)}

	// If a host was renamed, or has been replaced already, a cluster member may know the new name.
	var withoutHost []*OM // these point into role.OMs, so setting their Host updates the result
	for i := range role.OMs {
		om := &role.OMs[i]
		if own.Topology.Find(om.Host) != nil {
			continue
		}
		if host := reportedHostOfOM(om.ID, own.Topology, clusterMembers); host != "" {
			om.Host = host
		} else {
			withoutHost = append(withoutHost, om)
		}
	}
	if len(withoutHost) == 0 {
		return role, nil
	}

	// Otherwise the om moves to a new machine, if the choice is unambiguous. Only one of the three oms can begin empty,
	// because the other two must have the metadata.
	candidates := role.replacementHosts(newcomers)
	if len(withoutHost) > 1 || len(candidates) != 1 {
		return nil, fmt.Errorf("the command line lacks %s, which runs a metadata server: add it, or if it has a "+
			`new name, start it. If an empty machine replaces it, create an empty file "new" in a folder of that `+
			"machine only, and restart that machine", withoutHost[0].Host)
	}
	withoutHost[0].Host = candidates[0]
	return role, nil
}

// replacementHosts returns the new machines that could take over the om of a lost machine. Such a machine is empty, is
// marked as new by the operator, and has no om assigned to it yet.
func (r *Role) replacementHosts(newcomers []Greeting) (hosts []string) {
	for _, machine := range newcomers {
		isMarkedAndEmpty := machine.MarkedNew && !machine.hasData()
		hasOM := r.OMOn(machine.Host) != ""
		if isMarkedAndEmpty && !hasOM {
			hosts = append(hosts, machine.Host)
		}
	}
	return hosts
}

// reportedHostOfOM looks up the host of an om in the greetings of the cluster members. A greeting may be out of date,
// so a host counts only if it is in the topology. The result is the first such host, or "" if there is none.
func reportedHostOfOM(omID string, topology Topology, clusterMembers []Greeting) string {
	for _, greeting := range clusterMembers {
		if host := greeting.hostOfOM(omID); topology.Find(host) != nil {
			return host
		}
	}
	return ""
}

// hostOfOM returns the machine on which the om with this id runs, according to the sender of the greeting, or "".
func (g Greeting) hostOfOM(id string) string {
	for _, om := range g.Role.OMs {
		if om.ID != id {
			continue
		}
		// This is the sender's own om. If the sender was renamed, its Role has the old name, and g.Host the new one.
		if om.Host == g.Role.Host {
			return g.Host
		}
		return om.Host
	}
	return ""
}

// successorOf returns the host that has replaced this machine, or "" if there is none. This machine counts as replaced
// if it remembers running an om, but the other machine's greeting says that this om runs on a different host.
func successorOf(own, other Greeting) string {
	if !own.isClusterMember() || !other.isClusterMember() {
		return ""
	}
	omID := own.Role.OMOn(own.Host)
	reportedHost := other.hostOfOM(omID) // "" if this machine has no om

	// Only a host on this machine's command line (the topology) counts. That rules out "", and any outdated name that
	// the other machine still remembers.
	isInTopology := own.Topology.Find(reportedHost) != nil
	if reportedHost != own.Host && isInTopology {
		return reportedHost
	}
	return ""
}
