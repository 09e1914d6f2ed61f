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
	reconcile *reconcile
	block     wantedBlock
	replicas  []*sourceReader // the one that has last succeeded is first
	sawDamage bool            // a replica has had bad bytes
}

func (r *reconcile) readReplicas(w wantedBlock, nodes []*commonpb.Node) *replicasReader {
	all := &replicasReader{reconcile: r, block: w}
	for _, n := range nodes {
		all.replicas = append(all.replicas, &sourceReader{reconcile: r, node: n})
	}
	return all
}

// Sums implements blockSource. It completes a.block, with which all other replicas must then agree.
func (a *replicasReader) Sums(ctx context.Context) ([]uint32, error) {
	if err := a.readFromOne(ctx, nil, 0); err != nil { // an empty read fetches the checksums
		return nil, err
	}
	a.block = wantedBlock{a.replicas[0].block.Block, true}
	return a.replicas[0].sums, nil
}

// ReadAt implements blockSource.
func (a *replicasReader) ReadAt(ctx context.Context, dst []byte, off uint64) error {
	err := a.readFromOne(ctx, dst, off)
	// If no replica has the whole range intact, each unit may still be intact on one of them.
	mayCombineUnits := a.sawDamage && len(dst) > format.Unit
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

// readFromOne fills dst with the block's bytes at off, from the first replica that can supply them.
//
// If all replicas fail, a transient error is returned in preference to one that says the bytes are lost. The block must
// not be given up while a retry may succeed.
func (a *replicasReader) readFromOne(ctx context.Context, dst []byte, off uint64) error {
	var failure error
	for i, replica := range a.replicas {
		err := a.readFrom(ctx, replica, dst, off)
		if err == nil {
			// Move this replica to the front, so that the next read tries it first.
			a.replicas = slices.Insert(slices.Delete(a.replicas, i, i+1), 0, replica)
			return nil
		}
		if ctx.Err() != nil {
			return err
		}

		a.noteFailure(replica, err)
		if failure == nil || isLost(failure) {
			// Wrap keeps the code of err. Unavailable is only the default for an error without a code.
			failure = ozerr.Wrap(ozerr.Unavailable, err, "from datanode %s", replica.node.GetId())
		}
	}
	return failure
}

// readFrom fills dst with the block's bytes at offset off, using the given replica.
func (a *replicasReader) readFrom(ctx context.Context, replica *sourceReader, dst []byte, off uint64) error {
	if isFirstUse := replica.sums == nil; isFirstUse {
		// Tell the reader which length and CRC to expect. Sums fails if the replica disagrees. Otherwise it saves the
		// checksums in replica.sums, for ReadAt to verify the bytes with.
		replica.block = a.block
		if _, err := replica.Sums(ctx); err != nil {
			return err
		}
	}
	return replica.ReadAt(ctx, dst, off)
}

// noteFailure records what a failed read from a replica means for later reads. A datanode that is marked as slow will
// be asked last. a.sawDamage makes ReadAt try again in smaller ranges, some of which may be intact.
func (a *replicasReader) noteFailure(replica *sourceReader, err error) {
	node := replica.node.GetId()
	switch {
	case isLost(err): // this block is corrupt or missing, but the datanode itself works
		a.reconcile.setSlow(node, false)
		a.sawDamage = true
	case errors.Is(err, ozerr.DiskFailed): // the disk is in trouble, but may still deliver parts of the block
		a.reconcile.setSlow(node, true)
		a.sawDamage = true
	default: // for example a timeout, which says nothing about the block
		a.reconcile.setSlow(node, true)
	}
}
