package client

import (
	"cmp"
	"context"
	"time"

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
	Balancer    *ompb.Balancer
	Encoding    EncodingReport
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
		Balancer:    r.GetBalancer(),
	}
	for health, s := range r.GetSamples() {
		out.Samples[health] = s.GetIds()
	}
	return out
}

// Plan returns what the replication manager would do now, if the changes in assumed were made. It orders nothing.
func (c *Client) Plan(ctx context.Context, assumed *ompb.Plan) ([]*ompb.PlannedStep, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.GetReplication{Plan: cmp.Or(assumed, &ompb.Plan{})}))
	return resp.GetReplication().GetSteps(), err
}
