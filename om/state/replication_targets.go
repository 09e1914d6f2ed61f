package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	replicationDocument = "replication" // a bucket without it has no rules
	maxTargets          = 10            // of a bucket
	maxRuleBytes        = 64 << 10      // of all its rules
)

// targets returns the row with the targets of a bucket. A caller that modifies the result must call putTargets.
func (c *call) targets(bucket uint64) *ompb.ReplicationTargets {
	return table.Targets.GetOrEmpty(c.tx, table.U64(bucket))
}

// putTargets stores the replication targets of a bucket. A target that the user has removed stays in the list until its
// queue of unsent changes has been emptied, and is then dropped here.
func (c *call) putTargets(bucket uint64, list *ompb.ReplicationTargets) {
	list.Targets = slices.DeleteFunc(list.Targets, func(target *ompb.ReplicationTarget) bool {
		queueIsEmpty := target.Waiting == 0
		return target.Removed && queueIsEmpty
	})
	if len(list.Targets) == 0 {
		list = nil // makes Put delete the row
	}
	table.Targets.Put(c.tx, table.U64(bucket), list)
}

// saveModifiedTargets stores a bucket's replication targets after the caller has modified one of them in place.
func (c *call) saveModifiedTargets(bucket uint64) {
	// The transaction caches the decoded list, so this returns the very targets that the caller has modified.
	modified := c.targets(bucket)
	c.putTargets(bucket, modified)
}

// getsAllVersions reports whether a replication target receives every version and delete marker, with its id. Any other
// target only mirrors the current object of each key.
func getsAllVersions(target *ompb.ReplicationTarget) bool { return target.Address.Versions }

// replicatedTo returns the targets of a bucket if it has rules. It reads nothing for other buckets.
func (c *call) replicatedTo(b *ompb.BucketInfo) []*ompb.ReplicationTarget {
	if b.Documents[replicationDocument] == 0 {
		return nil
	}
	return c.targets(b.Id).Targets
}

// replicatesVersions reports whether any target receives the versions of b. Such a target sorts versions by date.
func (c *call) replicatesVersions(b *ompb.BucketInfo) bool {
	return slices.ContainsFunc(c.replicatedTo(b), func(t *ompb.ReplicationTarget) bool {
		return t.Address.Versions && len(t.Rules) > 0
	})
}

func targetWithID(all *ompb.ReplicationTargets, id uint64) *ompb.ReplicationTarget {
	for _, t := range all.Targets {
		if t.Id == id {
			return t
		}
	}
	return nil
}

// changeTargets makes one change to the replication of a bucket: it sets the rules, or adds, changes, removes or
// resyncs a target.
func (c *call) changeTargets(b *ompb.BucketInfo, r *ompb.ChangeTargets) (*ompb.Response, error) {
	recordChanges := c.watchSettings(b, bucketsetting.Rules, bucketsetting.Targets)
	defer recordChanges()
	all := proto.CloneOf(c.targets(b.Id)) // an error must change nothing
	t := targetWithID(all, r.Target)
	err := checkForkComplete(b)
	if err != nil {
		return nil, err
	}
	switch {
	case r.GetRules() != nil:
		err = c.setRules(b, all, r.GetRules())
	case r.GetAddress() != nil && r.Target == 0: // the request names no existing target
		t, err = c.addTarget(b, all, r.GetAddress())
	case t == nil || t.Removed:
		err = ozerr.New(ozerr.InvalidArgument, "bucket %s has no target %d", b.Name, r.Target)
	case r.GetAddress() != nil:
		err = c.setAddress(t, r.GetAddress())
	case r.GetRemove() && len(t.Rules) == 0:
		t.Removed = true
		t.Address.Secret = ""
		t.Address.SealedSecret = nil
	case r.GetRemove():
		err = ozerr.New(ozerr.InvalidRequest, "a rule of bucket %s uses the target: remove the rule first", b.Name)
	case r.GetResync() && t.Enabled():
		t.Resyncing = true
		// The resync examines every version, so the warning that the target may lack old objects ends.
		t.Unchecked = 0
		c.scanFor(t, t.Rules...)
	default:
		err = ozerr.New(ozerr.InvalidRequest, "no enabled rule of bucket %s uses the target", b.Name)
	}
	if err != nil {
		return nil, err
	}
	c.putTargets(b.Id, all)
	// A change of the rules names no single target for the response.
	if t == nil {
		return nil, nil
	}
	return targetsResponse([]*ompb.ReplicationTarget{withoutSecret(t)}), nil
}

