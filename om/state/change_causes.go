package state

import (
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// cause is the reason for a change of versions. It holds all rules that depend on the reason.
type cause struct {
	obeysQuota    bool // the change must fit into the quotas
	replicates    bool // the change is sent to the replication targets
	keepsDates    bool // its versions keep the dates that they had in another store
	inChangeSets  bool // its removals appear in the list of change sets
	expires       bool // its deletions are reported as expirations
	undo          bool // the change restores earlier data, and must not lose any current data
	copiesToFork  bool // the change only stores a version that clients of a fork already see
	releasesLocks bool // the change may weaken any retention
	dataIsGone    bool // the content of the removed versions is gone, so neither locks nor the history keep them
}

// What another store replicates to this one is not passed on, so two sites cannot send a change back and forth. As in
// AWS, neither are the deletions of lifecycle rules. An administrator's undo ignores quotas, because an attacker may
// have filled them.
var (
	byClient     = cause{obeysQuota: true, replicates: true, inChangeSets: true}
	byLifecycle  = cause{inChangeSets: true, expires: true}
	byImport     = cause{obeysQuota: true, replicates: true, inChangeSets: true, keepsDates: true}
	byCopy       = cause{obeysQuota: true, inChangeSets: true, keepsDates: true} // the replication of another store
	byUndo       = cause{obeysQuota: true, replicates: true, inChangeSets: true, undo: true}
	byAdminUndo  = cause{replicates: true, undo: true}
	byFork       = cause{copiesToFork: true}
	byExclusion  = cause{dataIsGone: true}
	byRelease    = cause{releasesLocks: true} // not replicated, because a target would refuse the change
	byWithdrawal = cause{}                    // an undo removes the public grants of a version
)

// cause classifies the request by who is behind it. The cause decides, for example, whether the request's changes obey
// quotas and are replicated.
func (c *call) cause() cause {
	switch restore := c.req.GetRestoreKeys(); {
	case restore.GetByAdministrator():
		return byAdminUndo
	case restore != nil:
		return byUndo
	case c.req.GetDeleteKeys().GetLifecycle():
		return byLifecycle
	case c.req.Replica && !c.req.Replicated && c.forwardsImports():
		return byImport
	case c.req.Replica:
		return byCopy
	}
	return byClient
}

func (c *call) forwardsImports() bool { return FeatureLevel(c.tx) >= ompb.ForwardedImportLevel }

// markerAddedEvent returns the name of the notification about a deletion that adds a delete marker.
func (why cause) markerAddedEvent() string {
	if why.expires { // a lifecycle rule is deleting
		return notification.ExpiredMarker
	}
	return notification.RemovedMarker
}

// versionRemovedEvent returns the name of the notification about a deletion that removes a version.
func (why cause) versionRemovedEvent() string {
	if why.expires { // a lifecycle rule is deleting
		return notification.ExpiredDelete
	}
	return notification.RemovedDelete
}
