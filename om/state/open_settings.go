package state

import (
	"crypto/sha256"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// creation is the name under which the history of settings has the creator of a bucket.
const creation = "creation"

// recordCreatingAccessKey records which access key has created a bucket, in case that key turns out to be stolen. The
// record is stored like a change of a setting named "creation". There is none if no access key has signed the request.
func (c *call) recordCreatingAccessKey(b *ompb.BucketInfo) {
	if c.req.HasSigner() && c.recordsAuthors() {
		by := c.newAuthor()
		row := append(table.VersionsKey(b.Id, creation), by.Position...)
		table.SettingChanges.Put(c.tx, row, &ompb.SettingChange{By: by})
	}
}

// isCreatedBy reports whether a bucket is known to have been created with one of the stolen credentials in suspects.
// The history of settings has at most one record of the creation.
func (c *call) isCreatedBy(b *ompb.BucketInfo, suspects ompb.Suspects) bool {
	for _, change := range table.SettingChanges.Scan(c.tx, table.VersionsKey(b.Id, creation), nil) {
		return suspects.Include(change.By)
	}
	return false
}

// searchBucketItself reports what an attacker has done to a bucket apart from its objects: created it, changed its
// settings, or deleted its snapshots. suspects are the stolen credentials. The result is the first page of the report.
func (c *call) searchBucketItself(bucket *ompb.BucketInfo, suspects ompb.Suspects) *ompb.Openings {
	createdBySuspect := c.isCreatedBy(bucket, suspects)
	history := c.history(bucket)
	page := &ompb.Openings{
		Created: createdBySuspect,
		// If the attacker has created the bucket as a fork with a lifetime, it will vanish with all its objects.
		Expires: createdBySuspect && isExpiringFork(history),
		Next:    startOfTable(uploadsTable), // the second page searches the unfinished uploads
	}

	anySettingChanged := false
	for _, name := range bucketsetting.Names() {
		stillInEffect, everChanged := c.suspectChangeOfSetting(bucket, name, suspects)
		anySettingChanged = anySettingChanged || everChanged
		if stillInEffect != nil {
			page.Settings = append(page.Settings, stillInEffect)
		}
	}
	page.DeletedSnapshots = c.snapshotsDeletedBy(bucket, suspects)

	// The client warns if the attacker has been active in a bucket that strangers can read, no matter who made the
	// bucket public. Give it both facts. Creating the bucket and changing a setting count as writes too.
	page.HasWrites = createdBySuspect || anySettingChanged
	page.HasPublicAcl = undoplan.IsPublicACL(bucket.Acl)
	return page
}

// snapshotsDeletedBy returns the names of the snapshots that may have been deleted with the stolen credentials in
// suspects. These snapshots still exist, because a client's deletion only gives a snapshot an expiry.
func (c *call) snapshotsDeletedBy(bucket *ompb.BucketInfo, suspects ompb.Suspects) (names []string) {
	for _, snapshot := range Snapshots(c.tx, bucket.Id) {
		isDeleted := snapshot.ExpiresNs != 0
		authorIsUnknown := snapshot.DeletedBy == nil // it was deleted below ompb.AuthorsLevel
		mayBeBySuspect := authorIsUnknown || suspects.Include(snapshot.DeletedBy)
		if isDeleted && mayBeBySuspect {
			names = append(names, snapshot.Name)
		}
	}
	return names
}

// suspectChangeOfSetting finds out whether an attacker has changed a bucket setting with the stolen credentials in
// suspects. If the change is still in effect, it returns the present value and the value from before the attack, and
// otherwise nil. everChanged is true even if the change has been reverted.
func (c *call) suspectChangeOfSetting(bucket *ompb.BucketInfo, name string,
	suspects ompb.Suspects) (stillInEffect *ompb.OpenSetting, everChanged bool) {
	// Replay the setting's changes to find out which values the attacker has overwritten.
	changes, presentValue := c.settingTransitions(bucket, name, suspects)
	ledger, everChanged := blameTransitions(changes)

	// Ask for the oldest overwritten value that nobody has restored. The ledger identifies values by their hashes.
	hashBeforeAttack, needsRestoring := ledger.Earlier(fingerprint(presentValue))
	if !needsRestoring {
		return nil, everChanged
	}

	// The value itself is stored with the change that overwrote it.
	changeIndex := indexOfLastChangeFrom(changes, hashBeforeAttack)
	return &ompb.OpenSetting{
		Name:         name,
		Present:      presentValue,
		Before:       SettingBefore(c.tx, bucket, name, changeIndex),
		ChangeIndex:  changeIndex,
		ChangedSince: ledger.ChangedSince, // whether somebody else has changed the setting after the attacker
	}, everChanged
}

// indexOfLastChangeFrom returns the raft index of the last change of a setting that overwrote the value with this hash.
func indexOfLastChangeFrom(transitions []settingTransition, valueHash string) (index uint64) {
	for _, transition := range transitions {
		if transition.from == valueHash {
			index = transition.index
		}
	}
	return index
}

// settingTransition is one change in the history of a bucket setting.
type settingTransition struct {
	from, to  string // fingerprints of the values before and after the change
	index     uint64 // raft index of the change, or atBucketCreation
	bySuspect bool   // made with an attacker's credentials
	byUndo    bool   // made by an undo of settings
}

// atBucketCreation stands in for the raft index of a bucket's creation in the history of its settings.
const atBucketCreation = 0

// settingTransitions returns the known changes of a bucket setting, oldest first, and the setting's present value. The
// creation of the bucket counts as the first change. Changes made with the credentials in suspects are flagged.
func (c *call) settingTransitions(bucket *ompb.BucketInfo, name string,
	suspects ompb.Suspects) (transitions []settingTransition, presentValue *ompb.Setting) {
	transitions = []settingTransition{c.transitionAtCreation(bucket, name, suspects)}
	for _, change := range table.SettingChanges.Scan(c.tx, table.VersionsKey(bucket.Id, name), nil) {
		transitions = append(transitions, settingTransition{
			from:      fingerprint(change.Before),
			index:     change.By.Index(),
			bySuspect: suspects.Include(change.By),
			byUndo:    change.ByUndo,
		})
	}

	// The history stores only the value before each change. The value after it is the one that the next change found.
	last := len(transitions) - 1
	for i := range last {
		transitions[i].to = transitions[i+1].from
	}
	presentValue = Setting(c.tx, bucket, name)
	transitions[last].to = fingerprint(presentValue)
	return transitions, presentValue
}

// transitionAtCreation describes the creation of a bucket as a change of one setting, from unset to its first value.
// The caller fills in that first value. suspects are an attacker's stolen credentials.
func (c *call) transitionAtCreation(bucket *ompb.BucketInfo, name string, suspects ompb.Suspects) settingTransition {
	blankBucket := &ompb.BucketInfo{}
	unsetValue := Setting(c.tx, blankBucket, name)
	// The request that creates a bucket can bring an ACL and tags, so an attacker needs no later change to set these.
	isChosenByCreator := name == bucketsetting.ACL || name == "tagging"
	return settingTransition{
		from:      fingerprint(unsetValue),
		index:     atBucketCreation, // a sentinel instead of a real raft index
		bySuspect: isChosenByCreator && c.isCreatedBy(bucket, suspects),
	}
}

// blameTransitions replays the changes of a setting into a ledger, which tracks the values that an attacker (a suspect)
// has overwritten and that nobody has restored. anyBySuspect reports whether any change was blamed on the attacker.
func blameTransitions(transitions []settingTransition) (ledger blame.Ledger, anyBySuspect bool) {
	carriesAttack := map[string]bool{} // for each value so far, whether it contained a change by the attacker
	for _, transition := range transitions {
		bySuspect := transition.bySuspect
		if transition.byUndo { // an undo is judged by the value that it brings back, not by who ran it
			bySuspect = undoRevivesAttack(transition, ledger, carriesAttack)
		}
		ledger.Note(transition.from, transition.to, bySuspect)
		anyBySuspect = anyBySuspect || bySuspect

		// A later undo may return to the new value, so remember whether that would revive the attack. It would if the
		// ledger still has an earlier value to restore at this point.
		_, hasValueToRestore := ledger.Earlier(transition.to)
		carriesAttack[transition.to] = hasValueToRestore
	}
	return ledger, anyBySuspect
}

// undoRevivesAttack reports whether an undo of a setting puts an attacker's change back into effect. For example, the
// attacker changes A to B, the owner restores A, and an undo then returns to B.
//
// ledger has seen the changes up to the undo. carriesAttack is true for values like B.
func undoRevivesAttack(undo settingTransition, ledger blame.Ledger, carriesAttack map[string]bool) bool {
	valueBeforeAttack, _ := ledger.Earlier(undo.from) // "" if no attack is in effect
	if isRepair := undo.to == valueBeforeAttack; isRepair {
		return false
	}
	return carriesAttack[undo.to]
}

// SettingBefore returns the value that a bucket setting had before it was changed at a raft index, or nil if the
// history has no such change. The index 0 stands for the creation of the bucket, before which the setting was unset.
func SettingBefore(tx *table.Txn, bucket *ompb.BucketInfo, name string, index uint64) *ompb.Setting {
	if index == atBucketCreation {
		blankBucket := &ompb.BucketInfo{}
		return Setting(tx, blankBucket, name)
	}

	// The changes of a setting are keyed like the versions of an object: by bucket and name first.
	settingPrefix := table.VersionsKey(bucket.Id, name)
	entryPrefix := append(settingPrefix, table.U64(index)...)
	// One raft entry can change a setting several times. Its first change has the value from before the entry.
	for _, first := range table.SettingChanges.Scan(tx, entryPrefix, nil) {
		return first.Before
	}
	return nil
}

// fingerprint returns a hash of a message, by which the values of a setting are compared.
func fingerprint(m proto.Message) string {
	content, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // cannot fail: it was stored before
	sum := sha256.Sum256(content)
	return string(sum[:])
}
