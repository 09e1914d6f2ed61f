package om

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkMetadata refuses a client's request while this om's metadata may not match the data on the datanodes.
//
// With the wrong metadata, om would report that objects do not exist, and synchronisation tools would then delete these
// objects from other stores. Followers refuse too, because any of them can become the leader at any time.
func (s *Server) checkMetadata(req *ompb.Request) error {
	if req.GetGetStatus() != nil || req.GetAdoptDatanodes() != nil {
		return nil // an operator needs these to see the problem and to fix it
	}

	// The metadata may be an outdated version until a datanode has confirmed it. Listing the datanodes is allowed
	// meanwhile, since the list says nothing about objects.
	unconfirmedErr := cmp.Or(s.checkMetadataConfirmed(), s.checkAnyDatanodeReported())
	if unconfirmedErr != nil && req.GetListNodes() == nil {
		return unconfirmedErr
	}

	// If om has lost its metadata and started afresh, even its list of datanodes is wrong.
	return s.checkMetadataNotLost()
}

// checkAnyDatanodeReported returns an error if no datanode has reported yet, because only datanodes know whether the
// metadata is outdated. The code is NotLeader, after which clients retry any request.
func (s *Server) checkAnyDatanodeReported() error {
	isCheckDisabled := s.cfg.DatanodeWait == 0 // any other value enables the check, which never times out
	expectsNoDatanode := s.servesWithoutDatanodes.Load() || isCheckDisabled
	if s.hasHeardDatanode.Load() || expectsNoDatanode {
		return nil
	}
	return ozerr.New(ozerr.NotLeader, "%s waits for the first datanode: start the datanodes, or if all are lost, "+
		"run: %s --without-datanodes", s.cfg.ID, ompb.AdoptCommand)
}

// checkMetadataNotLost returns an error if the oms have probably lost their metadata, and started a new cluster by
// mistake. The sign is that datanodes with another cluster id send heartbeats here, while this cluster looks unused.
func (s *Server) checkMetadataNotLost() error {
	// s.foreign has all datanodes that do not obey this om, including some with the right cluster id.
	nodesOfOtherClusters := len(s.foreign.list()) - len(s.foreign.ofCluster(s.node.Identity().Cluster))
	if nodesOfOtherClusters <= 0 {
		return nil
	}
	// A few misconfigured datanodes must not stop a real cluster. So the cluster counts as unused only if those
	// datanodes outnumber its own.
	isUnused, err := s.node.Read(func(tx *table.Txn) bool { return looksUnused(tx, nodesOfOtherClusters) })
	if err != nil {
		return err
	}
	if !isUnused {
		return nil
	}
	return ozerr.New(ozerr.Unavailable,
		"cluster %v is new, but the datanodes belong to another one: if its metadata was lost, restore it "+
			"(docs/guides/metadata-recovery.md); "+
			"otherwise correct the settings of the metadata server or of the datanodes",
		s.node.Identity())
}

// looksUnused reports whether this cluster looks like an empty one that om has created after losing its metadata.
//
// That takes two signs. The cluster's own datanodes are outnumbered by those that report here with another cluster id.
// And the cluster stores nothing, because it has no datanodes or no buckets.
func looksUnused(tx *table.Txn, nodesOfOtherClusters int) bool {
	ownNodes := 0
	for range table.Nodes.Scan(tx, nil, nil) {
		ownNodes++
		if ownNodes >= nodesOfOtherClusters {
			return false // not outnumbered, so the other datanodes are probably just misconfigured
		}
	}
	if ownNodes == 0 {
		return true // the cluster cannot have stored any blocks, even if a client has created buckets
	}
	return !state.HasBuckets(tx)
}
