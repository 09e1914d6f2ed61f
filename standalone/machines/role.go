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

// FounderRole returns the role of the machine whose om has the metadata. The first other machines get the other oms.
func FounderRole(topology Topology, cluster string, founder OM) *Role {
	role := &Role{Cluster: cluster, Host: founder.Host, OMs: []OM{founder}}
	freeIDs := slices.DeleteFunc([]string{"om1", "om2", "om3"}, func(id string) bool { return id == founder.ID })
	for _, m := range topology {
		if m.Host != founder.Host && len(role.OMs) < OMs {
			// role.OMs begins with the founder, which has taken none of the free ids.
			role.OMs = append(role.OMs, OM{ID: freeIDs[len(role.OMs)-1], Host: m.Host})
		}
	}
	return role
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
		addresses = append(addresses, topology.Find(om.Host).Address(OMPort))
	}
	return addresses
}

// Settings returns the settings that name the oms, as the operator of separate servers writes them.
func (r *Role) Settings(topology Topology) map[string]string {
	const service = "store"
	settings := map[string]string{"ozone.om.service.ids": service, "ozone.om.internal.service.id": service}
	var ids []string
	for _, om := range r.OMs {
		m := topology.Find(om.Host)
		suffix := "." + service + "." + om.ID
		settings["ozone.om.address"+suffix] = m.Address(OMPort)
		settings["ozone.om.ratis.port"+suffix] = strconv.Itoa(m.Port + RaftPort)
		ids = append(ids, om.ID)
	}
	settings["ozone.om.nodes."+service] = strings.Join(ids, ",")
	return settings
}

// forMachine returns this machine's role in the cluster of r. It also finds a new host for each om whose machine has
// left the topology. A cluster member may know that host already. Otherwise it is the newcomer that the operator has
// marked as the replacement. Only one om can be replaced, because the two others must have the metadata.
func (r *Role) forMachine(own Greeting, members, newcomers []Greeting) (*Role, error) {
	role := &Role{Cluster: r.Cluster, Host: own.Host, OMs: slices.Clone(r.OMs)}
	var vacant []int // the indexes of the oms without a machine
	for i, om := range role.OMs {
		if own.Topology.Find(om.Host) != nil {
			continue
		}
		if host := presentHost(om.ID, own.Topology, members); host != "" {
			role.OMs[i].Host = host
		} else {
			vacant = append(vacant, i)
		}
	}
	if len(vacant) == 0 {
		return role, nil
	}
	var replacements []string
	for _, g := range newcomers {
		isMarkedAndEmpty := g.MarkedNew && g.Data == ""
		if isMarkedAndEmpty && role.OMOn(g.Host) == "" {
			replacements = append(replacements, g.Host)
		}
	}
	if len(vacant) > 1 || len(replacements) != 1 {
		return nil, fmt.Errorf("the command line lacks %s, which runs a metadata server: add it, or if it has a "+
			`new name, start it. If an empty machine replaces it, create an empty file "new" in a folder of that `+
			"machine only, and restart that machine", role.OMs[vacant[0]].Host)
	}
	role.OMs[vacant[0]].Host = replacements[0]
	return role, nil
}

// presentHost returns the machine of the topology on which the cluster members know an om, or "".
func presentHost(id string, topology Topology, members []Greeting) string {
	for _, g := range members {
		if host := g.hostOfOM(id); topology.Find(host) != nil {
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

// successorOf returns the machine that has replaced own: the one on which, according to the member other, the om of own
// now runs. The result is "" if own has not been replaced, or if that machine is not in its topology.
func successorOf(own, other Greeting) string {
	if own.Role == nil || other.Role == nil {
		return ""
	}
	ownOM := own.Role.OMOn(own.Host)
	host := other.hostOfOM(ownOM)
	if host != own.Host && own.Topology.Find(host) != nil {
		return host
	}
	return ""
}
