package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ClusterStatus contains the problems of the cluster, and its used and free space.
type ClusterStatus struct {
	Problems []Problem // the worst first; empty if everything is fine

	Objects, ObjectBytes                uint64 // all versions, without replicas
	UsedBytes, FreeBytes, CapacityBytes uint64 // of the datanodes' disks
	// When the disks will be full at the present rate; zero: unknown or far away.
	Full           time.Time
	OMs, Datanodes int
	History        []SpaceSample // of at most a week, the oldest first
	Copies         int           // copies and repairs of containers that are in progress
	CopyBytes      uint64        // of these, estimated
	Encoding       EncodingReport
}

// SpaceSample is the used space on the datanodes' disks at some time.
type SpaceSample struct {
	Time      time.Time
	UsedBytes uint64
}

// Problem is something that needs the operator's attention.
type Problem struct {
	Error   bool // objects cannot be read or written; otherwise it is a warning
	Title   string
	Meaning string
	Action  string   // what to do
	Items   []string // what is affected
}

// ReportProblems adds problems that a server has found to the status of the cluster. They replace
// the last report of that server, and disappear after some minutes.
func (c *Client) ReportProblems(ctx context.Context, source string, problems []Problem) error {
	op := &ompb.ReportProblems{Source: source}
	for _, p := range problems {
		severity := ompb.Problem_WARNING
		if p.Error {
			severity = ompb.Problem_ERROR
		}
		op.Problems = append(op.Problems, &ompb.Problem{
			Severity: severity,
			Title:    p.Title,
			Meaning:  p.Meaning,
			Action:   p.Action,
			Items:    p.Items,
		})
	}
	_, err := c.submit(ctx, ompb.New(op))
	return err
}

// Status returns the status of the cluster.
func (c *Client) Status(ctx context.Context) (ClusterStatus, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.GetStatus{}))
	if err != nil {
		return ClusterStatus{}, err
	}
	s := resp.GetStatus()
	out := ClusterStatus{
		Objects: s.GetObjects(), ObjectBytes: s.GetObjectBytes(),
		UsedBytes: s.GetUsedBytes(), FreeBytes: s.GetFreeBytes(), CapacityBytes: s.GetCapacityBytes(),
		Full: fromNS(s.GetFullNs()), OMs: int(s.GetOms()), Datanodes: int(s.GetDatanodes()),
		Copies: int(s.GetCopies()), CopyBytes: s.GetCopyBytes(), Encoding: encodingReportFrom(s.GetEncoding()),
	}
	for _, m := range s.GetHistory() {
		out.History = append(out.History, SpaceSample{fromNS(m.TimeNs), m.UsedBytes})
	}
	for _, p := range s.GetProblems() {
		out.Problems = append(out.Problems, Problem{
			Error:   p.Severity == ompb.Problem_ERROR,
			Title:   p.Title,
			Meaning: p.Meaning,
			Action:  p.Action,
			Items:   p.Items,
		})
	}
	return out, nil
}
