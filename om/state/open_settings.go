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

func (c *call) noteCreator(b *ompb.BucketInfo) {
	if c.req.HasSigner() && c.recordsAuthors() {
		by := c.newAuthor()
		row := append(table.VersionsKey(b.Id, creation), by.Position...)
		table.SettingChanges.Put(c.tx, row, &ompb.SettingChange{By: by})
	}
}

func (c *call) isCreatedBy(b *ompb.BucketInfo, suspects ompb.Suspects) bool {
	for _, change := range table.SettingChanges.Scan(c.tx, table.VersionsKey(b.Id, creation), nil) {
		return suspects.Include(change.By)
	}
	return false
}

// openingsOfBucket reports what an attacker has done to the bucket itself: created it, changed its settings, or deleted
// its snapshots. suspects are the credentials that the attacker has had. The result is the first page of ListOpenings,
// which lists the attacker's changes that are still in effect ("openings").
func (c *call) openingsOfBucket(bucket *ompb.BucketInfo, suspects ompb.Suspects) *ompb.Openings {
	createdBySuspect := c.isCreatedBy(bucket, suspects)
	history := c.history(bucket)
	page := &ompb.Openings{
		Created:   createdBySuspect,
		HasWrites: createdBySuspect, // any change by a suspect counts as a write
		// If the attacker has created the bucket as a fork with a lifetime, it will vanish with all its objects.
		Expires:      createdBySuspect && isExpiringFork(history),
		HasPublicAcl: undoplan.IsPublicACL(bucket.Acl),
		Next:         []byte{uploadsTable}, // the token for the second page, which searches the unfinished uploads
	}

	for _, name := range bucketsetting.Names() {
		stillInEffect, everChanged := c.openingOfSetting(bucket, name, suspects)
		if everChanged {
			page.HasWrites = true
		}
		if stillInEffect != nil {
			page.Settings = append(page.Settings, stillInEffect)
		}
	}

	for _, snapshot := range Snapshots(c.tx, bucket.Id) {
		// A client's deletion only gives a snapshot an expiry. Earlier releases did not record who deleted it.
		isDeleted := snapshot.ExpiresNs != 0
		mayBeBySuspect := snapshot.DeletedBy == nil || suspects.Include(snapshot.DeletedBy)
		if isDeleted && mayBeBySuspect {
			page.DeletedSnapshots = append(page.DeletedSnapshots, snapshot.Name)
		}
	}
	return page
}

// openingOfSetting replays the history of a bucket setting to find an opening: a change that was made with an
// attacker's credentials (suspects) and is still in effect. The opening holds the present value and the value that the
// attacker has replaced, and is nil if there is no such change. everChanged reports whether the attacker has changed
// the setting at all, even if that was reverted.
func (c *call) openingOfSetting(bucket *ompb.BucketInfo, name string,
	suspects ompb.Suspects) (opening *ompb.OpenSetting, everChanged bool) {
	transitions, presentValue := c.settingTransitions(bucket, name, suspects)
	ledger, everChanged := blameTransitions(transitions)
	replacedFingerprint, stillInEffect := ledger.Earlier(fingerprint(presentValue))
	if !stillInEffect {
		return nil, everChanged
	}

	// The ledger has only a fingerprint. The value itself is stored with the last change that replaced it.
	var changeIndex uint64
	for _, transition := range transitions {
		if transition.from == replacedFingerprint {
			changeIndex = transition.index
		}
	}
	return &ompb.OpenSetting{
		Name:         name,
		Present:      presentValue,
		Before:       SettingBefore(c.tx, bucket, name, changeIndex),
		ChangeIndex:  changeIndex,
		ChangedSince: ledger.ChangedSince,
	}, everChanged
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
	isChosenByCreator := name == bucketsetting.ACL || name == "tagging"
	transitions = []settingTransition{{
		from:      fingerprint(SettingBefore(c.tx, bucket, name, atBucketCreation)),
		index:     atBucketCreation,
		bySuspect: isChosenByCreator && c.isCreatedBy(bucket, suspects),
	}}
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

// blameTransitions replays the changes of a setting into a ledger, which tracks the values that an attacker (a suspect)
// has replaced and that nobody has restored. anyBySuspect reports whether any change was blamed on the attacker.
//
// An undo is judged by the value that it brings back, not by who ran it. Suppose that the attacker changes A to B, and
// the owner restores A. An undo that returns to B puts the attacker's change back into effect, so it is blamed on the
// attacker.
func blameTransitions(transitions []settingTransition) (ledger blame.Ledger, anyBySuspect bool) {
	tainted := map[string]bool{} // values like B, which contained an attacker's change when they were last set
	for _, transition := range transitions {
		bySuspect := transition.bySuspect
		if transition.byUndo {
			// Returning to the very value that the attacker has replaced is always a repair.
			replacedByAttacker, _ := ledger.Earlier(transition.from)
			isRepair := transition.to == replacedByAttacker
			bySuspect = tainted[transition.to] && !isRepair
		}
		ledger.Note(transition.from, transition.to, bySuspect)
		anyBySuspect = anyBySuspect || bySuspect

		_, attackIsInEffect := ledger.Earlier(transition.to)
		tainted[transition.to] = attackIsInEffect
	}
	return ledger, anyBySuspect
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

func fingerprint(m proto.Message) string {
	content, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // the message comes from a row
	sum := sha256.Sum256(content)
	return string(sum[:])
}
