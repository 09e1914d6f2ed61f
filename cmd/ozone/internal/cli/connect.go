package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
)

// OMBudget is how long a request waits for an om that makes no progress. It covers a change of leader.
const OMBudget = 6 * time.Second

// Connector opens a connection to one of the oms and returns it with the function that closes it. It fails within
// seconds if no om answers. key is the admin key, nil for an open store.
type Connector func(ctx context.Context, oms []string, key []byte) (*client.Client, func() error, error)

// ConnectWithin returns a Connector that uses the network. Requests
// to om fail after budget without progress.
func ConnectWithin(budget time.Duration) Connector {
	return func(ctx context.Context, oms []string, key []byte) (*client.Client, func() error, error) {
		tcp := new(rpc.TCP)
		first, err := probe(ctx, tcp, oms)
		began := time.Now()
		hasTimeLeft := func() bool { return ctx.Err() == nil && time.Since(began) < budget }
		for rpc.IsLateName(err) && hasTimeLeft() { // a slow lookup of the name does not mean that om is down
			first, err = probe(ctx, tcp, oms)
		}
		if err != nil {
			return nil, nil, err
		}
		// The client begins with the om that has answered.
		others := slices.DeleteFunc(slices.Clone(oms), func(a string) bool { return a == first })
		oms = append([]string{first}, others...)
		network := rpc.ClientOptions{Key: key, Dial: tcp.Dial}
		om, err := omclient.New(oms, omclient.Options{Budget: budget, RPC: network})
		if err != nil {
			return nil, nil, err
		}
		cfg := client.DefaultConfig()
		cfg.OMTimeout = budget
		datanodes := dnclient.NewPool(dnclient.Options{RPC: rpc.ClientOptions{Key: key, Dial: datanodeDialer(tcp)}})
		c := client.New(om, datanodes, cfg)
		closeAll := func() error { return errors.Join(c.Close(), datanodes.Close(), om.Close()) }
		return c, closeAll, nil
	}
}

// datanodeDialError is a failed connection to a datanode, for which Report adds advice.
type datanodeDialError struct{ error }

func (e datanodeDialError) Unwrap() error { return e.error }

func datanodeDialer(tcp *rpc.TCP) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := tcp.Dial(ctx, address)
		if err != nil {
			return nil, datanodeDialError{err}
		}
		return conn, nil
	}
}

// dialTimeout limits the wait for an om that does not accept connections.
const dialTimeout = 3 * time.Second

// OMAddressKey is the configuration key of om's address.
const OMAddressKey = "ozone.om.address"

// Config loads the configuration that the global flags select and prints its warnings.
func (s *Session) Config() (*conf.Config, error) { return s.loadConfig(0) }

// ServerConfig is Config for a command that runs a store, see conf.Options.IsServer.
func (s *Session) ServerConfig() (*conf.Config, error) { return s.loadConfig(conf.RoleStore) }

func (s *Session) loadConfig(role conf.Role) (*conf.Config, error) {
	c, err := conf.Load(conf.Options{File: s.confPath, Defines: s.defines, Environ: s.Vars,
		IsServer: role != 0, Role: role})
	if err != nil {
		return nil, ozerr.Wrap(ozerr.InvalidArgument, err, "configuration")
	}
	for _, w := range c.Warnings() {
		fmt.Fprintln(s.Err, "Warning:", w)
	}
	return c, nil
}

// OMs returns the addresses of om and the admin key, which is nil in open mode. host comes from a URI.
func (s *Session) OMs(host string) (addresses []string, key []byte, err error) {
	c, err := s.StoreConfig(host)
	if err != nil {
		return nil, nil, err
	}
	if addresses, err = s.omAddresses(c, host); err != nil {
		return nil, nil, err
	}
	key, err = AdminKey(c)
	return addresses, key, err
}

// omAddresses returns the addresses of the metadata servers (oms) that a command should call. The flag --om takes
// precedence over uriHost, the host in the command's URI. Without either, the configuration decides.
func (s *Session) omAddresses(c *conf.Config, uriHost string) ([]string, error) {
	service, err := c.Service() // the name of a configured group of oms, or ""
	if err != nil {
		return nil, ozerr.Wrap(ozerr.InvalidArgument, err, "configuration")
	}
	if uriHost == service {
		uriHost = "" // not a real host: the URI just refers to the configured group
	}
	override := cmp.Or(s.om, uriHost)

	if override == "" && service != "" {
		oms, err := c.OMAddresses()
		return oms, ozerr.Wrap(ozerr.InvalidArgument, err, "configuration")
	}

	// We call a single om. An override without a port takes that of the configured address.
	if _, _, err := net.SplitHostPort(override); err == nil {
		return []string{override}, nil
	}
	configured := c.Dial(OMAddressKey)
	_, defaultPort, err := net.SplitHostPort(configured)
	if err != nil {
		return nil, ozerr.New(ozerr.InvalidArgument,
			"no metadata server is configured: set %s or use --om host:port", OMAddressKey)
	}
	if override != "" {
		return []string{withPort(override, defaultPort)}, nil
	}
	return []string{configured}, nil
}

// withPort appends port to host. An IPv6 address may come with or without brackets.
func withPort(host, port string) string {
	return net.JoinHostPort(strings.Trim(host, "[]"), port)
}

// probe returns the first of the addresses that accepts a connection. The client itself retries
// for longer, because an om may be restarting; probe reports a wrong address within seconds.
func probe(ctx context.Context, tcp *rpc.TCP, oms []string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	type result struct {
		address string
		err     error
	}
	results := make(chan result, len(oms))
	for _, address := range oms {
		go func() { results <- result{address, dialOnce(ctx, tcp, address)} }()
	}
	var failed []error
	for range oms {
		r := <-results
		if r.err == nil {
			return r.address, nil
		}
		failed = append(failed, r.err)
	}
	return "", &ozerr.Error{
		Code: ozerr.Unavailable,
		Message: fmt.Sprintf(
			"no metadata server answers at %s; "+
				"is it running? (see \"systemctl status ozone\"; \"ozone local run\" starts a test store; "+
				"--om host:port names another)",
			strings.Join(oms, ", ")),
		Err: errors.Join(failed...),
	}
}

func dialOnce(ctx context.Context, tcp *rpc.TCP, address string) error {
	c, err := tcp.Dial(ctx, address)
	if err != nil {
		return err
	}
	return c.Close()
}
