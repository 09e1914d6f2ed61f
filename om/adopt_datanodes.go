package om

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// After a recovery or a restore, several histories of one cluster's metadata can exist: the recovered one, that of oms
// which were only cut off, and any number of copies from drills. Only an operator knows which one is wanted.
//
// Invariant: a datanode obeys the oms of one raftnode.Identity. It changes to another one only when an operator asks
// that om to adopt it, and only to a later recovery of the same cluster. An om serves clients only while the datanodes
// follow it (see checkMetadataConfirmed). So metadata that was merely started can neither delete data nor answer
// requests. A restore of the whole store adopts none, see restoredStore.
//
// The request is deliberately not stored. Otherwise a copy that has adopted datanodes in a drill would adopt the real
// ones too. The rejected alternative is that the latest recovery wins by itself unless timeouts suggest a mistake.

// adoptionLimit is how long adoptDatanodes waits for the datanodes, which contact a foreign om every second.
const adoptionLimit = 15 * time.Second

// adoptDatanodes carries out an operator's command to take over the cluster's datanodes.
//
// After the metadata has been recovered or restored, the datanodes still obey only the oms with the old metadata.
// Adoption switches the datanodes to this om. It is refused while the old metadata seems to be in use.
func (s *Server) adoptDatanodes(ctx context.Context, leader *leaderState,
	req *ompb.AdoptDatanodes) (*ompb.Response, error) {
	// If this om has only just started, give every running datanode the time to send a heartbeat.
	if !ticks.Sleep(ctx, s.cfg.DatanodeWait-time.Since(s.opened)) {
		return nil, ozerr.Ended(ctx, "waiting for the datanodes")
	}
	if others := s.member.PeersOfOtherRecoveries(ctx); len(others) > 0 {
		return nil, ozerr.New(ozerr.InvalidRequest, "other metadata of this cluster is in use at %s. If that is the "+
			"right one, start %s with an empty directory instead, and keep the old one. "+
			"Otherwise stop those metadata servers, and try again",
			strings.Join(others, ", "), s.cfg.ID)
	}

	// The candidates are the datanodes of this cluster that send heartbeats here, but do not obey this om yet.
	candidates := s.foreign.ofCluster(leader.identity.Cluster)
	// A store that was restored from a backup must not take datanodes from the original store.
	if conflict := s.lookUpRestore().conflictWithOriginal(candidates); conflict != "" {
		return nil, ozerr.New(ozerr.InvalidRequest, "%s", conflict)
	}
	for _, hb := range candidates {
		if hb.Recovery > s.node.Identity().Recovery { // the metadata was recovered again elsewhere, after this om's
			return nil, s.exitAsSuperseded(hb)
		}
		if err := s.checkNoOtherLeader(hb); err != nil {
			return nil, err
		}
	}
	if err := s.checkNoNewerBackup(candidates); err != nil && !req.DiscardNewer {
		return nil, err
	}

	hasNoDatanodes := len(candidates) == 0 && !s.hasOwnDatanode.Load()
	if hasNoDatanodes {
		if !req.WithoutDatanodes {
			return nil, ozerr.New(ozerr.InvalidRequest, "no datanode reports to %s: start the datanodes, and check "+
				"the network. To serve without any, as in a test of a backup, add --without-datanodes", s.cfg.ID)
		}
		s.servesWithoutDatanodes.Store(true)
		return &ompb.Response{Result: &ompb.Response_Adoption{Adoption: &ompb.Adoption{}}}, nil
	}

	result := s.inviteAndWait(ctx, leader, candidates)
	s.log.Warn().Strs("adopted", result.Adopted).Strs("absent", result.Absent).Msg("adopted the datanodes")
	return &ompb.Response{Result: &ompb.Response_Adoption{Adoption: result}}, nil
}

