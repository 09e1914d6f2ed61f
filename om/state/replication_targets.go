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
// resyncs a target. The response describes the affected target, if there is one.
func (c *call) changeTargets(bucket *ompb.BucketInfo, r *ompb.ChangeTargets) (*ompb.Response, error) {
	// The deferred call records only settings that differ from now, and so nothing after an error.
	recordChangesForUndo := c.watchSettings(bucket, bucketsetting.Rules, bucketsetting.Targets)
	defer recordChangesForUndo()

	targets := proto.CloneOf(c.targets(bucket.Id)) // work on a copy, so that an error changes nothing

	// Replication sees only the bucket's own rows, so it would miss the keys that a fork has yet to copy.
	if err := checkForkComplete(bucket); err != nil {
		return nil, err
	}

	target := targetWithID(targets, r.Target)
	addsTarget := r.GetAddress() != nil && r.Target == 0 // a new target has no id yet
	var err error
	switch {
	case r.GetRules() != nil:
		err = c.setRules(bucket, targets, r.GetRules())
	case addsTarget:
		target, err = c.addTarget(bucket, targets, r.GetAddress())
	default:
		err = c.changeExistingTarget(bucket, target, r)
	}
	if err != nil {
		return nil, err
	}

	c.putTargets(bucket.Id, targets)
	if target == nil { // the request has set the rules for the whole bucket
		return nil, nil
	}
	return targetsResponse([]*ompb.ReplicationTarget{withoutSecret(target)}), nil
}

// changeExistingTarget gives a replication target a new address, removes it, or starts a resync, as r asks. target is
// nil if the bucket has no target with the id in r.
func (c *call) changeExistingTarget(bucket *ompb.BucketInfo, target *ompb.ReplicationTarget,
	r *ompb.ChangeTargets) error {
	if target == nil || target.Removed {
		return ozerr.New(ozerr.InvalidArgument, "bucket %s has no target %d", bucket.Name, r.Target)
	}

	switch {
	case r.GetAddress() != nil:
		return c.setAddress(target, r.GetAddress())
	case r.GetRemove():
		if len(target.Rules) > 0 {
			return ozerr.New(ozerr.InvalidRequest, "a rule of bucket %s uses the target: remove the rule first",
				bucket.Name)
		}
		markTargetRemoved(target)
		return nil
	case r.GetResync() && target.Enabled():
		c.startResync(target)
		return nil
	default: // a resync of a target without an enabled rule, or an empty request
		return ozerr.New(ozerr.InvalidRequest, "no enabled rule of bucket %s uses the target", bucket.Name)
	}
}

// markTargetRemoved marks a replication target as removed, and erases its secret at once. putTargets drops the rest of
// the target when its queue is empty.
func markTargetRemoved(target *ompb.ReplicationTarget) {
	target.Removed = true
	target.Address.Secret = ""
	target.Address.SealedSecret = nil
}

