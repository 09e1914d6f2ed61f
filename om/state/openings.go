// An opening is a change of a bucket or a version that a suspect has made, and that is still in effect.

package state

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"maps"
	"path"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// authorsLevel is the feature level from which every om records the authors of labels, buckets and changes of IAM.
	authorsLevel = 2

	maxSearchedVersions = 20_000 // for a page
	maxOpenVersions     = 100    // in a page

	// The first byte of Openings.next says which table is searched. The uploads come before the versions, so that an
	// upload cannot escape by being completed during the search.
	pastTable    = 2
	uploadsTable = 3
)

func (c *call) recordsAuthors() bool { return FeatureLevel(c.tx) >= authorsLevel }

// mayBeSuspect reports whether the request is signed or anonymous. Other requests come from a holder of the admin key.
func (c *call) mayBeSuspect() bool { return c.req.HasSigner() || c.req.User == "" }

func (c *call) listOpenings(r *ompb.ListOpenings) (*ompb.Response, error) {
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, "")
	if err != nil {
		return nil, err
	}
	var page *ompb.Openings
	if len(r.From) == 0 {
		page = c.openingsOfBucket(b, r.Suspects)
	} else if err := checkCopied(b); err != nil {
		return nil, err
	} else if r.From[0] == uploadsTable {
		page = c.openUploads(b, r.Suspects, r.From)
	} else {
		page = c.openVersions(b, r)
	}
	return &ompb.Response{Result: &ompb.Response_Openings{Openings: page}}, nil
}

// openUploads searches a page of the uploads. An upload gives its ACL, tags and locks to the object, whoever completes
// that upload. from is the number of the table, followed by the end of a row key.
func (c *call) openUploads(b *ompb.BucketInfo, suspects ompb.Suspects, from []byte) *ompb.Openings {
	page, searched := &ompb.Openings{Next: []byte{0}}, 0
	for row, u := range table.Uploads.Scan(c.tx, table.U64(b.Id), append(table.U64(b.Id), from[1:]...)) {
		if searched++; searched > maxSearchedVersions || len(page.Versions) == maxOpenVersions {
			page.Next = slices.Concat(from[:1], row[8:])
			break
		}
		hasLabels := len(grantItems(b, u.Owner, u.Acl))+len(u.Meta.GetTags()) > 0
		if u.CreatedBy != nil && suspects.Include(u.CreatedBy) && (hasLabels || u.LegalHold || u.Retention != nil) {
			key, id := splitUploadRow(row)
			page.Versions = append(page.Versions, &ompb.OpenVersion{Key: key, UploadId: hex.EncodeToString(id)})
		}
	}
	return page
}

// openVersions is like openUploads, for one of the tables with versions.
func (c *call) openVersions(b *ompb.BucketInfo, r *ompb.ListOpenings) *ompb.Openings {
	number := min(r.From[0], pastTable)
	rows := []table.KeyTable{table.Keys, table.Versions, table.Past}[number]
	mayBeShared := number != pastTable && table.Documents.Get(c.tx, table.DocumentKey(b.Id, "policy")) != nil
	page, searched, since := &ompb.Openings{}, 0, c.indexAt(r.SinceNs)
	it := rows.Iter(c.tx, table.U64(b.Id))
	defer it.Close()
	for ok := it.Seek(append(table.U64(b.Id), r.From[1:]...)); ok; ok = it.Next() {
		if searched++; searched > maxSearchedVersions || len(page.Versions) == maxOpenVersions {
			page.Next = slices.Concat(r.From[:1], it.Key()[8:])
			return page
		}
		v := rows.Brief(c.tx, it.Key())
		if v == nil || v.DeleteMarker {
			continue
		}
		if mayBeShared && max(v.AddedIndex, v.CurrentSince) > since && slices.Contains(r.Writers, v.MadeCurrentBy()) {
			page.Written++
		}
		switch open := openLabels(b, v, r.Suspects); {
		case len(open.Grants) == 0 && open.Tags == nil:
		case number == pastTable:
			page.PastVersions++
		default:
			page.Versions = append(page.Versions, open)
		}
	}
	if number != pastTable {
		page.Next = []byte{number + 1}
	}
	return page
}

// openLabels follows the changes of the ACL and the tags of a version.
func openLabels(b *ompb.BucketInfo, v *ompb.KeyInfo, suspects ompb.Suspects) *ompb.OpenVersion {
	var grants, tags blame.Ledger
	for i, change := range v.LabelChanges {
		after, bySuspect := labelsOf(v), isSuspectChange(change, suspects)
		if i+1 < len(v.LabelChanges) {
			after = v.LabelChanges[i+1].Before
		}
		granted := grantItems(b, v.Owner, change.Before.GetAcl())
		if change.Merged && bySuspect { // one of the merged changes may have made v private
			granted = nil
		}
		grants.Note(granted, grantItems(b, v.Owner, after.GetAcl()), bySuspect)
		tags.Note(tagItems(change.Before), tagItems(after), bySuspect)
	}
	return &ompb.OpenVersion{
		Key: v.Key, VersionId: versionName(v), Grants: blame.Values(grants.Added(grantItems(b, v.Owner, v.Acl))),
		Tags: changedItems(&tags, tagItems(labelsOf(v))),
	}
}

// grantItems returns the grants of an ACL to others than the owners, unless the bucket has disabled ACLs.
func grantItems(b *ompb.BucketInfo, owner string, acl *ompb.ACL) (items []blame.Item) {
	for _, g := range acl.GetGrants() {
		toOwner := g.Id == identity.CanonicalID(owner) || g.Id == identity.CanonicalID(b.Owner)
		if !toOwner && b.ObjectOwnership != "BucketOwnerEnforced" {
			items = append(items, blame.Item{Value: g.Permission + " to " + cmp.Or(g.Id, path.Base(g.Uri))})
		}
	}
	return items
}

func tagItems(labels *ompb.Labels) (items []blame.Item) {
	for _, key := range slices.Sorted(maps.Keys(labels.GetTags())) {
		text, _ := json.Marshal(struct{ Key, Value string }{key, labels.Tags[key]}) // strings cannot fail
		items = append(items, blame.Item{Name: key, Value: string(text), IsSingle: true})
	}
	return items
}

// changedItems returns nil if no change of a suspect is in effect.
func changedItems(ledger *blame.Ledger, present []blame.Item) *ompb.ChangedItems {
	added, removed := ledger.Added(present), ledger.Removed(present)
	if len(added)+len(removed) == 0 {
		return nil
	}
	return &ompb.ChangedItems{
		Added: blame.Values(added), Removed: blame.Values(removed), Others: blame.Values(blame.Without(present, added)),
	}
}
