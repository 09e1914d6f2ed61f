package state

import (
	"crypto/sha256"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/table"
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

// openingsOfBucket returns the first page of ListOpenings.
func (c *call) openingsOfBucket(b *ompb.BucketInfo, suspects ompb.Suspects) *ompb.Openings {
	page, h := &ompb.Openings{Created: c.isCreatedBy(b, suspects), Next: []byte{uploadsTable}}, c.history(b)
	page.Expires = page.Created && h.ExpiresNs != 0 && h.Snapshots == h.ExpiringSnapshots
	for _, name := range bucketsetting.Names() {
		if open := c.openSetting(b, name, suspects); open.Items != nil {
			page.Settings = append(page.Settings, open)
		}
	}
	for _, s := range Snapshots(c.tx, b.Id) {
		if s.ExpiresNs != 0 && (s.DeletedBy == nil || suspects.Include(s.DeletedBy)) {
			page.DeletedSnapshots = append(page.DeletedSnapshots, s.Name)
		}
	}
	return page
}

// openSetting follows the history of a setting.
func (c *call) openSetting(b *ompb.BucketInfo, name string, suspects ompb.Suspects) *ompb.OpenSetting {
	open := &ompb.OpenSetting{Name: name, Present: Setting(c.tx, b, name)}
	var ledger blame.Ledger
	var items []blame.Item
	// A row has the value before its change, so the result of a change is known only at the next row.
	bySuspect, byUndo := (name == bucketsetting.ACL || name == "tagging") && c.isCreatedBy(b, suspects), false
	advance := func(to *ompb.Setting) {
		next := settingItems(b, name, to)
		if !byUndo {
			ledger.Note(items, next, bySuspect)
		}
		items = next
	}
	for _, change := range table.SettingChanges.Scan(c.tx, table.VersionsKey(b.Id, name), nil) {
		advance(change.Before)
		if suspects.Include(change.By) && !change.ByUndo && !bySuspect {
			open.Before = change.Before
		}
		bySuspect, byUndo = suspects.Include(change.By), change.ByUndo
	}
	advance(open.Present)
	open.Items = changedItems(&ledger, items)
	return open
}

// settingItems splits the value of a setting into the parts that are listed separately.
func settingItems(b *ompb.BucketInfo, name string, value *ompb.Setting) (items []blame.Item) {
	switch document := value.GetProperty().GetDocument(); {
	case name == "policy":
		return blame.Statements(string(document.GetContent()))
	case name == bucketsetting.ACL:
		return grantItems(b, b.Owner, value.GetProperty().GetAcl())
	case name == bucketsetting.Targets:
		for _, t := range value.GetTargets().GetTargets() {
			items = append(items, blame.Item{Value: t.Address.Url + "/" + t.Address.Bucket})
		}
	case name == bucketsetting.Rules:
		for _, rule := range value.GetRules().GetRules() {
			items = append(items, blame.Item{Value: fingerprint(rule)})
		}
	case document == nil || len(document.Content) > 0:
		items = append(items, blame.Item{Value: fingerprint(value), IsDocument: document != nil, IsSingle: true})
	}
	return items
}

func fingerprint(m proto.Message) string {
	content, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // the message comes from a row
	return fmt.Sprintf("%x", sha256.Sum256(content))
}
