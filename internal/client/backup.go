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

// ReadAt fills dst with bytes of a block, which are verified against its length and CRC32C. off must be a multiple of
// 4 MiB. It returns the CRC32C of each 256 KiB of the whole block.
func (r *ContainerReader) ReadAt(ctx context.Context, local, length uint64, crc uint32, dst []byte,
	off uint64) ([]uint32, error) {
	f := &r.fetcher
	block := &commonpb.Block{Id: &commonpb.BlockID{Container: r.ID, Local: local},
		BlockLength: length, Crc32C: crc, Token: r.token}
	f.beginBlock(block)
	for len(dst) > 0 {
		n := min(len(dst), f.c.cfg.ChunkSize)
		ch, err := f.fetch(ctx, piece{block: block, replicas: r.replicas, from: off, to: off + uint64(n)})
		if err != nil {
			return nil, err
		}
		copy(dst, ch.data)
		ch.release()
		dst = dst[n:]
		off += uint64(n)
	}
	switch {
	case f.stripes != nil:
		return f.stripes.Sums(ctx)
	case f.list == nil || f.list.unit != usualUnit:
		return nil, ozerr.New(ozerr.Internal, "the datanode has sent no checksums of 256 KiB")
	}
	return f.list.sums, nil
}

// BlockInUse reports whether a version, a past version or a part refers to a block.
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
