package root

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Check finds damage only if it reads the data.
func (*fakeCluster) Check(_ context.Context, o client.CheckOptions) (*ompb.CheckReport, error) {
	r := &ompb.CheckReport{StartedNs: 1e18, FinishedNs: 1e18 + 2e9, Passed: !o.ReadData, ReadData: o.ReadData,
		Rows: 30, Versions: 3, Blocks: 2, Containers: 1}
	if o.ReadData {
		r.BytesRead, r.DeletionsStopped = 2048, !o.ResumeDeletions
		r.Findings = []*ompb.Finding{{Severity: ompb.Finding_ERROR, Kind: "lost-blocks", Objects: []string{"/vol1/bucket1/a"},
			Text: "container 1: the datanodes have too little left to read blocks (blocks: 1)"}}
	}
	return r, nil
}
