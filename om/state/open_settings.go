package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// creation is the name under which the history of settings has the creator of a bucket.
const creation = "creation"

// accessSettings returns the settings that can give access to a bucket, or send something about its objects elsewhere.
func accessSettings() []string {
	return []string{
		"policy", bucketsetting.ACL, bucketsetting.PublicAccessBlock, bucketsetting.Ownership,
		"cors", "website", "notification", "logging", "tagging",
	}
}

// revocableSettings adds the settings with which a thief can go on harming objects without any access.
func revocableSettings() []string { return append(accessSettings(), protectionSettings()...) }

// protectionSettings returns the settings that decide how, and for how long, objects are kept.
func protectionSettings() []string {
	return []string{
		"lifecycle", bucketsetting.Versioning, bucketsetting.ObjectLock, bucketsetting.Encryption,
		bucketsetting.Redundancy, bucketsetting.Quota, // the quota decides when history is evicted
	}
}

func (c *call) noteCreator(b *ompb.BucketInfo) {
	if c.req.HasSigner() && c.recordsAuthors() {
		by := c.newAuthor()
		row := append(table.VersionsKey(b.Id, creation), by.Position...)
		table.SettingChanges.Put(c.tx, row, &ompb.SettingChange{By: by})
	}
}

// creator returns who has created b, or nil if the history does not say.
func (c *call) creator(b *ompb.BucketInfo) *ompb.Author {
	for _, change := range table.SettingChanges.Scan(c.tx, table.VersionsKey(b.Id, creation), nil) {
		return change.By
	}
	return nil
}

func (c *call) isCreatedBy(b *ompb.BucketInfo, suspects ompb.Suspects) bool {
	by := c.creator(b)
	return by != nil && suspects.Include(by)
}

// keepsFirstValue reports whether a bucket that a suspect has created keeps the value that a setting has had then.
func keepsFirstValue(name string) bool {
	return name == bucketsetting.Ownership || slices.Contains(protectionSettings(), name)
}

// settingWithout returns the value that a setting would have without the suspects. Another user's change of a suspect's
// value does not count either, because the new value may contain the old one.
func (c *call) settingWithout(b *ompb.BucketInfo, name string, suspects ompb.Suspects) *ompb.Setting {
	var good *ompb.Setting // nil: the value that the setting has at this point of the history
	if !keepsFirstValue(name) && c.isCreatedBy(b, suspects) {
		good = Setting(c.tx, &ompb.BucketInfo{}, name)
	}
	for _, change := range table.SettingChanges.Scan(c.tx, table.VersionsKey(b.Id, name), nil) {
		switch {
		case change.ByUndo: // an undo may restore a suspect's value
		case suspects.Include(change.By):
			good = cmp.Or(good, change.Before)
		case proto.Equal(good, change.Before):
			good = nil
		}
	}
	return cmp.Or(good, Setting(c.tx, b, name))
}

// closedSetting is like settingWithout, but leaves versioning and object lock on, because versions may rely on them.
func (c *call) closedSetting(b *ompb.BucketInfo, name string, suspects ompb.Suspects) *ompb.Setting {
	good := c.settingWithout(b, name, suspects)
	switch {
	case name == bucketsetting.Versioning && good.GetProperty().GetVersioning() != enabled,
		name == bucketsetting.ObjectLock && b.ObjectLock == nil:
		return Setting(c.tx, b, name)
	case good.GetProperty().GetNoObjectLock():
		return Setting(c.tx, &ompb.BucketInfo{ObjectLock: &ompb.ObjectLock{}}, name)
	}
	return good
}

// openSettings returns the names of the settings that closeSettings would change.
func (c *call) openSettings(b *ompb.BucketInfo, suspects ompb.Suspects) (names []string) {
	for _, name := range revocableSettings() {
		if !proto.Equal(Setting(c.tx, b, name), c.closedSetting(b, name, suspects)) {
			names = append(names, name)
		}
	}
	for _, step := range c.stepsToCloseReplication(b, suspects) {
		if step.GetRemove() {
			address := targetWithID(c.targets(b.Id), step.Target).Address
			names = append(names, "replication to "+address.Url+"/"+address.Bucket)
		} else if len(step.GetRules().GetRules()) == 0 {
			names = append(names, bucketsetting.Rules+" (none remain)")
		} else {
			names = append(names, bucketsetting.Rules)
		}
	}
	return names
}

// closeSettings also changes a deleted bucket, which would otherwise be open again after an undelete.
func (c *call) closeSettings(b *ompb.BucketInfo, deleted bool, suspects ompb.Suspects) (err error) {
	record := c.watchSettings(b, revocableSettings()...)
	for _, name := range revocableSettings() {
		if good := c.closedSetting(b, name, suspects); !proto.Equal(good, Setting(c.tx, b, name)) {
			err = cmp.Or(err, c.restoreSetting(b, good))
		}
	}
	record()
	if deleted {
		h := c.history(b)
		h.Deleted = b
		c.putHistory(b.Id, h)
		return err
	}
	c.putBucket(b)
	for _, step := range c.stepsToCloseReplication(b, suspects) {
		_, failed := c.changeTargets(b, step)
		err = cmp.Or(err, failed)
	}
	return err
}

// restoreSetting gives b a property or a quota. The caller must store b.
func (c *call) restoreSetting(b *ompb.BucketInfo, to *ompb.Setting) error {
	quota := to.GetQuota()
	if quota == nil {
		return c.changeBucket(b, to.GetProperty())
	}
	u := c.usage(bucketUsage(b))
	u.QuotaBytes, u.QuotaObjects = quota.GetBytes(), quota.GetObjects()
	table.Usage.Put(c.tx, bucketUsage(b), u)
	return nil
}

// stepsToCloseReplication removes the targets that suspects have added or redirected, and restores the rules. If the
// earlier rules cannot work any more, the bucket is left without rules.
func (c *call) stepsToCloseReplication(b *ompb.BucketInfo, suspects ompb.Suspects) (steps []*ompb.ChangeTargets) {
	good, usable := c.settingWithout(b, bucketsetting.Targets, suspects).GetTargets(), map[uint64]bool{}
	for _, t := range Setting(c.tx, b, bucketsetting.Targets).GetTargets().GetTargets() {
		sameAddress := func(old *ompb.ReplicationTarget) bool { return proto.Equal(old.Address, t.Address) }
		if slices.ContainsFunc(good.GetTargets(), sameAddress) {
			usable[t.Id] = !targetWithID(c.targets(b.Id), t.Id).Address.Versions || b.Versioning == enabled
		} else {
			steps = append(steps, &ompb.ChangeTargets{Target: t.Id, Change: &ompb.ChangeTargets_Remove{Remove: true}})
		}
	}
	rules := c.settingWithout(b, bucketsetting.Rules, suspects).GetRules()
	if slices.ContainsFunc(rules.GetRules(), func(r *ompb.ReplicationRule) bool { return !usable[r.Target] }) {
		rules = &ompb.ChangeTargets_Rules{}
	}
	if proto.Equal(rules, Setting(c.tx, b, bucketsetting.Rules).GetRules()) {
		return steps
	}
	return slices.Insert(steps, 0, &ompb.ChangeTargets{Change: &ompb.ChangeTargets_Rules_{Rules: rules}})
}
