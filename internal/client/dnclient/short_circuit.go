package dnclient

import (
	"context"
	"encoding/binary"
	"errors"
	"os"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/system/fdpass"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

var _ client.LocalBlocks = (*Node)(nil)

// OpenFile implements client.LocalBlocks. The datanode checks the request like any read.
func (n *Node) OpenFile(ctx context.Context, req *dnpb.ReadRequest) (*dnpb.ReadResponse, *os.File, error) {
	if n.files == "" {
		return nil, nil, errors.ErrUnsupported
	}
	c, err := fdpass.Dial(n.files)
	if err != nil { // another machine
		return nil, nil, errors.ErrUnsupported
	}
	defer c.Close()
	ctx, cancel := n.deadline(ctx, 0)
	defer cancel()
	resp, _, err := n.Read(ctx, &dnpb.ReadRequest{
		Block:         req.Block,
		Offset:        req.Offset,
		WantChecksums: true,
		Token:         req.Token,
		WantLocation:  true,
	}, nil)
	if err != nil {
		return nil, nil, err
	}
	if resp.Location == nil {
		return nil, nil, errors.ErrUnsupported
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if _, err := c.Write(append(binary.BigEndian.AppendUint64(nil, req.Block.GetContainer()),
		resp.Location.Key...)); err != nil {
		return nil, nil, err
	}
	f, err := fdpass.Receive(c)
	if err != nil {
		return nil, nil, err
	}
	return resp, f, nil
}

// LocalAndIdle implements client.LocalBlocks.
func (n *Node) LocalAndIdle() bool { return n.rpc.Local() && n.rpc.Idle() }
