package machines

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Role is what the disks of a machine remember of its cluster. It changes only if machines are renamed.
type Role struct {
	Cluster string // the id that om has given to the store
	Host    string // of this machine
	OMs     []OM
}

// OM says on which machine an om runs.
type OM struct{ ID, Host string }

// FounderRole returns the role of the machine whose om has the metadata. The first other machines get the other oms.
func FounderRole(line Line, cluster string, founder OM) *Role {
	role := &Role{Cluster: cluster, Host: founder.Host, OMs: []OM{founder}}
	ids := slices.DeleteFunc([]string{"om1", "om2", "om3"}, func(id string) bool { return id == founder.ID })
	for _, m := range line {
		if m.Host != founder.Host && len(role.OMs) < OMs {
			role.OMs = append(role.OMs, OM{ID: ids[len(role.OMs)-1], Host: m.Host})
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

// OMAddresses returns the addresses of the oms, all of whose machines must be in the line.
func (r *Role) OMAddresses(line Line) (addresses []string) {
	for _, om := range r.OMs {
		addresses = append(addresses, line.Find(om.Host).Address(OMPort))
	}
	return addresses
}

// Settings returns the settings that name the oms, as the operator of separate servers writes them.
func (r *Role) Settings(line Line) map[string]string {
	const service = "store"
	settings := map[string]string{"ozone.om.service.ids": service, "ozone.om.internal.service.id": service}
	var ids []string
	for _, om := range r.OMs {
		m, suffix := line.Find(om.Host), "."+service+"."+om.ID
		settings["ozone.om.address"+suffix] = m.Address(OMPort)
		settings["ozone.om.ratis.port"+suffix] = strconv.Itoa(m.Port + RaftPort)
		ids = append(ids, om.ID)
	}
	settings["ozone.om.nodes."+service] = strings.Join(ids, ",")
	return settings
}

// forMachine returns the role of the machine own in the cluster of r. An om whose machine is not in the line is looked
// for among the members, which may have new names.
func (r *Role) forMachine(own Greeting, members []Greeting) (*Role, error) {
	role := &Role{Cluster: r.Cluster, Host: own.Host, OMs: slices.Clone(r.OMs)}
	for i, om := range role.OMs {
		if own.Line.Find(om.Host) != nil {
			continue
		}
		renamed := slices.IndexFunc(members, func(g Greeting) bool { return g.Role.OMOn(g.Role.Host) == om.ID })
		if renamed < 0 {
			return nil, fmt.Errorf("the line lacks %s, which runs a metadata server: add it, "+
				"or if it has a new name, start it", om.Host)
		}
		role.OMs[i].Host = members[renamed].Host
	}
	return role, nil
}
