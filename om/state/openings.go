// An opening is a change of a bucket or a version that a suspect has made, and that is still in effect.

package state

import (
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// authorsLevel is the feature level from which every om records the authors of labels, buckets and changes of IAM.
	authorsLevel = 2

	maxSearchedVersions = 20_000 // for a page
	maxOpenVersions     = 100    // in a page

	// The first byte of Openings.next says which table is searched. The uploads come before the versions, so that an
	// upload cannot escape by being completed during the search.
	keysTable     = 0
	versionsTable = 1
	pastTable     = 2
	uploadsTable  = 3
)

func (c *call) recordsAuthors() bool { return FeatureLevel(c.tx) >= authorsLevel }

// mayBeSuspect reports whether the request is signed or anonymous. Other requests come from a holder of the admin key.
func (c *call) mayBeSuspect() bool { return c.req.HasSigner() || c.req.User == "" }

// listOpenings returns a page of what an attacker has left behind in a bucket. r.Suspects are the attacker's
// credentials. An opening is a change of theirs that is still in effect, such as a public ACL. The settings come first,
// then the uploads, and then the versions. The first byte of r.From says in which table the search continues.
func (c *call) listOpenings(r *ompb.ListOpenings) (*ompb.Response, error) {
	if !r.ComparesBytes { // only the commands of earlier releases lack this flag
		return nil, ozerr.New(ozerr.NotSupported, "this command is of an earlier version: use that of the server")
	}
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, "")
	if err != nil {
		return nil, err
	}
	isFirstPage := len(r.From) == 0
	if !isFirstPage {
		if err := checkForkComplete(b); err != nil {
			return nil, err
		}
	}
	var page *ompb.Openings
	switch {
	case isFirstPage:
		page = c.openingsOfBucket(b, r.Suspects)
	case r.From[0] == uploadsTable:
		page = c.openingsOfUploads(b, r.Suspects, r.From)
	default:
		page = c.openingsOfVersions(b, r)
	}
	// The response repeats the flag, which servers of earlier releases do not set.
	page.ComparesBytes = true
	return &ompb.Response{Result: &ompb.Response_Openings{Openings: page}}, nil
}

// openingsOfUploads returns a page of the unfinished uploads that suspects have created with an ACL, tags or locks.
// They matter because the object gets these from the upload, whoever completes it. from is the page token: one byte
// with the number of the table, and then a row key without its bucket id.
func (c *call) openingsOfUploads(b *ompb.BucketInfo, suspects ompb.Suspects, from []byte) *ompb.Openings {
	// Unless the page fills up, the search continues with the current versions.
	page := &ompb.Openings{Next: []byte{keysTable}}
	searched := 0
	for row, u := range table.Uploads.Scan(c.tx, table.U64(b.Id), append(table.U64(b.Id), from[1:]...)) {
		searched++
		if searched > maxSearchedVersions || len(page.Versions) == maxOpenVersions {
			page.Next = slices.Concat(from[:1], row[8:]) // without the bucket id
			break
		}
		if u.CreatedBy == nil || !suspects.Include(u.CreatedBy) {
			continue
		}
		page.HasWrites = true
		hasACLOrTags := aclText(u.Owner, u.Acl) != "" || len(u.Meta.GetTags()) > 0
		hasLocks := u.LegalHold || u.Retention != nil
		if hasACLOrTags || hasLocks {
			key, id := splitUploadRow(row)
			page.Versions = append(page.Versions, &ompb.OpenVersion{Key: key, UploadId: hex.EncodeToString(id)})
		}
	}
	return page
}

// openingsOfVersions searches a page of one table of versions for ACLs and tags that suspects have changed. Past
// versions are only counted. r.From is the page token: one byte with the number of the table, and then a row key
// without its bucket id.
func (c *call) openingsOfVersions(b *ompb.BucketInfo, r *ompb.ListOpenings) *ompb.Openings {
	number := min(r.From[0], pastTable)
	rows := []table.KeyTable{keysTable: table.Keys, versionsTable: table.Versions, pastTable: table.Past}[number]
	page := &ompb.Openings{}
	searched := 0
	since := c.indexAt(r.SinceNs)
	it := rows.Iter(c.tx, table.U64(b.Id))
	defer it.Close()
	for ok := it.Seek(append(table.U64(b.Id), r.From[1:]...)); ok; ok = it.Next() {
		searched++
		if searched > maxSearchedVersions || len(page.Versions) == maxOpenVersions {
			page.Next = slices.Concat(r.From[:1], it.Key()[8:]) // without the bucket id
			return page
		}
		v := rows.Brief(c.tx, it.Key())
		if v == nil {
			continue
		}
		page.HasWrites = page.HasWrites || mayHaveWritten(r, v, since)
		if number == pastTable {
			page.HasWrites = page.HasWrites || c.mayHaveRemoved(r, b, it.Key())
		}
		page.HasPublicAcl = page.HasPublicAcl || undoplan.IsPublicACL(v.Acl)
		open := openingOfLabels(v, r.Suspects)
		if open.Acl == nil && open.TagSet == nil {
			continue
		}
		if number == pastTable {
			page.PastVersions++
		} else {
			page.Versions = append(page.Versions, open)
		}
	}
	// This table is finished, so the next page begins with the next one. pastTable is the last.
	if number != pastTable {
		page.Next = []byte{number + 1}
	}
	return page
}

