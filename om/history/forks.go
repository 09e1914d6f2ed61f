package history

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// copyFork copies a page of keys to a fork, and reports whether there are more.
func (s *Service) copyFork(ctx context.Context, b bucket) (bool, error) {
	if s.freeSpace().MetadataFull { // a round can have a page for each of a thousand forks
		return false, nil
	}
	resp, err := s.node.Change(ctx, ompb.New(&ompb.CopyFork{Ref: b.ref()}))
	return resp.GetBucket().GetFork() != nil, err
}

// isExpiredFork reports whether a bucket is a fork whose lifetime is over. A fork with snapshots does not expire.
func (s *Service) isExpiredFork(b bucket) bool {
	isDue := b.ExpiresNs != 0 && b.ExpiresNs < s.clock.Now().Earliest.UnixNano()
	if !isDue || !s.clock.Good() {
		return false
	}
	mustStay := b.Copying || b.Snapshots > 0
	return b.Deleted == nil && !mustStay
}

// deleteFork takes one step in deleting an expired fork: it deletes a page of versions, or else aborts an upload, or
// finally deletes the empty bucket. It reports whether another step should follow right away. These are ordinary
// deletions, so they can be undone.
func (s *Service) deleteFork(ctx context.Context, b bucket) (bool, error) {
	var req *ompb.Request
	err := s.node.View(func(tx *table.Txn) error {
		req = nextDeletion(tx, b)
		return tx.Err()
	})
	if err != nil {
		return false, err
	}
	if req == nil { // the fork is gone, or object lock protects it
		return false, nil
	}
	req.Actor = ompb.LifecycleActor
	resp, err := s.node.Change(ctx, req)
	if errors.Is(err, ozerr.BucketNotEmpty) || errors.Is(err, ozerr.NoSuchUpload) { // a client was faster
		return false, nil
	}
	if err != nil {
		return false, err
	}
	// Go on after an aborted upload or a deleted version. Otherwise the bucket is gone, or every deletion has failed.
	deleted := func(r *ompb.DeleteResult) bool { return r.Error == nil }
	madeProgress := req.GetAbortUpload() != nil || slices.ContainsFunc(resp.GetDeletes().GetResults(), deleted)
	return madeProgress, nil
}

// nextDeletion returns the next request needed to delete an expired fork: first for its versions, then for its uploads,
// and last for the bucket itself. The result is nil if the fork is gone or has object lock.
func nextDeletion(tx *table.Txn, fork bucket) *ompb.Request {
	ref := fork.ref()
	info := state.Read(tx, ompb.New(&ompb.GetBucket{Ref: ref})).GetBucket()
	if info.GetId() != fork.id || info.ObjectLock != nil {
		return nil
	}

	var keys []*ompb.KeyToDelete
	versions := state.Read(tx, ompb.New(&ompb.ListVersions{Ref: ref})).GetVersions().GetVersions()
	for _, version := range versions {
		keys = append(keys, &ompb.KeyToDelete{
			Key:       version.Key,
			VersionId: cmp.Or(version.VersionId, "null"),
			// A new bucket may take the fork's name before the request is applied. The condition protects its objects.
			Condition: &ompb.Condition{IfGeneration: version.Generation},
		})
	}
	if len(keys) > 0 {
		// No client has asked for these deletions. With Lifecycle, event notifications report them as expirations.
		return ompb.New(&ompb.DeleteKeys{Ref: ref, Keys: keys, Lifecycle: true})
	}

	uploads := state.Read(tx, ompb.New(&ompb.ListUploads{Ref: ref, Limit: 1})).GetUploads().GetUploads()
	if len(uploads) > 0 {
		return ompb.New(&ompb.AbortUpload{Ref: ref, Key: uploads[0].Key, UploadId: uploads[0].UploadId})
	}
	return ompb.New(&ompb.DeleteBucket{Ref: ref})
}
