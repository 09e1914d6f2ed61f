// Package revert reverts what a stolen key has done to the settings of buckets and to the locks of versions. It
// runs on the leader, which reads who has changed what, and proposes the changes that reverse it. The gateway only
// asks which settings have changed, so only the admin key can revert anything.
package revert

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Service answers UndoSettings and ReleaseLocks. It is safe for concurrent use.
type Service struct {
	// MayRelease is false in a regulated store, where nobody can release a lock or turn off object lock.
	MayRelease bool
	Log        zerolog.Logger
	Now        func() truetime.Reading
	View       func(read func(*table.Txn) error) error
	Write      func(context.Context, *ompb.Request) (*ompb.Response, error) // proposes a change
}

// inBucket calls read with the tables and a bucket.
func (s *Service) inBucket(ref *ompb.BucketRef, read func(*table.Txn, *ompb.BucketInfo) error) error {
	return s.View(func(tx *table.Txn) error {
		resp := state.Read(tx, ompb.New(&ompb.GetBucket{Ref: ref}))
		if resp.Error != nil {
			return ozerr.FromProto(resp.Error)
		}
		return cmp.Or(read(tx, resp.GetBucket()), tx.Err())
	})
}

// inDeletedBucket calls read with the tables and the deleted bucket that has an id.
func (s *Service) inDeletedBucket(id uint64, read func(*table.Txn, *ompb.BucketInfo) error) error {
	return s.View(func(tx *table.Txn) error {
		b, err := deletedBucket(tx, id)
		if err != nil {
			return err
		}
		return cmp.Or(read(tx, b), tx.Err())
	})
}

func deletedBucket(tx *table.Txn, id uint64) (*ompb.BucketInfo, error) {
	if b := table.Histories.Get(tx, table.U64(id)).GetDeleted(); b != nil || tx.Err() != nil {
		return b, tx.Err()
	}
	return nil, ozerr.New(ozerr.BucketNotFound, "there is no deleted bucket with the id %d", id)
}

// proposeFor sends op through the raft log as one step of an administrator's request, and returns the step's error.
// The step is attributed to the same user and request id.
func (s *Service) proposeFor(ctx context.Context, adminReq *ompb.Request, op proto.Message) error {
	req := ompb.New(op)
	req.User = adminReq.User
	req.RequestId = adminReq.RequestId
	// Mark the steps of an undo of settings. The history must be able to tell them from a user's own changes, and the
	// limits on changing settings must not stop them.
	req.UndoesSetting = adminReq.GetUndoSettings() != nil

	resp, err := s.Write(ctx, req)
	if err != nil {
		return err
	}
	return ozerr.FromProto(resp.Error)
}

// auditRecord begins a record like those of the gateway's audit log. It is written at every log level.
func auditRecord(log zerolog.Logger, req *ompb.Request, op string, ref *ompb.BucketRef) *zerolog.Event {
	log = log.Level(zerolog.InfoLevel)
	return log.Info().Str("log", "audit").Str("user", req.User).Str("op", op).Str("resource", ref.GetBucket()).
		Str("request_id", req.RequestId)
}

// changesOf returns the changes of a setting after a raft index, the oldest first.
func changesOf(tx *table.Txn, bucket uint64, name string, after uint64) iter.Seq2[[]byte, *ompb.SettingChange] {
	return table.SettingChanges.Scan(tx, table.VersionsKey(bucket, name), table.PastKey(bucket, name, after+1, 0))
}

// hasChanged reports whether the history has a change of a setting.
func hasChanged(tx *table.Txn, bucket uint64, name string) bool {
	it := table.SettingChanges.Iter(tx, table.VersionsKey(bucket, name))
	defer it.Close()
	return it.Seek(nil)
}

func userOf(a *ompb.Author) string { return cmp.Or(a.User, identity.Anonymous) }

// addName adds a name to a list, unless the list has it already or is full.
func addName(names []string, name string, most int) []string {
	if len(names) == most || slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}