// mayBeWriter includes all roles and web identities, because a version does not record which key has begun a session.
func mayBeWriter(r *ompb.ListOpenings, actor string) bool {
	isSession := strings.HasPrefix(actor, ompb.RolePrefix) || strings.Contains(actor, " ")
	return isSession || slices.Contains(r.Writers, actor)
}

// mayHaveWritten reports whether a suspect may have written v after the raft index since, or changed its ACL or tags.
// Every append counts, because v lacks the parts, which name the authors of appends.
func mayHaveWritten(r *ompb.ListOpenings, v *ompb.KeyInfo, since uint64) bool {
	switch {
	case v.Appends != nil && v.Generation > since,
		v.AddedIndex > since && mayBeWriter(r, v.Author()),
		v.CurrentSince > since && mayBeWriter(r, v.MadeCurrentBy()):
		return true
	}
	return slices.ContainsFunc(v.LabelChanges, func(l *ompb.LabelChange) bool { return isSuspectChange(l, r.Suspects) })
}

func (c *call) mayHaveRemoved(r *ompb.ListOpenings, b *ompb.BucketInfo, pastRow []byte) bool {
	position := pastRow[len(pastRow)-len(table.PositionKey(0, 0)):]
	removal := table.Removals.Get(c.tx, append(table.U64(b.Id), position...))
	return removal.GetTimeNs() >= r.SinceNs && mayBeWriter(r, removal.GetUser())
}

// openingOfLabels finds out whether an attacker's change of the ACL or the tags of v is still in effect. For that, it
// replays the recorded changes. In the result, Acl and TagSet are nil unless they have such a change.
func openingOfLabels(v *ompb.KeyInfo, suspects ompb.Suspects) *ompb.OpenVersion {
	// A ledger tracks which values suspects have replaced, and whether somebody has reverted that.
	var acl, tags blame.Ledger
	for i, change := range v.LabelChanges {
		// A change records only the labels before it. Its result is in the next change, or else in v.
		after := labelsOf(v)
		if i+1 < len(v.LabelChanges) {
			after = v.LabelChanges[i+1].Before
		}
		bySuspect := isSuspectChange(change, suspects)
		note := func(ledger *blame.Ledger, from, to string) {
			if from == to {
				return
			}
			ledger.Note(from, to, bySuspect)
			// An entry can stand for several merged changes. If the last author is no suspect, a second note tells the
			// ledger that somebody else has changed the value since.
			if !suspects.Include(lastAuthor(change)) {
				ledger.Note(to, to, false)
			}
		}
		granted := aclText(v.Owner, change.Before.GetAcl())
		// The ACLs between merged changes are unknown, and one may have been private. So assume that v was private
		// before the suspect's change, and forget all earlier ACLs.
		if change.Merged && bySuspect {
			acl = blame.Ledger{}
			granted = ""
		}
		note(&acl, granted, aclText(v.Owner, after.GetAcl()))
		note(&tags, tagsText(change.Before), tagsText(after))
	}
	return &ompb.OpenVersion{
		Key: v.Key, VersionId: versionName(v),
		Acl: changedValue(acl, aclText(v.Owner, v.Acl)), TagSet: changedValue(tags, tagsText(labelsOf(v))),
	}
}

// aclText returns an ACL as JSON for OpenVersion, or "" for the default ACL, which grants only to the owner.
func aclText(owner string, acl *ompb.ACL) string {
	type object = map[string]any
	if acl == nil {
		return ""
	}
	ownerID := identity.CanonicalID(owner)
	grants := []object{}
	for _, g := range acl.Grants {
		isDefault := g.Id == ownerID && g.Permission == "FULL_CONTROL"
		if isDefault && len(acl.Grants) == 1 {
			return ""
		}
		grantee := object{"Type": "CanonicalUser", "ID": g.Id}
		if g.Id == "" {
			grantee = object{"Type": "Group", "URI": g.Uri}
		}
		grants = append(grants, object{"Grantee": grantee, "Permission": g.Permission})
	}
	text, _ := json.Marshal(object{"Owner": object{"ID": ownerID}, "Grants": grants}) // strings cannot fail
	return string(text)
}

func tagsText(labels *ompb.Labels) string {
	tags := []map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(labels.GetTags())) {
		tags = append(tags, map[string]string{"Key": key, "Value": labels.Tags[key]})
	}
	text, _ := json.Marshal(tags) // strings cannot fail
	return string(text)
}

// changedValue returns nil if no change of a suspect is in effect.
func changedValue(ledger blame.Ledger, present string) *ompb.ChangedValue {
	earlier, differs := ledger.Earlier(present)
	if !differs {
		return nil
	}
	return &ompb.ChangedValue{Earlier: earlier, Present: present, ChangedSince: ledger.ChangedSince}
}
