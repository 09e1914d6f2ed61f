// An om serves clients only while the datanodes follow its metadata, see adopt_datanodes.go. This file gathers the
// facts, and decides without I/O. docs/reference/identity.md has the same rows for operators.

package om

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// following is what an om knows about the datanodes of its cluster.
type following struct {
	om                     string
	isFollowed             bool   // a datanode follows this metadata, or an operator wants it to serve without any
	conflictWithOriginal   string // see restoredStore.conflictWithOriginal
	foreignDatanode        string // a datanode that follows other metadata; "": none
	isPausedAfterRestore   bool   // the store was restored as a whole, and has not been resumed
	isRestoredWithoutNodes bool   // see restoredStore
	isRecovered            bool   // the metadata were recovered or restored
	adoptsAutomatically    bool   // Config.AdoptAutomatically
	hasWaitedForDatanodes  bool   // running datanodes have had the time to report
}

// decide determines whether an om may serve clients. refusal is "" if it may, and otherwise tells the operator why not.
// caseName is the label under which docs/reference/identity.md explains the outcome.
//
// After a disaster recovery, several versions of a cluster's metadata can exist. Each datanode follows (obeys) exactly
// one version. An om must not serve a version that the datanodes may have abandoned, or never accepted.
func (f following) decide() (caseName, refusal string) {
	// A store that was restored from a backup must not compete with the original store, if that is still running.
	if f.mustYieldToOriginal() {
		return "original-alive", f.conflictWithOriginal
	}
	if f.isFollowed { // the normal case
		return "followed", ""
	}
	return f.decideWithoutOwnDatanodes()
}

// mustYieldToOriginal reports whether this store is a copy, restored from a backup, that must not serve because the
// original store seems to be alive.
func (f following) mustYieldToOriginal() bool {
	originalSeemsAlive := f.conflictWithOriginal != ""
	// The copy takes over once an operator has resumed it, and a datanode of its own follows it.
	hasTakenOver := !f.isPausedAfterRestore && f.isFollowed
	return originalSeemsAlive && !hasTakenOver
}

// decideWithoutOwnDatanodes determines whether an om may serve clients although no datanode follows (obeys) its
// metadata yet. refusal is "" if it may. caseName labels the outcome in docs/reference/identity.md.
func (f following) decideWithoutOwnDatanodes() (caseName, refusal string) {
	isDisputed := f.foreignDatanode != ""   // that datanode follows another version of this cluster's metadata
	needsOperator := !f.adoptsAutomatically // this om takes over datanodes only on command

	// If the whole store comes from a backup, it is normal to have no datanodes yet. Only a dispute stands in the way,
	// so the datanodes of the original store first get the time to report.
	if f.isRestoredWithoutNodes && !isDisputed {
		if needsOperator && !f.hasWaitedForDatanodes {
			return "listening", f.om + " has just started, and listens for the original store"
		}
		return "restored", ""
	}

	// If only the metadata was recovered, or a restored store is disputed, this om may be a mere test copy. The
	// operator has to say that it is the real one.
	if f.isRecovered && needsOperator {
		return "not-adopted", "the metadata of " + f.om + " was recovered or restored, and no datanode follows it: " +
			"start the datanodes; if they are running, and this metadata is to replace any other, run: " +
			ompb.AdoptCommand
	}
	if isDisputed {
		return "other-metadata", "datanode " + f.foreignDatanode + " follows other metadata than that of " +
			f.om + ", and no datanode follows this: see docs/guides/metadata-recovery.md"
	}
	return "undisputed", "" // no datanode has reported yet
}

// checkMetadataConfirmed returns an error if this om must not serve clients: its metadata may not be the version
// that the datanodes follow (obey). Several versions can exist after a disaster recovery.
func (s *Server) checkMetadataConfirmed() error {
	if exitReason := s.superseded.Load(); exitReason != nil { // a later recovery has replaced this om's metadata
		return *exitReason
	}

	// Normally a datanode vouches for the metadata. If all datanodes are lost, an operator can do so instead.
	isFollowed := s.hasOwnDatanode.Load() || s.servesWithoutDatanodes.Load()
	if isFollowed && !s.foreign.hasNodes.Load() {
		return nil // the usual case: no datanode follows any other metadata
	}

	// Nobody vouches for the metadata, or a datanode disputes it. The answer depends on where the metadata came from.
	facts := s.gatherFollowing(isFollowed)
	docsRow, refusal := facts.decide()
	if refusal == "" {
		return nil
	}
	// NotLeader makes clients try the other oms.
	return ozerr.New(ozerr.NotLeader, "%s (docs/reference/identity.md, row %s)", refusal, docsRow)
}

// gatherFollowing collects the facts that decide whether this om may serve clients.
//
// After a disaster, several versions of the metadata can exist, and each datanode follows (obeys) one of them.
// isFollowed says that a datanode follows this om's version, or that an operator has waived that requirement.
func (s *Server) gatherFollowing(isFollowed bool) following {
	// These datanodes belong to this cluster, but follow another version of its metadata.
	foreign := s.foreign.ofCluster(s.node.Identity().Cluster)
	// Every rebuilding of the metadata is a recovery. A restore is a recovery that also takes the data from a backup.
	restored := s.lookUpRestore()
	facts := following{
		om:                     s.cfg.ID,
		isFollowed:             isFollowed,
		conflictWithOriginal:   restored.conflictWithOriginal(foreign),
		isPausedAfterRestore:   restored.GetPaused(),
		isRestoredWithoutNodes: restored.hasNoDatanodesYet,
		isRecovered:            restored.currentRecovery != 0,
		adoptsAutomatically:    s.cfg.AdoptAutomatically,
		hasWaitedForDatanodes:  time.Since(s.opened) >= s.cfg.DatanodeWait,
	}
	if len(foreign) > 0 {
		facts.foreignDatanode = describeNode(foreign[0].Node) // one example is enough for the error message
	}
	return facts
}
