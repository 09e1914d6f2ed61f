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

// decide determines whether an om may serve clients. refusal is "" if it may, and otherwise tells the operator why
// not. row names the case, so that the operator can look it up in docs/reference/identity.md.
//
// After a recovery or a restore, several versions of a cluster's metadata can exist. Each datanode follows (obeys)
// exactly one version. An om must not serve a version that the datanodes may have abandoned, or never accepted.
func (f following) decide() (row, refusal string) {
	// This store was restored from a backup, but the original store seems to be alive. The original wins, unless an
	// operator has resumed the restored store and that store has a datanode of its own.
	isEstablished := !f.isPausedAfterRestore && f.isFollowed
	if f.conflictWithOriginal != "" && !isEstablished {
		return "original-alive", f.conflictWithOriginal
	}
	if f.isFollowed { // the normal case
		return "followed", ""
	}

	// A store that was restored as a whole starts without datanodes, and may serve like that. But first it gives the
	// datanodes of the original store the time to show up.
	if f.isRestoredWithoutNodes && f.foreignDatanode == "" {
		if !f.adoptsAutomatically && !f.hasWaitedForDatanodes {
			return "listening", f.om + " has just started, and listens for the original store"
		}
		return "restored", ""
	}

	// Recovered metadata may be a mere test copy, so it waits until an operator tells it to adopt the datanodes.
	if f.isRecovered && !f.adoptsAutomatically {
		return "not-adopted", "the metadata of " + f.om + " was recovered or restored, and no datanode follows it: " +
			"start the datanodes; if they are running, and this metadata is to replace any other, run: " +
			ompb.AdoptCommand
	}
	if f.foreignDatanode != "" {
		return "other-metadata", "datanode " + f.foreignDatanode + " follows other metadata than that of " +
			f.om + ", and no datanode follows this: see docs/guides/metadata-recovery.md"
	}
	return "undisputed", "" // no datanode has reported yet
}

// checkDatanodesFollow returns an error if this om must not serve clients, because its metadata may not be the version
// that the datanodes follow (obey). Several versions can exist after a recovery or a restore. This function only
// gathers the facts; the rules are in following.decide.
func (s *Server) checkDatanodesFollow() error {
	if exitReason := s.superseded.Load(); exitReason != nil { // a later recovery has replaced this om's metadata
		return *exitReason
	}

	// Fast path, taken by nearly every request: no datanode is foreign, that is, follows other metadata.
	isFollowed := s.hasOwnDatanode.Load() || s.servesWithoutDatanodes.Load()
	if isFollowed && !s.foreign.isNotEmpty.Load() {
		return nil
	}

	foreign := s.foreign.ofCluster(s.node.Identity().Cluster)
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
		facts.foreignDatanode = describeNode(foreign[0].Node)
	}
	if row, refusal := facts.decide(); refusal != "" {
		// NotLeader makes clients try the other oms.
		return ozerr.New(ozerr.NotLeader, "%s (docs/reference/identity.md, row %s)", refusal, row)
	}
	return nil
}
