package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ReplicationReport is om's report about the redundancy of containers, as of Reported.
type ReplicationReport struct {
	Running     bool                // the replication manager is not stopped
	Ready       bool                // every datanode has reported, or is dead
	ByState     map[string]uint64   // containers
	ByHealth    map[string]uint64   // closed containers
	Samples     map[string][]uint64 // some ids, by health
	Orders      uint64              // running copies, repairs and removals
	BytesToCopy uint64              // estimated
	Reported    time.Time
	Balancer    Balancer
	Encoding    EncodingReport
}

// Balancer is the state of the container balancer.
type Balancer struct {
	Running                     bool
	Threshold                   float64 // fraction of a node's capacity
	MaxBytes                    uint64  // per iteration
	MovedBytes, MovedContainers uint64
	Iterations                  uint32
	Stopped                     string // why it ended
}

// Replication returns a report about redundancy, and about the work that restores it.
func (c *Client) Replication(ctx context.Context) (ReplicationReport, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.GetReplication{}))
	return replicationFrom(resp.GetReplication()), err
}

// RunReplication starts or stops the replication manager.
func (c *Client) RunReplication(ctx context.Context, run bool) error {
	action := ompb.ControlReplication_STOP
	if run {
		action = ompb.ControlReplication_START
	}
	return c.controlReplication(ctx, &ompb.ControlReplication{Action: action})
}

// StartBalancer starts the container balancer. Zero values mean om's defaults.
func (c *Client) StartBalancer(ctx context.Context, threshold float64, maxBytes uint64) error {
	return c.controlReplication(ctx, &ompb.ControlReplication{
		Action:   ompb.ControlReplication_START_BALANCER,
		Balancer: &ompb.Balancer{Threshold: threshold, MaxBytes: maxBytes},
	})
}

// StopBalancer stops the container balancer. Moves that have begun are finished.
func (c *Client) StopBalancer(ctx context.Context) error {
	return c.controlReplication(ctx, &ompb.ControlReplication{Action: ompb.ControlReplication_STOP_BALANCER})
}

func (c *Client) controlReplication(ctx context.Context, op *ompb.ControlReplication) error {
	_, err := c.submit(ctx, ompb.New(op))
	return err
}

func replicationFrom(r *ompb.ReplicationReport) ReplicationReport {
	b := r.GetBalancer()
	out := ReplicationReport{
		Running:     r.GetRunning(),
		Ready:       r.GetLeaderReady(),
		ByState:     r.GetByState(),
		ByHealth:    r.GetByHealth(),
		Samples:     map[string][]uint64{},
		Orders:      r.GetOrders(),
		BytesToCopy: r.GetBytesToCopy(),
		Reported:    fromNS(r.GetReportedNs()),
		Encoding:    encodingReportFrom(r.GetEncoding()),
		Balancer: Balancer{
			Running:         b.GetRunning(),
			Threshold:       b.GetThreshold(),
			MaxBytes:        b.GetMaxBytes(),
			MovedBytes:      b.GetMovedBytes(),
			MovedContainers: b.GetMovedContainers(),
			Iterations:      b.GetIterations(),
			Stopped:         b.GetStopped(),
		},
	}
	for health, s := range r.GetSamples() {
		out.Samples[health] = s.GetIds()
	}
	return out
}

// Assumption is a change that a plan takes for granted.
type Assumption struct {
	NodeStates map[string]string // operational states of datanodes, by id
	Balancer   *Balancer         // the balancer was started with this Threshold and MaxBytes
}

// PlannedStep is an order to a datanode, or a change of the datanodes of a container.
type PlannedStep struct {
	What      string // copy, repair, close, remove, adopt, delete; encode, rebuild, switch, discard
	Container uint64
	Node      string // id; "": om closes the container
	Source    string // id of the datanode to copy from; "": none
	Replaces  string // id of the datanode that loses the container; "": none
	Bytes     uint64 // estimated
	Scheme    string // encode, switch: the new one
}

// Plan returns what the replication manager would do now. It orders nothing. Errors: NotSupported if om
// is older.
func (c *Client) Plan(ctx context.Context, a Assumption) ([]PlannedStep, error) {
	plan := &ompb.Plan{NodeStates: a.NodeStates}
	if b := a.Balancer; b != nil {
		plan.Balancer = &ompb.Balancer{Threshold: b.Threshold, MaxBytes: b.MaxBytes}
	}
	op := &ompb.GetReplication{Plan: plan}
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return nil, err
	}
	if !resp.GetReplication().GetPlanned() {
		return nil, ozerr.New(ozerr.NotSupported, "this om cannot show plans: upgrade it first")
	}
	return mapSlice(resp.GetReplication().GetSteps(), func(s *ompb.PlannedStep) PlannedStep {
		return PlannedStep{
			What:      s.GetWhat(),
			Container: s.GetContainer(),
			Node:      s.GetNode(),
			Source:    s.GetSource(),
			Replaces:  s.GetReplaces(),
			Bytes:     s.GetBytes(),
			Scheme:    s.GetScheme(),
		}
	}), nil
}