// startResync starts a scan that has every existing version compared with a replication target, and sent if necessary.
func (c *call) startResync(target *ompb.ReplicationTarget) {
	target.Resyncing = true
	// Unchecked is the raft index up to which the target may lack versions, for example after a restore. The resync
	// checks them all.
	target.Unchecked = 0
	c.startScan(target, target.Rules...)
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

// setAddress changes the address of a replication target. It takes ownership of address, and may modify it. After an
// error, the caller must discard the target.
func (c *call) setAddress(target *ompb.ReplicationTarget, address *ompb.TargetAddress) error {
	// In the request, address.Versions says whether the destination can store versions. Once stored, the flag decides
	// whether the target is sent all versions or only current objects. Existing rules and queue entries depend on that
	// decision, so a target that is in use keeps its old flag.
	if inUse := len(target.Rules) > 0 || target.Waiting > 0; inUse {
		needsVersions := getsAllVersions(target)
		if needsVersions && !address.Versions {
			return ozerr.New(ozerr.InvalidRequest, "the target must remain a Mini Ozone or MinIO with versioning")
		}
		address.Versions = needsVersions
	}
	err := checkShort(address.Url, address.Bucket, address.Region, address.Path,
		address.AccessKey, address.Secret, string(address.SealedSecret))
	if err != nil {
		return err
	}

	// Another destination has not received what was sent so far, so the rules start over.
	if address.Url != target.Address.GetUrl() || address.Bucket != target.Address.GetBucket() {
		for _, rule := range target.Rules {
			c.beginRule(target, rule)
		}
	}
	target.Address = address
	return nil
}

// setRules replaces a bucket's replication configuration. The caller must store targets, or discard them after an
// error.
//
// The configuration comes in two forms: the document that clients read back, and the parsed rules on which om acts. If
// both are empty, the configuration is deleted.
func (c *call) setRules(bucket *ompb.BucketInfo, targets *ompb.ReplicationTargets,
	config *ompb.ChangeTargets_Rules) error {
	hasRules := len(config.Rules) > 0
	hasDocument := len(config.Document) > 0
	lacksOneForm := hasRules != hasDocument
	rulesAreTooLarge := proto.Size(config)-len(config.Document) > maxRuleBytes
	if lacksOneForm || rulesAreTooLarge {
		return ozerr.New(ozerr.InvalidArgument, "rules need a document, and can have %d bytes", maxRuleBytes)
	}

	if err := c.distributeRules(bucket, targets, config.Rules); err != nil {
		return err
	}

	document := &ompb.BucketDocument{Kind: replicationDocument, Content: config.Document}
	if err := checkDocumentSize(document); err != nil {
		return err
	}
	c.putDocument(bucket, document)
	c.putBucketSettings(bucket) // the bucket's row lists its documents
	return nil
}

// distributeRules replaces the rules of each replication target with those of the given rules that name the target. It
// fails if a rule names a target that the bucket cannot use.
func (c *call) distributeRules(bucket *ompb.BucketInfo, targets *ompb.ReplicationTargets,
	rules []*ompb.ReplicationRule) error {
	byTarget := map[uint64][]*ompb.ReplicationRule{}
	for _, rule := range rules {
		target := targetWithID(targets, rule.Target)
		if target == nil || target.Removed {
			return ozerr.New(ozerr.InvalidArgument, "bucket %s has no target %d", bucket.Name, rule.Target)
		}
		if getsAllVersions(target) && bucket.Versioning != enabled {
			return ozerr.New(ozerr.InvalidRequest, "the target gets versions: enable versioning on bucket %s",
				bucket.Name)
		}
		byTarget[target.Id] = append(byTarget[target.Id], rule)
	}

	for _, target := range targets.Targets {
		c.replaceRules(target, byTarget[target.Id])
	}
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
		c.startScan(target, rule)
		return
	}

	if c.req.UndoesSetting {
		// An undo is bringing back a rule that had been removed. Without a scan, the objects written in the meantime
		// will never be sent. Record that the target may lack versions up to this raft index, so that the user is
		// warned until the next resync.
		target.Unchecked = c.index
	}
}

// startScan starts, or restarts, the background scan that queues a bucket's existing versions for a replication target.
// The scan covers the versions that the given rules select.
func (c *call) startScan(target *ompb.ReplicationTarget, rules ...*ompb.ReplicationRule) {
	for _, rule := range rules {
		// Since divides the work. The scan queues the versions that were written up to this raft index, and later
		// writes are queued as they happen.
		rule.Since = c.index
		rule.Scanning = true
	}
	target.Scan = &ompb.ScanPosition{} // before the first key

	// Progress is reported from the beginning of the latest scan.
	target.ScanBeganNs = c.now()
	target.ScanEndedNs = 0
	target.Sent = 0
	target.SentBytes = 0
	if target.Resyncing || !c.forwardsImports() { // any other scan may cover only some of the rules
		target.LeftOut = 0
	}
}

// markTargetsUnchecked records, after a restore or a recovery, that every replication target may differ from its
// bucket. The targets may have received changes that this store has now lost.
//
// A resync is left to the user. A scan could not tell an object that a target has lost from one that a client has
// deleted there.
func (c *call) markTargetsUnchecked() {
	for _, ofBucket := range allRows(table.Targets.Scan(c.tx, nil, nil)) {
		ofBucket.MarkUnchecked(c.index)
		bucketID := ofBucket.Targets[0].BucketId // an empty list is never stored
		c.putTargets(bucketID, ofBucket)
	}
}

// removeTargets ends the replication of a bucket that is being deleted.
func (c *call) removeTargets(bucket *ompb.BucketInfo) {
	list := c.targets(bucket.Id)
	if len(list.Targets) == 0 {
		return
	}
	recordChangesForUndo := c.watchSettings(bucket, bucketsetting.Rules, bucketsetting.Targets)
	defer recordChangesForUndo()

	// A target cannot be deleted while it has a queue of unsent changes, so only mark it. Its sender then discards the
	// queue in the background, and the target disappears with the last entry.
	for _, target := range list.Targets {
		markTargetRemoved(target)
		target.Rules = nil
		target.Scan = nil
	}
	c.putTargets(bucket.Id, list)

	// A document without content removes the stored configuration.
	c.putDocument(bucket, &ompb.BucketDocument{Kind: replicationDocument})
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
