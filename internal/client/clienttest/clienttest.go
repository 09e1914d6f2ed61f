// Package clienttest provides a client whose calls a test can fail.
package clienttest

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv/failcall"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Behind returns a client whose calls to om and the datanodes pass through calls. The caller closes it.
func Behind(calls *failcall.Calls, om client.Submitter, nodes client.Nodes) *client.Client {
	cfg := client.DefaultConfig()
	cfg.RetryPause = time.Millisecond
	return client.New(omBehind{calls, om}, nodesBehind{calls, nodes}, cfg)
}

type omBehind struct {
	calls *failcall.Calls
	om    client.Submitter
}

func (o omBehind) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	name := strings.TrimPrefix(fmt.Sprintf("%T", req.Op), "*ompb.Request_")
	return failcall.Do(o.calls, name, func() (*ompb.Response, error) { return o.om.Submit(ctx, req) })
}

type nodesBehind struct {
	calls *failcall.Calls
	nodes client.Nodes
}

func (n nodesBehind) Node(node *commonpb.Node) client.Blocks {
	return blocksBehind{n.calls, n.nodes.Node(node)}
}

type blocksBehind struct {
	calls  *failcall.Calls
	blocks client.Blocks
}

func (b blocksBehind) Write(ctx context.Context, req *dnpb.WriteRequest, data []byte) error {
	_, err := failcall.Do(b.calls, "write a block", func() (any, error) { return nil, b.blocks.Write(ctx, req, data) })
	return err
}

func (b blocksBehind) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	var data []byte
	resp, err := failcall.Do(b.calls, "read a block", func() (resp *dnpb.ReadResponse, err error) {
		resp, data, err = b.blocks.Read(ctx, req, buf)
		return resp, err
	})
	if err != nil {
		return nil, nil, err
	}
	return resp, data, nil
}
