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

// openingsOfBucket returns the first page of ListOpenings: whether suspects have created the bucket, which of its
// settings they have changed, and which snapshots they have deleted. Suspects are the credentials that an attacker has
// had.
func (c *call) openingsOfBucket(b *ompb.BucketInfo, suspects ompb.Suspects) *ompb.Openings {
	page := &ompb.Openings{Created: c.isCreatedBy(b, suspects), Next: []byte{uploadsTable}}
	h := c.history(b)
	page.Expires = page.Created && isExpiringFork(h)
	page.HasWrites = page.Created
	page.HasPublicAcl = undoplan.IsPublicACL(b.Acl)
	for _, name := range bucketsetting.Names() {
		// open is a suspect's change that is still in effect. written also covers changes that were reverted.
		open, written := c.openingOfSetting(b, name, suspects)
		page.HasWrites = page.HasWrites || written
		if open != nil {
			page.Settings = append(page.Settings, open)
		}
	}
	for _, s := range Snapshots(c.tx, b.Id) {
		// A client's deletion only gives a snapshot an expiry. Earlier releases did not record who deleted it.
		isDeleted := s.ExpiresNs != 0
		mayBeBySuspect := s.DeletedBy == nil || suspects.Include(s.DeletedBy)
		if isDeleted && mayBeBySuspect {
			page.DeletedSnapshots = append(page.DeletedSnapshots, s.Name)
		}
	}
	return page
}

// openingOfSetting finds out whether a suspect's change of a setting is still in effect, by replaying the setting's
// history. If so, open has the present value and the one from before that change; otherwise it is nil. written says
// whether suspects have changed the setting at all.
func (c *call) openingOfSetting(b *ompb.BucketInfo, name string,
	suspects ompb.Suspects) (open *ompb.OpenSetting, written bool) {
	// The ledger tracks which values suspects have replaced. Values are compared by their fingerprints.
	var ledger blame.Ledger
	replacedAt := map[string]uint64{} // by fingerprint: the raft index at which a value was last replaced
	tainted := map[string]bool{}      // by fingerprint: the values in which a change of a suspect was in effect
	// A row has the value before its change, so the result of a change is known only at the next row.
	value := fingerprint(SettingBefore(c.tx, b, name, 0))
	// The first change is the creation of the bucket, which starts from the unset value.
	isSetAtCreation := name == bucketsetting.ACL || name == "tagging"
	bySuspect := isSetAtCreation && c.isCreatedBy(b, suspects)
	byUndo := false
	// advance notes the change from value to the next one. bySuspect and byUndo describe that change.
	advance := func(to *ompb.Setting) {
		next := fingerprint(to)
		earlier, _ := ledger.Earlier(value)
		// An undo that brings a tainted value back counts as the suspect's change, unless that value is the very one
		// that the suspects have replaced.
		if byUndo {
			bySuspect = tainted[next] && next != earlier
		}
		ledger.Note(value, next, bySuspect)
		written = written || bySuspect
		_, tainted[next] = ledger.Earlier(next)
		value = next
	}
	for _, change := range table.SettingChanges.Scan(c.tx, table.VersionsKey(b.Id, name), nil) {
		advance(change.Before)
		replacedAt[value] = change.By.Index()
		bySuspect = suspects.Include(change.By)
		byUndo = change.ByUndo
	}
	present := Setting(c.tx, b, name)
	advance(present)
	earlier, differs := ledger.Earlier(value)
	if !differs {
		return nil, written
	}
	return &ompb.OpenSetting{
		Name: name, Present: present, Before: SettingBefore(c.tx, b, name, replacedAt[earlier]),
		ChangeIndex: replacedAt[earlier], ChangedSince: ledger.ChangedSince,
	}, written
}

// SettingBefore returns the value of a setting before its change at a raft index, or nil if the history has no such
// change. The index 0 stands for the creation of the bucket, before which nothing was set.
func SettingBefore(tx *table.Txn, b *ompb.BucketInfo, name string, index uint64) *ompb.Setting {
	if index == 0 {
		return Setting(tx, &ompb.BucketInfo{}, name)
	}
	rows := append(table.VersionsKey(b.Id, name), table.U64(index)...)
	for _, change := range table.SettingChanges.Scan(tx, rows, nil) {
		return change.Before
	}
	return nil
}

func fingerprint(m proto.Message) string {
	content, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // the message comes from a row
	sum := sha256.Sum256(content)
	return string(sum[:])
}
