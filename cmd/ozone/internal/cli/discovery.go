package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/discovery"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
)

// StoreConfig returns the configuration for calls to a store. host is the om in the command's URI, or "".
// A store on this machine announces its address and its admin key. If the command goes to such a store, both are added.
func (s *Session) StoreConfig(host string) (*conf.Config, error) {
	c, err := s.Config()
	if err != nil {
		return nil, err
	}
	stores := discovery.Find(s.Running)
	service, err := c.Service()
	if err != nil {
		return c, nil // OMs reports the error
	}
	if len(stores) == 0 || service != "" { // a configured service names its oms itself
		return c, nil
	}
	addresses, err := s.omAddresses(c, host)
	if err != nil {
		return nil, err
	}
	isOnCommandLine := s.om != "" || host != ""
	if !isOnCommandLine && !c.IsSet(OMAddressKey) { // addresses[0] is only the default
		store, err := s.defaultStore(stores, addresses[0])
		if err != nil {
			return nil, err
		}
		return s.withRunningStore(c, store)
	}
	if i := indexOfStore(stores, addresses[0]); i >= 0 {
		return s.withRunningStore(c, stores[i])
	}
	return c, nil
}

// defaultStore chooses a running store for a command that names no address. A single store is used wherever it listens.
// Of several stores, only the one at the default address is. If the user could mean another, it prints its choice.
func (s *Session) defaultStore(stores []discovery.Store, defaultAddress string) (discovery.Store, error) {
	atDefault := indexOfStore(stores, defaultAddress)
	if len(stores) == 1 {
		// A store in Docker does not announce itself, but may listen at the default address.
		if atDefault < 0 && s.hasListener(defaultAddress) {
			fmt.Fprintf(s.Err, "Using the store in %s. All that are running: %s, --om %s (perhaps in Docker)\n",
				stores[0].Data, choices(stores), ForPeople(defaultAddress))
		}
		return stores[0], nil
	}
	if atDefault < 0 {
		return discovery.Store{}, ozerr.New(ozerr.InvalidArgument,
			"several stores are running, choose one: %s", choices(stores))
	}
	fmt.Fprintf(s.Err, "Using the store in %s. All that are running: %s\n", stores[atDefault].Data, choices(stores))
	return stores[atDefault], nil
}

// indexOfStore returns the index of the store whose om has this address, or -1.
func indexOfStore(stores []discovery.Store, address string) int {
	i := slices.IndexFunc(stores, func(r discovery.Store) bool { return SameOM(r.OM, address) })
	if i < 0 && SameOM("localhost:9862", address) {
		// A server that has grown into a cluster may still have the default address in its settings.
		return slices.IndexFunc(stores, func(r discovery.Store) bool { return r.Cluster != nil })
	}
	return i
}

func (s *Session) hasListener(address string) bool { return s.Listens != nil && s.Listens(address) }

// withRunningStore adds the addresses and the admin key that a store has announced to c, and returns c.
func (s *Session) withRunningStore(c *conf.Config, store discovery.Store) (*conf.Config, error) {
	settings := map[string]string{OMAddressKey: store.OM}
	// A store on several machines also announces the settings that name all its oms. Commands use those, unless they
	// are meant for the server on this machine.
	if !s.ThisMachine {
		maps.Copy(settings, store.Cluster)
	}
	if key := store.AdminKey; key != "" && !c.IsSet("ozone.admin.key.file") {
		if store.KeyLost {
			return nil, ozerr.New(ozerr.Unavailable, "the server runs, but no disk has an intact copy of its admin "+
				"key, such as %s: mount lost disks again, or put a good copy of the key there", key)
		}
		settings["ozone.admin.key.file"] = key
	}
	for name, value := range settings {
		if err := c.Set(name, value, "running store"); err != nil {
			return nil, ozerr.Wrap(ozerr.InvalidArgument, err, "the running store in %s", store.Data)
		}
	}
	return c, nil
}

// RunningS3 returns the URL of S3 of the store that a command calls, if that store has announced itself on this
// machine, or else "". host is as in StoreConfig.
func (s *Session) RunningS3(host string) string { return ForPeople(s.runningStore(host).S3) }

// runningStore finds the command's store among those that run on this machine, and returns its announcement.
// For any other store, it returns the zero value. host is the om in the command's URI, or "".
func (s *Session) runningStore(host string) discovery.Store {
	quiet := *s
	quiet.Err = io.Discard   // the command has already said which store it uses
	quiet.ThisMachine = true // store.OM below is the address of this machine, not those of the cluster's oms
	addresses, _, err := quiet.OMs(host)
	if err != nil {
		return discovery.Store{} // the command has already reported that
	}
	for _, store := range discovery.Find(s.Running) {
		if SameOM(store.OM, addresses[0]) {
			return store
		}
	}
	return discovery.Store{}
}

// listens reports whether a program on this machine accepts connections at an address.
func listens(address string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	return dialOnce(ctx, new(rpc.TCP), address) == nil
}

// choices lists the flag for each store.
func choices(stores []discovery.Store) string {
	var out []string
	for _, r := range stores {
		out = append(out, fmt.Sprintf("--om %s (%s)", ForPeople(r.OM), r.Data))
	}
	return strings.Join(out, ", ")
}

// SameOM reports whether two addresses name the same om. here is that of a store on this machine, and called is the one
// that a command uses. Local hosts count as equal.
func SameOM(here, called string) bool {
	host, port, err := net.SplitHostPort(here)
	calledHost, calledPort, calledErr := net.SplitHostPort(called)
	if err != nil || calledErr != nil {
		return false
	}
	bothLocal := isLocal(host) && isLocal(calledHost)
	sameHost := host == calledHost || bothLocal
	return sameHost && port == calledPort
}

func isLocal(host string) bool {
	ip := net.ParseIP(host)
	if ip == nil {
		return host == "localhost"
	}
	return ip.IsLoopback() || ip.IsUnspecified()
}

// ForPeople replaces an unspecified IP address with localhost, in a URL or in host:port.
func ForPeople(address string) string {
	prefix := ""
	if scheme, _, isURL := strings.Cut(address, "://"); isURL {
		prefix = scheme + "://"
	}
	host, port, err := net.SplitHostPort(strings.TrimPrefix(address, prefix))
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return address
	}
	return prefix + net.JoinHostPort("localhost", port)
}

// Listeners describes the URLs or addresses on which a server listens, without empty and repeated ones.
func Listeners(addresses ...string) string {
	var described []string
	for _, address := range slices.Compact(addresses) {
		// ForPeople changes only an address such as 0.0.0.0:9000, which becomes localhost:9000.
		if local := ForPeople(address); local != address {
			described = append(described, local+" (listens on all interfaces)")
		} else if address != "" {
			described = append(described, address)
		}
	}
	return strings.Join(described, " ")
}
