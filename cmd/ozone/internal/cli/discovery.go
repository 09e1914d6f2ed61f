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
//
// Stores that run on this machine publish their address and admin key in a file. If the command is meant for such a
// store, the result includes that address and key, so that the user need not configure them.
func (s *Session) StoreConfig(host string) (*conf.Config, error) {
	config, err := s.Config()
	if err != nil {
		return nil, err
	}
	localStores := discovery.Find(s.Running)
	if len(localStores) == 0 || configuresService(config) {
		return config, nil
	}
	addresses, err := s.omAddresses(config, host)
	if err != nil {
		return nil, err
	}

	isOnCommandLine := s.om != "" || host != ""
	userChoseAddress := isOnCommandLine || config.IsSet(OMAddressKey)
	if userChoseAddress {
		i := indexOfStore(localStores, addresses[0])
		if i < 0 {
			return config, nil // not a local store
		}
		return s.withRunningStore(config, localStores[i])
	}

	defaultAddress := addresses[0]
	store, err := s.defaultStore(localStores, defaultAddress)
	if err != nil {
		return nil, err
	}
	return s.withRunningStore(config, store)
}

// configuresService reports whether the settings define an om service, which is a named list of om addresses. An
// invalid definition counts too. Its error is reported later, when the command looks up the addresses.
func configuresService(config *conf.Config) bool {
	service, err := config.Service()
	return err != nil || service != ""
}

// defaultStore chooses among the stores that run on this machine, for a command that names no address.
//
// If only one store runs, it is chosen wherever it listens. If several run, the store at defaultAddress is chosen.
// Whenever the user could have meant another store, a note says which store is used.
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

// indexOfStore returns the index of the local store that an om address refers to, or -1.
func indexOfStore(stores []discovery.Store, address string) int {
	listensThere := func(store discovery.Store) bool { return SameOM(store.OM, address) }
	if i := slices.IndexFunc(stores, listensThere); i >= 0 {
		return i
	}

	// Nothing listens there. But when a store is extended from one machine to a cluster, the user's settings may still
	// have the default address from before. So take that address to mean the local server of a cluster.
	const defaultAddress = "localhost:9862"
	if SameOM(defaultAddress, address) {
		isInCluster := func(store discovery.Store) bool { return store.Cluster != nil }
		return slices.IndexFunc(stores, isInCluster)
	}
	return -1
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

// runningStore describes the store that the command calls, if that store runs on this machine. Otherwise it returns the
// zero value. host is the om in the command's URI, or "".
func (s *Session) runningStore(host string) discovery.Store {
	// Resolve the store's address again. The command has done so before, and has printed any notes and errors then.
	quiet := *s
	quiet.Err = io.Discard
	// Each local store announces itself, with the address of its om, in one of the folders s.Running. To compare
	// addresses, we need the om on this machine, even if the store is a cluster with several oms.
	quiet.ThisMachine = true
	addresses, _, err := quiet.OMs(host)
	if err != nil {
		return discovery.Store{}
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

// SameOM reports whether a command that dials dialAddress means the om that listens at listenAddress on this machine.
// Hosts such as localhost, 127.0.0.1 and 0.0.0.0 count as equal.
func SameOM(listenAddress, dialAddress string) bool {
	listenHost, listenPort, listenErr := net.SplitHostPort(listenAddress)
	dialHost, dialPort, dialErr := net.SplitHostPort(dialAddress)
	if listenErr != nil || dialErr != nil {
		return false
	}
	bothLocal := isLocal(listenHost) && isLocal(dialHost)
	sameHost := listenHost == dialHost || bothLocal
	return sameHost && listenPort == dialPort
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

// Listeners describes the URLs or addresses on which a server listens. It leaves out an address that is empty or equal
// to the previous one. It may modify the slice.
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