// addTarget adds a target, or changes the one that has this URL and bucket.
func (c *call) addTarget(b *ompb.BucketInfo, all *ompb.ReplicationTargets,
	a *ompb.TargetAddress) (*ompb.ReplicationTarget, error) {
	// A new target's id is the index of this raft entry. The loop raises it if the entry has added other targets.
	id := c.index
	for _, t := range all.Targets {
		sameAddress := t.Address.GetUrl() == a.Url && t.Address.GetBucket() == a.Bucket
		if sameAddress && !t.Removed {
			return t, c.setAddress(t, a)
		}
		id = max(id, t.Id+1)
	}
	if len(all.Targets) >= maxTargets {
		return nil, ozerr.New(ozerr.InvalidRequest, "a bucket can have at most %d targets", maxTargets)
	}
	t := &ompb.ReplicationTarget{BucketId: b.Id, Id: id, SourceVolume: b.Volume, SourceBucket: b.Name}
	all.Targets = append(all.Targets, t)
	return t, c.setAddress(t, a)
}

// setAddress changes the address of a target. If the URL or the bucket changes, the target's rules start over.
func (c *call) setAddress(t *ompb.ReplicationTarget, a *ompb.TargetAddress) error {
	// Versions says whether the target gets all versions or only current ones. Rules and queued rows depend on that, so
	// it cannot change while there are any.
	if len(t.Rules) > 0 || t.Waiting > 0 {
		if t.Address.Versions && !a.Versions {
			return ozerr.New(ozerr.InvalidRequest, "the target must remain a Mini Ozone or MinIO with versioning")
		}
		a.Versions = t.Address.Versions
	}
	if a.Url != t.Address.GetUrl() || a.Bucket != t.Address.GetBucket() {
		for _, r := range t.Rules {
			c.beginRule(t, r)
		}
	}
	t.Address = a
	return checkShort(a.Url, a.Bucket, a.Region, a.Path, a.AccessKey, a.Secret, string(a.SealedSecret))
}

// setRules replaces the rules of all targets. A target whose rules are unchanged keeps its progress.
func (c *call) setRules(b *ompb.BucketInfo, all *ompb.ReplicationTargets, set *ompb.ChangeTargets_Rules) error {
	ruleBytes := proto.Size(set) - len(set.Document)
	hasRules := len(set.Rules) > 0
	hasDocument := len(set.Document) > 0
	if ruleBytes > maxRuleBytes || hasRules != hasDocument {
		return ozerr.New(ozerr.InvalidArgument, "rules need a document, and can have %d bytes", maxRuleBytes)
	}
	byTarget := map[uint64][]*ompb.ReplicationRule{}
	for _, r := range set.Rules {
		t := targetWithID(all, r.Target)
		if t == nil || t.Removed {
			return ozerr.New(ozerr.InvalidArgument, "bucket %s has no target %d", b.Name, r.Target)
		} else if t.Address.Versions && b.Versioning != enabled {
			return ozerr.New(ozerr.InvalidRequest, "the target gets versions: enable versioning on bucket %s", b.Name)
		}
		byTarget[t.Id] = append(byTarget[t.Id], r)
	}
	for _, t := range all.Targets {
		c.replaceRules(t, byTarget[t.Id])
	}
	document := &ompb.BucketDocument{Kind: replicationDocument, Content: set.Document}
	if err := checkDocumentSize(document); err != nil {
		return err
	}
	c.putDocument(b, document)
	c.putBucket(b)
	return nil
}

// inheritProgress copies the fields in which om tracks a replication rule's progress from each old rule to the new rule
// at the same position.
func inheritProgress(newRules, oldRules []*ompb.ReplicationRule) {
	for i := range min(len(newRules), len(oldRules)) {
		newRules[i].Since = oldRules[i].Since
		newRules[i].Scanning = oldRules[i].Scanning
	}
}

// replaceRules gives a replication target a new list of rules. If the list is the same as before, the rules keep their
// progress. If anything differs, all rules start over.
func (c *call) replaceRules(target *ompb.ReplicationTarget, rules []*ompb.ReplicationRule) {
	oldRules := target.Rules
	target.Rules = rules

	// Carry the progress over first, so that the comparison finds only differences in what the user has configured.
	inheritProgress(rules, oldRules)
	sameRule := func(a, b *ompb.ReplicationRule) bool { return proto.Equal(a, b) }
	if slices.EqualFunc(oldRules, rules, sameRule) {
		return
	}

	// Abandon any running scan of the existing versions. beginRule sets target.Scan again if its rule needs a scan.
	target.Scan = nil
	for _, rule := range rules {
		c.beginRule(target, rule)
	}
	if target.Scan == nil { // a resync is a kind of scan, and cannot go on without one
		target.Resyncing = false
	}
}

