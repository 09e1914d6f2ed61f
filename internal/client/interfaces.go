package client

import (
	"context"
	"io"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Submitter sends requests to om. It is an *omclient.Client over the network, or an *om.Server
// in the same process. It returns the Error of a response as an error, so a nil error means
// success. It is safe for concurrent use.
type Submitter interface {
	Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error)
}

// Blocks reads and writes the blocks of one datanode. It is a *dnclient.Node over the network,
// or a *datanode.Server in the same process. It is safe for concurrent use. Its methods return
// soon after ctx ends, and do not use data or buf after they have returned.
type Blocks interface {
	// Write appends data to a block, and commits the block if the request says so: see
	// dnpb.WriteRequest. If Write commits and returns nil, the bytes are on stable storage.
	Write(ctx context.Context, req *dnpb.WriteRequest, data []byte) error
	// Read returns the payload. It consists of whole checksum units, so it may be larger than
	// requested. Read uses buf if that is large enough. It does not verify the payload. The
	// caller must do this with the checksums in the response.
	Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error)
}

// LocalBlocks is a Blocks whose datanode may be on the same machine.
type LocalBlocks interface {
	// LocalAndIdle reports whether the datanode is known to be on this machine, and serves no call of this client.
	LocalAndIdle() bool
}

// ShortCircuitBlocks is a Blocks that may have a cheaper way to bytes in the memory of a datanode on this machine.
type ShortCircuitBlocks interface {
	// OpenShortCircuit is like Read, but the payload is a stream, and may have any length. The stream ends early at
	// bytes that are not in memory, and is closed when ctx ends. Any wait longer than patience fails with
	// os.ErrDeadlineExceeded.
	OpenShortCircuit(ctx context.Context, req *dnpb.ReadRequest,
		patience time.Duration) (*dnpb.ReadResponse, io.ReadCloser, error)
}

// RemoteBlocks is a Blocks behind a network link.
type RemoteBlocks interface {
	// LastSlowTransfer returns when bytes last moved of a payload that needs more than a second on the link.
	LastSlowTransfer() time.Time
}

// TestedBlocks is a Blocks whose speed can be measured without a block.
type TestedBlocks interface {
	// TestSpeed moves so many bytes to the disks of the datanode and back. Nothing stays stored.
	TestSpeed(ctx context.Context, bytes int) error
}

// Nodes returns the Blocks of a datanode. It is a *dnclient.Pool, or a map of the datanodes in
// this process.
type Nodes interface {
	Node(n *commonpb.Node) Blocks
}
