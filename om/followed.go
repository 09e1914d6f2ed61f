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
	om          string
	isFollowed  bool   // a datanode follows this metadata, or an operator wants it to serve without any
	ofOriginal  string // see restoredStore.objection
	ofOther     string // a datanode that follows other metadata; "": none
	isTrial     bool   // the store was restored as a whole, and has not been resumed
	isAlone     bool   // see restoredStore
	isRecovered bool   // the metadata were recovered or restored
	isOneServer bool   // Config.AdoptAutomatically
	hasListened bool   // running datanodes have had the time to report
}

// decide returns the first row of the table in docs/reference/identity.md that applies. refusal says why om must not
// serve clients, and is "" if it may.
func (f following) decide() (row, refusal string) {
	// A restored store yields to its original until an operator has resumed it and a datanode follows it.
	isUnconfirmed := f.isTrial || !f.isFollowed
	// No datanode has registered since the restore, and none with other metadata has reported.
	isNewRestore := f.isAlone && f.ofOther == ""
	// The datanodes of the original store may be running, and may not have had the time to report.
	mayMissOriginal := !f.isOneServer && !f.hasListened
	switch {
	case f.ofOriginal != "" && isUnconfirmed: // a datanode of the original has reported
		return "original-alive", f.ofOriginal
	case f.isFollowed:
		return "followed", ""
	case isNewRestore && mayMissOriginal:
		return "listening", f.om + " has just started, and listens for the original store"
	case isNewRestore:
		return "restored", ""
	case f.isRecovered && !f.isOneServer:
		return "not-adopted", "the metadata of " + f.om + " was recovered or restored, and no datanode follows it: " +
			"start the datanodes; if they are running, and this metadata is to replace any other, run: " +
			ompb.AdoptCommand
	case f.ofOther != "":
		return "other-metadata", "datanode " + f.ofOther + " follows other metadata than that of " + f.om +
			", and no datanode follows this: see docs/guides/metadata-recovery.md"
	}
	return "undisputed", ""
}

// checkFollowed returns an error if this om must not serve, because the datanodes may follow other metadata than its
// own. It collects the facts for following.decide. The code is NotLeader, so that clients try the other oms.
func (s *Server) checkFollowed() error {
	if why := s.superseded.Load(); why != nil {
		return *why
	}
	f := following{om: s.cfg.ID, isFollowed: s.followed.Load() || s.servesWithoutDatanodes.Load()}
	// This is the fast path of every request: no datanode with other metadata has reported, so nothing else matters.
	if f.isFollowed && !s.foreign.isNotEmpty.Load() {
		return nil
	}
	others := s.foreign.ofCluster(s.node.Identity().Cluster)
	if len(others) > 0 {
		f.ofOther = describeNode(others[0].Node)
	}
	restored := s.restoredStore()
	f.ofOriginal = restored.objection(others)
	f.isTrial = restored.GetPaused()
	f.isAlone = restored.alone
	f.isRecovered = restored.latest != 0
	f.isOneServer = s.cfg.AdoptAutomatically
	f.hasListened = time.Since(s.opened) >= s.cfg.DatanodeWait
	if row, refusal := f.decide(); refusal != "" {
		return ozerr.New(ozerr.NotLeader, "%s (docs/reference/identity.md, row %s)", refusal, row)
	}
	return nil
}
