package om

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkMetadata refuses a client's request while this om's metadata may not match the datanodes. Wrongly
// reporting that an object does not exist would make synchronisation tools delete the object from other
// stores. Followers refuse too, because any of them can become the leader at any time.
func (s *Server) checkMetadata(req *ompb.Request) error {
	if req.GetGetStatus() != nil || req.GetAdoptDatanodes() != nil {
		return nil // an operator needs these to see the problem and to end it
	}
	if err := cmp.Or(s.checkFollowed(), s.checkReported()); err != nil && req.GetListNodes() == nil {
		return err
	}
	return s.checkAbandoned()
}

// checkReported returns an error until the first datanode has reported, however long that takes, because only datanodes
// know whether the metadata is outdated. The code is NotLeader, after which clients retry any request.
func (s *Server) checkReported() error {
	expectsNoDatanode := s.servesWithoutDatanodes.Load() || s.cfg.DatanodeWait == 0
	if s.reported.Load() || expectsNoDatanode {
		return nil
	}
	return ozerr.New(ozerr.NotLeader, "%s waits for the first datanode: start the datanodes, or if all are lost, "+
		"run: %s --without-datanodes", s.cfg.ID, ompb.AdoptCommand)
}

// checkAbandoned returns an error if the oms have probably lost their metadata and started anew. The sign is that
// datanodes of another cluster report, while this cluster looks unused. It looks unused if it has no datanodes. It also
// does if it has no buckets, and the other datanodes outnumber its own.
func (s *Server) checkAbandoned() error {
	// The foreign datanodes include those of this cluster that follow another recovery, which do not count here.
	ofOtherClusters := len(s.foreign.list()) - len(s.foreign.ofCluster(s.node.Identity().Cluster))
	if ofOtherClusters <= 0 {
		return nil
	}
	abandoned, err := raftnode.Read(s.node, func(tx *table.Txn) bool {
		own := 0
		for range table.Nodes.Scan(tx, nil, nil) {
			own++
			if own >= ofOtherClusters || state.HasBuckets(tx) {
				return false
			}
		}
		return true
	})
	if err != nil {
		return err
	}
	if !abandoned {
		return nil
	}
	return ozerr.New(ozerr.Unavailable,
		"cluster %v is new, but the datanodes belong to another one: if its metadata was lost, restore it "+
			"(docs/guides/metadata-recovery.md); "+
			"otherwise correct the settings of the metadata server or of the datanodes",
		s.node.Identity())
}
