package datanode

import (
	"context"
	"errors"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (s *Server) joinedCluster() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.id.cluster
}

// errForeignOM marks the response of an om that has other metadata than this datanode follows: addresses or
// disks were mixed up, or om has lost its metadata, or it was recovered.
var errForeignOM = errors.New("metadata server ignored")

// tryFollowOM decides whether this datanode may take orders from the om that has sent response. It returns errForeignOM
// if that om has the wrong metadata. A datanode that has no cluster yet joins one first.
func (s *Server) tryFollowOM(ctx context.Context, om *link, response *dnpb.HeartbeatResponse) error {
	omCluster := response.GetClusterId()
	if omCluster == "" { // the om names no cluster, so there is nothing to compare
		return nil
	}
	ownCluster, err := s.joinClusterIfNew(ctx, omCluster, response.GetRecovery())
	if err != nil {
		return err
	}
	if ownCluster != omCluster {
		return fmt.Errorf("%w: %s belongs to cluster %s, this datanode to %s", errForeignOM, om, omCluster, ownCluster)
	}

	// The cluster is right, but its metadata may have been restored from a backup.
	return s.agreeOnRecovery(om, response)
}

// agreeOnRecovery returns errForeignOM unless an om and this datanode end up with the same recovery number.
//
// The recovery number works like an epoch: it rises each time om's metadata is restored. The datanode moves on to a
// higher number only with an operator's approval.
func (s *Server) agreeOnRecovery(om *link, response *dnpb.HeartbeatResponse) error {
	omRecovery := response.GetRecovery()
	if isApproved := response.GetAdopt(); isApproved {
		if err := s.followRecovery(omRecovery); err != nil {
			return err
		}
	}

	switch ownRecovery := s.followedRecovery(); {
	case omRecovery > ownRecovery:
		return fmt.Errorf("%w: the metadata of %s was recovered or restored; if it is the right one, run: %s",
			errForeignOM, om, ompb.AdoptCommand)
	case omRecovery < ownRecovery:
		return fmt.Errorf("%w: %s does not report the last recovery; see docs/guides/metadata-recovery.md",
			errForeignOM, om)
	}
	return nil
}

// followedRecovery returns the recovery number that an om must have for this datanode to obey it.
func (s *Server) followedRecovery() uint64 { return s.latestOM.get().recovery }

// joinClusterIfNew makes a new datanode join the cluster that an om has offered in its response. recovery identifies
// the last restore of that cluster's metadata, and is recorded along with the cluster's id.
//
// The result is the id of the cluster that the datanode should follow. If it differs from offered, nothing was
// recorded, and the caller must ignore that om.
func (s *Server) joinClusterIfNew(ctx context.Context, offered string, recovery uint64) (string, error) {
	if joined := s.joinedCluster(); joined != "" {
		return joined, nil
	}

	// A single om can belong to the wrong cluster, for example after its machine was reinstalled. Go with the majority.
	if allOMs := s.cfg.Cluster; allOMs != nil {
		majorityCluster, err := allOMs.Cluster(ctx)
		if err != nil || majorityCluster != offered {
			return majorityCluster, err
		}
	}

	if s.joining.LockContext(ctx) != nil {
		return "", ozerr.Ended(ctx, "recording the cluster in a data directory")
	}
	defer s.joining.Unlock()
	if joined := s.joinedCluster(); joined != "" { // the response of another om got here first
		return joined, nil
	}
	if err := s.recordCluster(offered, recovery); err != nil {
		return "", err
	}
	return offered, nil
}

// recordCluster binds the datanode to a cluster, first on disk and then in memory. recovery identifies the last restore
// of the cluster's metadata. The caller holds s.joining.
func (s *Server) recordCluster(clusterID string, recovery uint64) error {
	if err := s.followRecovery(recovery); err != nil {
		return err
	}
	if err := s.onAnyDisk(func(dir string) error { return s.id.writeClusterID(dir, clusterID) }); err != nil {
		return fmt.Errorf("recording the cluster: %w", err)
	}

	if omClient := s.cfg.Cluster; omClient != nil {
		omClient.Join(clusterID) // from now on, requests go only to oms of this cluster
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.id.cluster = clusterID
	return nil
}

// onAnyDisk calls write for all data directories at once, and returns when one call has succeeded or all have failed.
// So a disk that hangs delays nothing. One directory is enough, because a starting datanode reads all of them.
func (s *Server) onAnyDisk(write func(dir string) error) (err error) {
	results := make(chan error, len(s.id.dirs))
	for _, dir := range s.id.dirs {
		s.wg.Go(func() { results <- within(s.cfg.DiskCheck.Timeout, dir, func() error { return write(dir) }) })
	}
	for range s.id.dirs {
		failure := <-results
		if failure == nil {
			return nil
		}
		err = errors.Join(err, failure)
	}
	return err
}
