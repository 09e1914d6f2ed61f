package conf

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
)

// OM holds the addresses of one om of the cluster.
type OM struct {
	ID      string // ozone.om.node.id of that om
	Address string // host:port for RPC
	Raft    string // host:port for its peers; "" for an om without peers
}

// collidesWith reports whether two oms have the same id or share an address.
func (om OM) collidesWith(other OM) bool {
	sharesAddress := om.Address == other.Address || om.Raft == other.Raft
	return om.ID == other.ID || sharesAddress
}

// Service returns the name of the service that the oms form (ozone.om.service.ids). It is "" for a
// single om without a service.
func (c *Config) Service() (string, error) {
	ids := c.Strings("ozone.om.service.ids")
	own := c.String("ozone.om.internal.service.id")
	switch {
	case own != "" && !slices.Contains(ids, own):
		return "", fmt.Errorf("ozone.om.internal.service.id is %s, which is not in ozone.om.service.ids", own)
	case own != "":
		return own, nil
	case len(ids) > 1:
		return "", fmt.Errorf(
			"ozone.om.service.ids lists %d services; ozone.om.internal.service.id must say which is this one", len(ids))
	case len(ids) == 1:
		return ids[0], nil
	}
	return "", nil
}

// OMs returns the oms of this cluster. With a service, these are the oms in ozone.om.nodes.SERVICE
// with their addresses from ozone.om.address.SERVICE.NODE. Without one, it is the om at
// ozone.om.address.
func (c *Config) OMs() ([]OM, error) {
	service, err := c.Service()
	if err != nil {
		return nil, err
	}
	if service == "" {
		return []OM{{ID: c.String("ozone.om.node.id"), Address: c.Dial("ozone.om.address")}}, nil
	}
	key := "ozone.om.nodes." + service
	if !c.isKnownAndSet(key) {
		return nil, fmt.Errorf(
			"%s is not set: it names the metadata servers of service %s, such as om1,om2,om3", key, service)
	}
	var oms []OM
	for _, id := range c.Strings(key) {
		om, err := c.omNode(service, id)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(oms, om.collidesWith) {
			return nil, fmt.Errorf("%s: %s has the name or an address of another metadata server", key, id)
		}
		oms = append(oms, om)
	}
	if len(oms) == 0 {
		return nil, fmt.Errorf("%s names no metadata server", key)
	}
	return oms, nil
}

// isKnownAndSet is like IsSet, but returns false if there is no key with that name. This happens, for
// example, if the id of an om contains a dot.
func (c *Config) isKnownAndSet(name string) bool {
	_, ok := find(name)
	return ok && c.IsSet(name)
}

// omNode returns the addresses of one om of a service.
func (c *Config) omNode(service, id string) (OM, error) {
	suffix := "." + service + "." + id
	key := "ozone.om.address" + suffix
	if !c.isKnownAndSet(key) {
		return OM{}, fmt.Errorf("%s is not set", key)
	}
	om := OM{ID: id, Address: c.Dial(key)}
	host, _, err := net.SplitHostPort(om.Address)
	if err != nil {
		return OM{}, fmt.Errorf("%s: %w", key, err)
	}
	port := c.Int("ozone.om.ratis.port")
	if own := "ozone.om.ratis.port" + suffix; c.isKnownAndSet(own) {
		port = c.Int(own)
	}
	om.Raft = net.JoinHostPort(host, strconv.Itoa(port))
	return om, nil
}

// OMAddresses returns the RPC addresses of the cluster's oms.
func (c *Config) OMAddresses() ([]string, error) {
	oms, err := c.OMs()
	var addresses []string
	for _, om := range oms {
		addresses = append(addresses, om.Address)
	}
	return addresses, err
}

// OwnOM returns the om whose id is ozone.om.node.id, which this process runs, and all oms. With a
// service the id must be set, so that an om cannot take the identity of another one by mistake.
func (c *Config) OwnOM() (own OM, all []OM, err error) {
	if all, err = c.OMs(); err != nil {
		return OM{}, nil, err
	}
	service, err := c.Service()
	if err != nil {
		return OM{}, nil, err
	}
	if service != "" && !c.IsSet("ozone.om.node.id") {
		return OM{}, nil, errors.New(
			"ozone.om.node.id is not set: it says which metadata server of the service this one is")
	}
	id := c.String("ozone.om.node.id")
	i := slices.IndexFunc(all, func(o OM) bool { return o.ID == id })
	if i < 0 {
		return OM{}, nil, fmt.Errorf("ozone.om.node.id is %s, which is not in ozone.om.nodes.%s", id, service)
	}
	return all[i], all, nil
}

// OMHTTPKey returns the key with the address of the web pages of the om that this process runs.
func (c *Config) OMHTTPKey() (string, error) {
	const commonKey = "ozone.om.http-address"
	service, err := c.Service()
	if err != nil || service == "" {
		return commonKey, err
	}
	ownKey := commonKey + "." + service + "." + c.String("ozone.om.node.id")
	if c.isKnownAndSet(ownKey) { // it overrides the key for all oms
		return ownKey, nil
	}
	return commonKey, nil
}
