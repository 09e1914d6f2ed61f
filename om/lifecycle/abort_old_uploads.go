package lifecycle

import (
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxExpired bounds the uploads that are aborted in one batch.
const maxExpired = 1000

// AbortExpiredUploads aborts a batch of the uploads that are older than Config.UploadExpiry, and reports whether there
// may be more.
func (s *Service) AbortExpiredUploads(ctx context.Context, node *raftnode.Node) (more bool, err error) {
	before := s.clock.Now().Earliest.Add(-s.cfg.UploadExpiry).UnixNano()
	var old []*ompb.AbortUpload
	err = node.View(func(tx *table.Txn) (err error) {
		old, err = expiredUploads(ctx, tx, before)
		return err
	})
	if err != nil {
		return false, err
	}
	for _, u := range old {
		_, err := node.Change(ctx, ompb.New(u))
		if err != nil && !errors.Is(err, ozerr.NoSuchUpload) {
			return false, err
		}
		s.log.Info().Str("bucket", u.Ref.Bucket).Str("key", u.Key).Str("upload", u.UploadId).
			Msg("aborted an expired upload")
	}
	return len(old) >= maxExpired, nil
}

// expiredUploads returns an abort request for each multipart upload that is older than before, in Unix nanoseconds.
// It reads no further page of uploads once it has found maxExpired, so the result may be incomplete.
func expiredUploads(ctx context.Context, tx *table.Txn, before int64) ([]*ompb.AbortUpload, error) {
	var old []*ompb.AbortUpload
	for _, b := range table.Buckets.Scan(tx, nil, nil) {
		list := &ompb.ListUploads{Ref: &ompb.BucketRef{Volume: b.Volume, Bucket: b.Name}, Limit: pageSize}
		for more := true; more; {
			if len(old) >= maxExpired || ctx.Err() != nil {
				return old, ctx.Err()
			}
			page := state.Read(tx, ompb.New(list)).GetUploads()
			for _, u := range page.GetUploads() {
				if u.InitiatedNs < before {
					old = append(old, &ompb.AbortUpload{Ref: list.Ref, Key: u.Key, UploadId: u.UploadId})
				}
			}
			more = page.GetTruncated()
			list.AfterKey = page.GetNextKey()
			list.AfterUploadId = page.GetNextUploadId()
		}
	}
	return old, tx.Err()
}
