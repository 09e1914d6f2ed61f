package check

import (
	"context"
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// noContainers is a Store whose datanodes report nothing.
type noContainers struct {
	Store
	allHaveReported bool
}

func (noContainers) View(context.Context, func(Rows) error) error { return nil }
func (noContainers) Reported() []uint64                           { return nil }
func (s noContainers) AllHaveReported() bool                      { return s.allHaveReported }

func TestAnUnknownContainerStaysWhileADatanodeIsAway(t *testing.T) {
	last := &ompb.CheckReport{
		DeletionsStopped: true, Findings: []*ompb.Finding{{Severity: ompb.Finding_ERROR, Kind: KindUnknownContainer}},
	}
	for all, want := range map[bool]int{false: 1, true: 0} {
		d := &data{metadata: &metadata{}, store: noContainers{allHaveReported: all}, options: Options{Last: last}}
		if err := d.findUnknownContainers(t.Context()); err != nil {
			t.Errorf("all have reported: %t: got %v, want no error", all, err)
		} else if d.findings.count[ompb.Finding_ERROR] != want {
			t.Errorf("all have reported: %t; got %d errors, want %d: %v", all, d.findings.count[ompb.Finding_ERROR], want, d.findings.list)
		}
	}
}
