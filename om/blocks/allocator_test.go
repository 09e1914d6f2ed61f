package blocks

import (
	"context"
	"errors"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A writer waits for space only after DiskFull. Any other error would fail its write at once.
func TestDatanodeFillsWhileAContainerIsCreated(t *testing.T) {
	cfg, view := DefaultConfig(), fleet.NewView(fleet.DefaultConfig(), nil)
	nodes := fleet.NewRegistry(view)
	dn := &commonpb.Node{Id: "dn1", Host: "dn1", Address: "dn1:9859"}
	nodes.Put(&ompb.NodeInfo{Node: dn})
	report := func(remaining uint64) {
		view.Heartbeat(&dnpb.Heartbeat{Node: dn, Capacity: 1 << 40, Remaining: remaining})
	}
	report(1 << 39)
	created := 0
	a := newAllocator(&cfg, view, nodes, nil, func(context.Context, *ompb.Request) (*ompb.Response, error) {
		created++
		report(0)
		c := &ompb.ContainerInfo{Id: 1, Replication: "ONE", Nodes: []string{"dn1"}}
		return &ompb.Response{Result: &ompb.Response_Container{Container: c}}, nil
	})
	_, err := a.lease(t.Context(), allocRequest{count: 1, replication: "ONE", factor: 1, min: 1})
	if !errors.Is(err, ozerr.DiskFull) || created != 1 {
		t.Errorf("after %d containers: %v", created, err)
	}
}
