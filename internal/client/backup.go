package client

import (
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BackupJob is the name of the job lease of the backup, and its label in the metrics.
const BackupJob = ompb.BackupJob

// BackupState returns the information that a backup or a restore of the whole store needs from om.
func (c *Client) BackupState(ctx context.Context, req *ompb.GetBackupState) (*ompb.BackupState, error) {
	resp, err := c.submit(ctx, ompb.New(req))
	return resp.GetBackupState(), err
}

// FillDisks makes a restored store copy its blocks from the backup to its disks, unless that has begun already.
func (c *Client) FillDisks(ctx context.Context) error {
	state, err := c.BackupState(ctx, &ompb.GetBackupState{})
	if err == nil && state.Trial {
		err = c.SetNodeState(ctx, ompb.BackupNode, string(ompb.Decommissioning), time.Time{})
	}
	return err
}

// ResumeAfterRestore ends the trial of a restored store, which then copies the backup to its disks and
// resumes its background work.
func (c *Client) ResumeAfterRestore(ctx context.Context) error {
	err := c.FillDisks(ctx)
	if err == nil {
		_, err = c.submitOnce(ctx, ompb.New(&ompb.ResumeAfterRestore{}))
	}
	return err
}

// ForgetBackup clears the warning that no gateway makes backups any more.
func (c *Client) ForgetBackup(ctx context.Context) error {
	_, err := c.submit(ctx, ompb.New(&ompb.ExpectBackup{}))
	return err
}

// ContainerReader reads the blocks of a container by their ids. It is not safe for concurrent use. In secure mode, it
// works until its block token expires.
type ContainerReader struct {
	ID       uint64
	token    []byte
	replicas *ompb.Replicas
	fetcher  fetcher
}

// ReadContainer looks up the datanodes of a container.
func (c *Client) ReadContainer(ctx context.Context, id uint64) (*ContainerReader, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.ListContainerBlocks{Container: id, Limit: 1}))
	page := resp.GetContainerBlocks()
	return &ContainerReader{ID: id, token: page.GetToken(), fetcher: fetcher{c: c},
		replicas: &ompb.Replicas{Nodes: page.GetNodes(), Encoding: page.GetContainer().Stripes().Encoding()}}, err
}

// ReadAt fills dst with bytes of a block, starting at off, which must be a multiple of 4 MiB.
// blockLength and blockCRC serve to verify what the datanodes send.
//
// It returns the checksums of the whole block, not just of dst: one CRC32C for every 256 KiB.
func (r *ContainerReader) ReadAt(ctx context.Context, blockID, blockLength uint64, blockCRC uint32, dst []byte,
	off uint64) ([]uint32, error) {
	block := &commonpb.Block{
		Id:          &commonpb.BlockID{Container: r.ID, Local: blockID},
		BlockLength: blockLength,
		Crc32C:      blockCRC,
		Token:       r.token,
	}
	r.fetcher.beginBlock(block)

	for len(dst) > 0 {
		size := min(len(dst), r.fetcher.c.cfg.ChunkSize)
		end := off + uint64(size)
		fetched, err := r.fetcher.fetch(ctx, piece{block: block, replicas: r.replicas, from: off, to: end})
		if err != nil {
			return nil, err
		}
		copy(dst, fetched.data)
		fetched.release()
		dst = dst[size:]
		off = end
	}
	return r.fetcher.blockChecksums(ctx)
}

// blockChecksums returns one CRC32C for every 256 KiB of the current block. It must follow a successful fetch, which
// sets f.stripes for an erasure-coded block, and keeps the datanode's checksums in f.checksums for a replicated one.
func (f *fetcher) blockChecksums(ctx context.Context) ([]uint32, error) {
	if f.stripes != nil {
		return f.stripes.Sums(ctx)
	}
	if f.checksums == nil || f.checksums.unit != checksumUnit {
		return nil, ozerr.New(ozerr.Internal, "the datanode has sent no checksums of 256 KiB")
	}
	return f.checksums.sums, nil
}

// BlockInUse reports whether a version, a past version or a part of an upload refers to a block. local is the block's
// id within its container.
func (c *Client) BlockInUse(ctx context.Context, container, local uint64) (bool, error) {
	// List one block, beginning at this id. If om does not know the block, it returns a later one or none.
	op := &ompb.ListContainerBlocks{Container: container, AfterLocal: local - 1, Limit: 1}
	resp, err := c.submit(ctx, ompb.New(op))
	if errors.Is(err, ozerr.ContainerNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	blocks := resp.GetContainerBlocks().GetBlocks()
	if len(blocks) == 0 {
		return false, nil
	}
	return blocks[0].Local == local && !blocks[0].Freed, nil
}
