// Package omclient submits requests to om over the network. It finds the leader, and retries
// requests that may be repeated, until it has a response or the time is up. A mutating request
// carries a client id and a sequence number, so that om gives a repetition the first response.
// This package never changes them.
package omclient

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxHints bounds how many addresses of oms are learned from NOT_LEADER hints.
const maxHints = 16

// Options configure a Client; the zero value is usable.
type Options struct {
	Budget         time.Duration // for requests whose ctx has no deadline; 0 means 15 s
	AttemptTimeout time.Duration // for one attempt at one om, unless a disk is slow; 0 means 5 s
	MinBackoff     time.Duration // between attempts, doubled each time; 0 means 20 ms
	MaxBackoff     time.Duration // 0 means 250 ms
	SuspectAfter   time.Duration // without a response, the other oms are asked who leads; 0 means 500 ms
	// Majority is for servers. They use no om until more than half of the configured ones belong to the same
	// cluster, because a single one may be of another store. An om that was recovered alone is enough.
	Majority bool
	// Progress replaces the question to the oms about their slow disks, if this process writes om's log. Optional.
	Progress func() time.Time
	RPC      rpc.ClientOptions
	Log      zerolog.Logger // gets the addresses of oms that belong to another cluster
}

func (o Options) withDefaults() Options {
	o.Budget = cmp.Or(o.Budget, 15*time.Second)
	o.AttemptTimeout = cmp.Or(o.AttemptTimeout, 5*time.Second)
	o.MinBackoff = cmp.Or(o.MinBackoff, 20*time.Millisecond)
	o.MaxBackoff = cmp.Or(o.MaxBackoff, 250*time.Millisecond)
	o.SuspectAfter = cmp.Or(o.SuspectAfter, 500*time.Millisecond)
	o.RPC.Conns = cmp.Or(o.RPC.Conns, 1) // om gets no bulk data
	return o
}

// Client submits requests to the leader of one or several oms. It implements client.Submitter.
// It is safe for concurrent use.
type Client struct {
	opts       Options
	configured []*OM

	choice   atomic.Pointer[choice] // nil until an om has answered
	choosing ticks.Mutex            // held by findCluster

	leader atomic.Pointer[OM] // the om that answered last
	ctx    context.Context    // ends with Close
	cancel context.CancelFunc
	mu     sync.Mutex
	all    []*OM // configured, and those learned from hints
	closed bool
	wg     sync.WaitGroup // goroutines of watchForNewLeader and recheckCluster

	asking   ticks.Mutex // held while the oms are asked for the leader
	answered struct {    // the last response
		target  *OM
		askedAt time.Time
		leader  string
	}

	progress progress
}

// OM is one om, which may be the leader or not.
type OM struct {
	addr          string
	client        *Client
	rpc           atomic.Pointer[rpc.Client] // refuses an om of another cluster
	anyClusterRPC *rpc.Client                // for heartbeats, which contain the cluster
}

// New returns a client of the oms at addrs (host:port). It connects when first used.
func New(addrs []string, o Options) (*Client, error) {
	if len(addrs) == 0 {
		return nil, ozerr.New(ozerr.InvalidArgument, "no address of a metadata server is given")
	}
	c := &Client{opts: o.withDefaults()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	for _, a := range addrs {
		c.configured = append(c.configured, c.newOM(a))
	}
	c.all = slices.Clone(c.configured)
	c.leader.Store(c.configured[0])
	return c, nil
}

func (c *Client) newOM(addr string) *OM {
	o := &OM{addr: addr, client: c, anyClusterRPC: rpc.NewClient(addr, c.opts.RPC)}
	o.rpc.Store(o.connect())
	return o
}

// OMs returns the configured oms. A datanode sends heartbeats to each of them.
func (c *Client) OMs() []*OM { return slices.Clone(c.configured) }

// Close closes the connections. Running requests fail.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	all := slices.Clone(c.all)
	c.mu.Unlock()
	c.cancel()
	var errs []error
	for _, o := range all {
		errs = append(errs, o.rpc.Load().Close(), o.anyClusterRPC.Close())
	}
	c.wg.Wait()
	return errors.Join(errs...)
}

// Addr returns the om's address.
func (o *OM) Addr() string { return o.addr }

// Heartbeat sends a heartbeat to this om. It does not retry, because the next heartbeat follows soon.
func (o *OM) Heartbeat(ctx context.Context, hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
	var response dnpb.HeartbeatResponse
	if err := o.anyClusterRPC.Call(ctx, "om.Heartbeat", hb, &response); err != nil {
		return nil, err
	}
	return &response, nil
}

// Submit sends a request to this om, once. If the om belongs to another cluster than the client, it does
// not get the request, and the error is ozerr.NotLeader.
func (o *OM) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	// Make sure that the client has chosen its cluster. The id is not needed here: OM.greet compares it with the om's
	// cluster whenever o.rpc opens a connection.
	if _, err := o.client.Cluster(ctx); err != nil {
		return nil, err
	}
	var resp ompb.Response
	if err := o.rpc.Load().Call(ctx, "om.Submit", req, &resp); err != nil {
		return nil, err
	}
	if err := ozerr.FromProto(resp.GetError()); err != nil {
		return nil, err
	}
	return &resp, nil
}
