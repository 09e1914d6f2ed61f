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
		m := line.Find(om.Host)
		suffix := "." + service + "." + om.ID
		settings["ozone.om.address"+suffix] = m.Address(OMPort)
		settings["ozone.om.ratis.port"+suffix] = strconv.Itoa(m.Port + RaftPort)
		ids = append(ids, om.ID)
	}
	settings["ozone.om.nodes."+service] = strings.Join(ids, ",")
	return settings
}

// forMachine returns the role of the machine own in the cluster of r. An om whose machine is not in the line has the
// machine that a member knows for it. Otherwise it goes to the replacement that the operator has marked among the
// newcomers. A replacement takes only one om, because the two others must have the metadata.
func (r *Role) forMachine(own Greeting, members, newcomers []Greeting) (*Role, error) {
	role := &Role{Cluster: r.Cluster, Host: own.Host, OMs: slices.Clone(r.OMs)}
	var vacant []*OM
	for i, om := range role.OMs {
		if own.Line.Find(om.Host) != nil {
			continue
		}
		if host := presentHost(om.ID, own.Line, members); host != "" {
			role.OMs[i].Host = host
		} else {
			vacant = append(vacant, &role.OMs[i])
		}
	}
	if len(vacant) == 0 {
		return role, nil
	}
	replacements := slices.DeleteFunc(slices.Clone(newcomers), func(g Greeting) bool {
		return !g.MarkedNew || g.Data != "" || role.OMOn(g.Host) != ""
	})
	if len(vacant) > 1 || len(replacements) != 1 {
		return nil, fmt.Errorf("the line lacks %s, which runs a metadata server: add it, or if it has a new name, "+
			`start it. If an empty machine replaces it, create an empty file "new" in a folder of that machine only, `+
			"and restart that machine", vacant[0].Host)
	}
	vacant[0].Host = replacements[0].Host
	return role, nil
}

// presentHost returns the machine of the line on which the members know an om, or "".
func presentHost(id string, line Line, members []Greeting) string {
	for _, g := range members {
		if host := g.hostOfOM(id); line.Find(host) != nil {
			return host
		}
	}
	return ""
}

// hostOfOM returns the machine on which a member knows an om, or "". The member itself may have been renamed.
func (g Greeting) hostOfOM(id string) string {
	for _, om := range g.Role.OMs {
		if om.ID == id && om.Host == g.Role.Host {
			return g.Host
		} else if om.ID == id {
			return om.Host
		}
	}
	return ""
}

// successorOf returns the machine of the line that runs the om of the member own, according to another member. The
// result is "" if own has not been replaced.
func successorOf(own, other Greeting) string {
	if own.Role == nil || other.Role == nil {
		return ""
	}
	if host := other.hostOfOM(own.Role.OMOn(own.Host)); host != own.Host && own.Line.Find(host) != nil {
		return host
	}
	return ""
}
