// This file combines copies that are damaged at different offsets into one intact block.

package datanode

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// ownNode is the id of the source that stands for the log that is being repaired.
const ownNode = "(this one)"

// sourceNodes connects a datanode to the sources of its repairs.
type sourceNodes struct{ s *Server }

// Node implements client.Nodes.
func (n sourceNodes) Node(node *commonpb.Node) client.Blocks {
	if node.GetId() == ownNode {
		return ownSource{n.s}
	}
	return n.s.cfg.Nodes.Node(node)
}

// ownSource reads blocks of this datanode that are known to be damaged.
type ownSource struct{ client.Blocks }

// Read counts an error of the disk as part of the damage. Otherwise om would never learn that a block is lost.
func (o ownSource) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	resp, data, err := o.Blocks.Read(ctx, req, buf)
	if errors.Is(err, ozerr.DiskFailed) {
		err = ozerr.New(ozerr.ChecksumMismatch, "%v", err)
	}
	return resp, data, err
}

// replicasReader reads each unit of a block from a replica that has good bytes of that unit.
type replicasReader struct {
	r        *reconcile
	w        wantedBlock
	replicas []*sourceReader // the one that has last succeeded is first
	damaged  bool            // a replica has had bad bytes
}

func (r *reconcile) readReplicas(w wantedBlock, nodes []*commonpb.Node) *replicasReader {
	all := &replicasReader{r: r, w: w}
	for _, n := range nodes {
		all.replicas = append(all.replicas, &sourceReader{r: r, node: n})
	}
	return all
}

// Sums implements blockSource. It completes a.w, with which all other replicas must then agree.
func (a *replicasReader) Sums(ctx context.Context) ([]uint32, error) {
	if err := a.readFromOne(ctx, nil, 0); err != nil { // an empty read fetches the checksums
		return nil, err
	}
	a.w = wantedBlock{a.replicas[0].w.Block, true}
	return a.replicas[0].sums, nil
}

// ReadAt implements blockSource.
func (a *replicasReader) ReadAt(ctx context.Context, dst []byte, off uint64) error {
	err := a.readFromOne(ctx, dst, off)
	// If no replica has the whole range intact, each unit may still be intact on one of them.
	mayCombineUnits := a.damaged && len(dst) > format.Unit
	if err == nil || !mayCombineUnits {
		return err
	}
	for unit := range slices.Chunk(dst, format.Unit) {
		if err := a.readFromOne(ctx, unit, off); err != nil {
			return err
		}
		off += format.Unit
	}
	return nil
}

// readFromOne fills dst from the first replica that can do so. If all replicas fail, it returns a
// transient error in preference to a permanent one.
func (a *replicasReader) readFromOne(ctx context.Context, dst []byte, off uint64) (failure error) {
	for i, s := range a.replicas {
		var err error
		if s.sums == nil { // the first use of this replica: its checksums must agree with the wanted block
			s.w = a.w
			_, err = s.Sums(ctx)
		}
		if err == nil {
			err = s.ReadAt(ctx, dst, off)
		}
		if err == nil {
			// The next read asks this replica first.
			a.replicas = slices.Insert(slices.Delete(a.replicas, i, i+1), 0, s)
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		// A replica that has failed for another reason than bad or missing bytes is asked last for later blocks.
		a.r.setSlow(s.node.GetId(), !isLost(err))
		a.damaged = a.damaged || isUnreadable(err) // makes ReadAt try again unit by unit
		if failure == nil || isLost(failure) {
			failure = ozerr.Wrap(ozerr.Unavailable, err, "from datanode %s", s.node.GetId())
		}
	}
	return failure
}
