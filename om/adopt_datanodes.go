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
// follow it (see checkFollowed). So metadata that was merely started can neither delete data nor answer requests.
// A restore of the whole store adopts none, see restoredStore.
//
// The request is deliberately not stored. Otherwise a copy that has adopted datanodes in a drill would adopt the real
// ones too. The rejected alternative is that the latest recovery wins by itself unless timeouts suggest a mistake.

// adoptionLimit is how long adoptDatanodes waits for the datanodes, which contact a foreign om every second.
const adoptionLimit = 15 * time.Second

// adoptDatanodes makes the datanodes that report now, and follow older metadata of this cluster, follow this om. It
// refuses while the older metadata is still in use.
func (s *Server) adoptDatanodes(ctx context.Context, t *leaderState, op *ompb.AdoptDatanodes) (*ompb.Response, error) {
	if !ticks.Sleep(ctx, s.cfg.DatanodeWait-time.Since(s.opened)) { // until every running datanode has reported
		return nil, ozerr.Ended(ctx, "waiting for the datanodes")
	}
	if others := s.member.OfOtherRecoveries(ctx); len(others) > 0 {
		return nil, ozerr.New(ozerr.InvalidRequest, "other metadata of this cluster is in use at %s. If that is the "+
			"right one, start %s with an empty directory instead. Otherwise stop those metadata servers, and try again",
			strings.Join(others, ", "), s.cfg.ID)
	}
	candidates := s.foreign.ofCluster(t.identity.Cluster)
	if why := s.restoredStore().objection(candidates); why != "" {
		return nil, ozerr.New(ozerr.InvalidRequest, "%s", why)
	}
	for _, hb := range candidates {
		if err := s.checkAdoptable(hb); err != nil {
			return nil, err
		}
	}
	if err := s.checkNoNewerBackup(candidates); err != nil && !op.DiscardNewer {
		return nil, err
	}
	if len(candidates) == 0 && !s.followed.Load() { // no datanode is to be adopted, and none follows already
		if !op.WithoutDatanodes {
			return nil, ozerr.New(ozerr.InvalidRequest, "no datanode reports to %s: start the datanodes, and check "+
				"the network. To serve without any, as in a test of a backup, add --without-datanodes", s.cfg.ID)
		}
		s.servesWithoutDatanodes.Store(true)
		return &ompb.Response{Result: &ompb.Response_Adoption{Adoption: &ompb.Adoption{}}}, nil
	}
	result := s.inviteAndWait(ctx, t, candidates)
	s.log.Warn().Strs("adopted", result.Adopted).Strs("absent", result.Absent).Msg("adopted the datanodes")
	return &ompb.Response{Result: &ompb.Response_Adoption{Adoption: result}}, nil
}

// inviteAndWait lets the candidates switch to this om with their next heartbeat, and reports which have done so within
// adoptionLimit. Registered datanodes that do not follow this om afterwards are listed as Absent.
func (s *Server) inviteAndWait(ctx context.Context, t *leaderState, candidates []*dnpb.Heartbeat) *ompb.Adoption {
	s.foreign.invite(candidates)
	defer s.foreign.invite(nil) // withdraws the invitation
	result := &ompb.Adoption{}
	waiting, cancel := context.WithTimeout(ctx, adoptionLimit)
	defer cancel()
	for _, hb := range candidates {
		for !t.isFollowedBy(hb.Node.Id) {
			if !ticks.Sleep(waiting, 50*time.Millisecond) {
				break
			}
		}
		if t.isFollowedBy(hb.Node.Id) {
			result.Adopted = append(result.Adopted, describeNode(hb.Node))
		} else {
			result.Failed = append(result.Failed, describeNode(hb.Node))
		}
	}
	for _, n := range t.nodes.All() {
		if n.Node.Id != ompb.BackupNode && !t.isFollowedBy(n.Node.Id) {
			result.Absent = append(result.Absent, describeNode(n.Node))
		}
	}
	slices.Sort(result.Absent)
	return result
}

// checkAdoptable returns why the datanode that has sent hb must not be adopted.
func (s *Server) checkAdoptable(hb *dnpb.Heartbeat) error {
	name := describeNode(hb.Node)
	sinceLeader := time.Duration(hb.LedNs) // since a leader last answered the datanode
	// An answer from before this om's start does not show that the other leader still runs.
	const marginAfterStart = time.Second
	recently := min(s.cfg.Placement.StaleAfter, time.Since(s.opened)-marginAfterStart)
	switch {
	case hb.Recovery > s.node.Identity().Recovery: // the datanode follows a later recovery, so this om must exit
		return s.supersede(hb)
	case sinceLeader > 0 && sinceLeader < recently:
		return ozerr.New(ozerr.InvalidRequest,
			"datanode %s still follows another leader, so the other metadata servers have lost "+
				"nothing. Start %s with an empty directory instead, or stop the other metadata servers and try again",
			name, s.cfg.ID)
	}
	return nil
}

// checkNoNewerBackup returns an error if a datanode has a backup with changes that the recovered metadata lacks. After
// its adoption, the datanode would replace that backup.
func (s *Server) checkNoNewerBackup(candidates []*dnpb.Heartbeat) error {
	newer := slices.DeleteFunc(slices.Clone(candidates), func(hb *dnpb.Heartbeat) bool {
		return hb.Backup == nil || !s.node.RecoveryLacks(hb.Backup.Recovery, hb.Backup.Index)
	})
	if len(newer) == 0 {
		return nil
	}
	hb := slices.MaxFunc(newer, func(a, b *dnpb.Heartbeat) int {
		return cmp.Or(cmp.Compare(a.Backup.Recovery, b.Backup.Recovery), cmp.Compare(a.Backup.Index, b.Backup.Index))
	})
	advice := "Stop the metadata servers, and restore that folder instead"
	if s.followed.Load() {
		advice = "This metadata is in use already, so copy that folder if you may need it"
	}
	return ozerr.New(ozerr.InvalidRequest, "datanode %s has a metadata backup of %s in %s, with changes that this "+
		"metadata lacks. Nothing was changed. %s. To give those changes up, add --discard-newer",
		describeNode(hb.Node), time.Unix(0, hb.Backup.TimeNs).UTC().Format(time.RFC3339), hb.Backup.Folder, advice)
}

// supersede makes this om exit, because the datanode that sent hb follows a later recovery.
func (s *Server) supersede(hb *dnpb.Heartbeat) error {
	err := s.member.Superseded(describeNode(hb.Node), identityOf(hb))
	s.superseded.Store(&err)
	return err
}

func describeNode(n *commonpb.Node) string { return fmt.Sprintf("%s (%s)", n.GetHost(), n.GetId()) }