// beginRule puts a replication rule into effect for all changes from now on. If the rule also covers existing versions,
// beginRule starts the scan that queues them.
func (c *call) beginRule(target *ompb.ReplicationTarget, rule *ompb.ReplicationRule) {
	rule.Since = c.index
	rule.Scanning = false
	if rule.Disabled {
		return
	}
	if rule.Existing {
		c.scanFor(target, rule)
		return
	}

	if c.req.UndoesSetting {
		// An undo is bringing back a rule that had been removed. Without a scan, the objects written in the meantime
		// will never be sent. Record that the target may lack versions up to this raft index, so that the user is
		// warned until the next resync.
		target.Unchecked = c.index
	}
}

// scanFor starts the background scan that queues the existing versions for a target, if these rules select them. The
// target's counters of progress start over.
func (c *call) scanFor(t *ompb.ReplicationTarget, rules ...*ompb.ReplicationRule) {
	for _, r := range rules {
		r.Since = c.index
		r.Scanning = true
	}
	t.Scan = &ompb.ScanPosition{}
	t.ScanBeganNs = c.now()
	t.ScanEndedNs = 0
	t.Sent = 0
	t.SentBytes = 0
	t.LeftOut = 0
}

// markTargetsUnchecked notes that the targets may have received changes that this state lacks. It starts no scan,
// because a scan could not tell an object that was lost at a target from an object that a client has deleted there.
func (c *call) markTargetsUnchecked() {
	for _, all := range allRows(table.Targets.Scan(c.tx, nil, nil)) {
		all.MarkUnchecked(c.index)
		c.putTargets(all.Targets[0].BucketId, all)
	}
}

// removeTargets ends the replication of a bucket that is being deleted. Unsent changes are dropped.
func (c *call) removeTargets(b *ompb.BucketInfo) {
	all := c.targets(b.Id)
	if len(all.Targets) == 0 {
		return
	}
	recordChanges := c.watchSettings(b, bucketsetting.Rules, bucketsetting.Targets)
	defer recordChanges()
	for _, t := range all.Targets {
		t.Removed = true
		t.Rules = nil
		t.Scan = nil
		t.Address.Secret = ""
		t.Address.SealedSecret = nil
	}
	c.putTargets(b.Id, all)
	// A document without content removes the stored one.
	c.putDocument(b, &ompb.BucketDocument{Kind: replicationDocument})
}

// listTargets returns the replication targets of the bucket r.Ref. If r.Ref is nil, it searches all buckets for the
// targets that may have work for a sender.
func (c *call) listTargets(r *ompb.ListTargets) (*ompb.Response, error) {
	if r.Ref == nil {
		// Even a removed target has work while changes are waiting in its queue, because they must be discarded.
		mayHaveWork := func(target *ompb.ReplicationTarget) bool { return target.Enabled() || target.Waiting > 0 }
		return targetsResponse(c.describeTargets(nil /* all buckets */, mayHaveWork)), nil
	}

	bucket, err := c.sharedBucket(r.Ref, "" /* expectedOwner */)
	if err != nil {
		return nil, err
	}
	notRemoved := func(target *ompb.ReplicationTarget) bool { return !target.Removed }
	return targetsResponse(c.describeTargets(table.U64(bucket.Id), notRemoved)), nil
}

// describeTargets returns the replication targets that pass a filter, in the form that clients get: with a summary of
// their backlog, and without their secrets. bucketPrefix is the encoded id of a bucket, or nil for all buckets.
func (c *call) describeTargets(bucketPrefix []byte,
	include func(*ompb.ReplicationTarget) bool) (list []*ompb.ReplicationTarget) {
	for _, ofBucket := range table.Targets.Scan(c.tx, bucketPrefix, nil) {
		for _, target := range ofBucket.Targets {
			if include(target) {
				list = append(list, c.withBacklog(withoutSecret(target)))
			}
		}
	}
	return list
}

func withoutSecret(t *ompb.ReplicationTarget) *ompb.ReplicationTarget {
	t = proto.CloneOf(t)
	t.Address.Secret = ""
	t.Address.SealedSecret = nil
	return t
}

func targetsResponse(list []*ompb.ReplicationTarget) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Targets{Targets: &ompb.ReplicationTargets{Targets: list}}}
}
