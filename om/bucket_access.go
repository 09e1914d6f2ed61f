package om

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/revert"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// withAccessRules completes a request that creates, forks or undeletes a bucket, so that the bucket is protected from
// its first raft entry on. Any other request is returned as it is.
func (s *Server) withAccessRules(req *ompb.Request) (*ompb.Request, error) {
	newBucket := func() *ompb.CreateBucket { return cmp.Or(req.GetCreateBucket(), req.GetForkBucket().GetBucket()) }
	ignoresPublicACLs := s.cfg.Secure && !s.cfg.HonorsPublicACLs

	switch level := s.node.FeatureLevel(); {
	case newBucket() != nil && ignoresPublicACLs && level >= ompb.PrivateBucketLevel:
		req = proto.CloneOf(req)
		newBucket().IgnorePublicAcls = true

	case req.GetUndeleteBucket().GetName() != "" && level >= ompb.RenamedPolicyLevel:
		req = proto.CloneOf(req)
		op := req.GetUndeleteBucket()
		return req, s.node.View(func(tx *table.Txn) (err error) {
			stored := state.Read(tx, ompb.New(&ompb.GetBucketDocument{DeletedId: op.Id, Kind: "policy"}))
			op.Policy = proto.CloneOf(stored.GetDocument())
			if op.Policy == nil { // there is none, or Apply reports that there is no such bucket
				return nil
			}
			op.Policy.Content, err = revert.RenamePolicy(op.Policy.Content, op.Name)
			return ozerr.Wrap(ozerr.InvalidBucketState, err, "the policy of the bucket cannot take the new name")
		})
	}
	return req, nil
}
