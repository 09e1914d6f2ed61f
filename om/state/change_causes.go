package state

import "github.com/mini-ozone/mini-ozone/internal/s3rules/notification"

// cause is the reason for a change of versions. It holds all rules that depend on the reason.
type cause struct {
	obeysQuota    bool // the change must fit into the quotas
	replicates    bool // the change is sent to the replication targets
	inChangeSets  bool // its removals appear in the list of change sets
	expires       bool // its deletions are reported as expirations
	undo          bool // the change restores earlier data, and must not lose any current data
	copiesToFork  bool // the change only stores a version that clients of a fork already see
	releasesLocks bool // the change may weaken any retention
	dataIsGone    bool // the content of the removed versions is gone, so neither locks nor the history keep them
}

// Copies from another store are not replicated, so two sites cannot send a change back and forth. As in AWS, neither
// are the deletions of lifecycle rules. An administrator's undo ignores quotas, because an attacker may have filled
// them.
var (
	byClient    = cause{obeysQuota: true, replicates: true, inChangeSets: true}
	byLifecycle = cause{inChangeSets: true, expires: true}
	byCopy      = cause{obeysQuota: true, inChangeSets: true} // an import, or the replication of another store
	byUndo      = cause{obeysQuota: true, replicates: true, inChangeSets: true, undo: true}
	byAdminUndo = cause{replicates: true, undo: true}
	byFork      = cause{copiesToFork: true}
	byExclusion = cause{dataIsGone: true}
	byRelease   = cause{releasesLocks: true} // not replicated, because a target would refuse the change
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
	case c.req.Replica: // the change is copied from another store, by an import or by replication
		return byCopy
	}
	return byClient
}

// isFromOtherStore reports whether the change has arrived by an import, or by the replication of another store.
func (why cause) isFromOtherStore() bool { return why == byCopy }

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
