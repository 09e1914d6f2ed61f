package client

import (
	"bytes"
	"cmp"
	"context"

	"github.com/mini-ozone/mini-ozone/internal/client/stripe"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ReplicaCheck is the result of reading one replica of a block.
type ReplicaCheck struct {
	Container, Local uint64
	Node             string // address of the datanode
	Err              error  // nil if the replica is valid
}

// VerifyReplicas reads every replica of an object and compares it with the checksums. Bad replicas are
// reported to om, which replaces them. The object must come from GetObject. In an encoded container, each
// stored piece is compared with the piece computed from the block.
func (c *Client) VerifyReplicas(ctx context.Context, o Object) ([]ReplicaCheck, error) {
	var all []ReplicaCheck
	for located, err := range o.blocks.inRange(ctx, 0, o.blocks.size()) {
		if err != nil {
			return all, err
		}
		b := located.Block
		id := located.GetId()
		replicas := located.replicas
		for i, n := range replicas.GetNodes() {
			var err error
			if isErasureCoded := replicas.GetEncoding() != nil; isErasureCoded {
				err = c.stripesOf(b, replicas).verifyPiece(ctx, Holder{n, i})
			} else {
				err = c.verifyReplica(ctx, b, replicas, n)
			}
			if ctx.Err() != nil || ozerr.CodeOf(err) == ozerr.BlockTokenRefused { // says nothing about the replica
				return all, cmp.Or(err, ctx.Err())
			}
			all = append(all, ReplicaCheck{id.GetContainer(), id.GetLocal(), n.GetAddress(), err})
		}
	}
	return all, nil
}

// verifyReplica reads the object's range of a block from one datanode, and discards the bytes. The read itself compares
// them with the checksums, and reports a bad replica to om.
func (c *Client) verifyReplica(ctx context.Context, b *commonpb.Block, replicas *ompb.Replicas,
	n *commonpb.Node) error {
	size := uint64(c.cfg.ChunkSize)
	end := b.GetOffset() + b.GetLength()
	for from := b.GetOffset(); from < end; {
		chunkStart := from - from%size
		to := min(end, chunkStart+size) // aligned, so that no unit is read twice
		responses := make(chan response, 1)
		c.startRead(ctx, n, piece{block: b, replicas: replicas, from: from, to: to}, nil /* checksums */, responses)
		a := <-responses
		if a.err != nil {
			return a.err
		}
		a.chunk.release()
		from = to
	}
	return nil
}

// verifyPiece checks the piece of an erasure-coded block that one datanode stores. It recomputes the piece from the
// verified content of the block, and compares the result with what the datanode returns.
func (r *StripeReader) verifyPiece(ctx context.Context, datanode Holder) error {
	sums, err := r.Sums(ctx) // every piece ends with the checksums of the block
	if err != nil {
		return err
	}
	blockLength := r.block.GetBlockLength()
	recomputed := stripe.Piece{
		Scheme: r.scheme,
		Number: datanode.Number,
		Length: blockLength,
		Sums:   sums,
		ReadAt: func(dst []byte, off uint64) error { return r.ReadAt(ctx, dst, off) },
	}

	const bytesPerRead = stripe.Cell
	pieceLength := stripe.PieceLength(r.scheme, blockLength)
	buffer := make([]byte, bytesPerRead)
	for offset := uint64(0); offset < pieceLength; offset += bytesPerRead {
		expected, err := recomputed.Next(int(min(bytesPerRead, pieceLength-offset)))
		if err != nil {
			return err
		}
		if err := r.compareWithStored(ctx, datanode, offset, expected, buffer); err != nil {
			r.failed(datanode, err) // reports a damaged piece to om
			return err
		}
	}
	return nil
}

// compareWithStored returns an error unless the datanode's piece of the block has the expected bytes at offset. The
// stored bytes are read into buffer.
func (r *StripeReader) compareWithStored(ctx context.Context, datanode Holder, offset uint64,
	expected, buffer []byte) error {
	pieceLength := stripe.PieceLength(r.scheme, r.block.GetBlockLength())
	return r.c.newCall(datanode.Node, reading, len(expected)).run(ctx, func(ctx context.Context) error {
		stored := &chunk{mem: buffer}
		if err := r.readPiece(ctx, datanode, pieceLength, offset, len(expected), stored); err != nil {
			return err
		}
		if !bytes.Equal(stored.data, expected) {
			return ozerr.New(ozerr.ChecksumMismatch, "the piece is not that of the block")
		}
		return nil
	})
}