// inviteAndWait lets the candidates switch to this om with their next heartbeat, and waits up to adoptionLimit. The
// result lists each candidate as Adopted or Failed. Independently, Absent lists every registered datanode that does not
// follow this om afterwards, whether it was a candidate or not.
func (s *Server) inviteAndWait(ctx context.Context, leader *leaderState, candidates []*dnpb.Heartbeat) *ompb.Adoption {
	s.foreign.invite(candidates)
	defer s.foreign.invite(nil) // withdraws the invitation
	result := &ompb.Adoption{}
	waiting, cancel := context.WithTimeout(ctx, adoptionLimit)
	defer cancel()
	for _, hb := range candidates {
		for !leader.hasAccepted(hb.Node.Id) {
			if !ticks.Sleep(waiting, 50*time.Millisecond) {
				break
			}
		}
		if leader.hasAccepted(hb.Node.Id) {
			result.Adopted = append(result.Adopted, describeNode(hb.Node))
		} else {
			result.Failed = append(result.Failed, describeNode(hb.Node))
		}
	}
	for _, n := range leader.nodes.All() {
		// During a restore, the backup is registered like a datanode, but it is no server that could be absent.
		if n.Node.Id != ompb.BackupNode && !leader.hasAccepted(n.Node.Id) {
			result.Absent = append(result.Absent, describeNode(n.Node))
		}
	}
	slices.Sort(result.Absent)
	return result
}

// checkNoOtherLeader returns an error if the datanode that sent hb still gets answers from its old leader.
//
// An operator recovers the metadata on this om in the belief that the other oms have lost theirs. If those oms still
// have a leader, the belief was wrong, and this om must not take the datanode away from them.
func (s *Server) checkNoOtherLeader(hb *dnpb.Heartbeat) error {
	sinceLastAnswer := time.Duration(hb.LedNs) // 0 if no leader has answered since the datanode started
	if sinceLastAnswer <= 0 || sinceLastAnswer >= s.cfg.Placement.StaleAfter {
		return nil
	}

	// The old leader may have been stopped just before this om was started. So a recent answer counts only if it came
	// clearly after this om's start.
	const margin = time.Second
	uptime := time.Since(s.opened)
	if sinceLastAnswer >= uptime-margin {
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest,
		"datanode %s still follows another leader, so the other metadata servers have lost "+
			"nothing. Start %s with an empty directory instead, and keep the old one; "+
			"or stop the other metadata servers and try again",
		describeNode(hb.Node), s.cfg.ID)
}

// checkNoNewerBackup returns an error if one of the candidates keeps a metadata backup with changes that this om's
// recovered metadata lacks. The candidates are the datanodes that this om is about to take over. They would then
// replace their backups with backups from this om, and those changes would be lost.
func (s *Server) checkNoNewerBackup(candidates []*dnpb.Heartbeat) error {
	var withNewerBackup []*dnpb.Heartbeat
	for _, hb := range candidates {
		// A backup's age is given by the last recovery that it has seen, and then by its index in the raft log.
		if hb.Backup != nil && s.node.WasRecoveredFromOlderThan(hb.Backup.Recovery, hb.Backup.Index) {
			withNewerBackup = append(withNewerBackup, hb)
		}
	}
	if len(withNewerBackup) == 0 {
		return nil
	}

	newest := slices.MaxFunc(withNewerBackup, func(a, b *dnpb.Heartbeat) int {
		return cmp.Or(cmp.Compare(a.Backup.Recovery, b.Backup.Recovery), cmp.Compare(a.Backup.Index, b.Backup.Index))
	})
	backupTime := time.Unix(0, newest.Backup.TimeNs).UTC().Format(time.RFC3339)
	advice := "Stop the metadata servers, and restore that folder instead"
	if s.hasOwnDatanode.Load() {
		// om serves requests as soon as one datanode follows it. Restoring the backup now would lose recent writes.
		advice = "This metadata is in use already, so copy that folder if you may need it"
	}
	return ozerr.New(ozerr.InvalidRequest, "datanode %s has a metadata backup of %s in %s, with changes that this "+
		"metadata lacks. Nothing was changed. %s. To give those changes up, add --discard-newer",
		describeNode(newest.Node), backupTime, newest.Backup.Folder, advice)
}

// exitAsSuperseded makes this om exit, because the datanode that sent hb follows a later recovery.
func (s *Server) exitAsSuperseded(hb *dnpb.Heartbeat) error {
	err := s.member.Superseded(describeNode(hb.Node), identityOf(hb))
	s.superseded.Store(&err)
	return err
}

func describeNode(n *commonpb.Node) string { return fmt.Sprintf("%s (%s)", n.GetHost(), n.GetId()) }
