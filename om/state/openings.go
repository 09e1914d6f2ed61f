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

// listOpenings returns a page of the openings in a bucket. An opening is a change that was made with an attacker's
// credentials (r.Suspects) and is still in effect, such as a public ACL. The first page covers the bucket's settings.
// Later pages cover the unfinished uploads, and then the versions.
func (c *call) listOpenings(r *ompb.ListOpenings) (*ompb.Response, error) {
	// ComparesBytes serves as a protocol version, which both sides set. (The name refers to how later releases detect
	// changes.) The command of release 1.0.0 lacks the flag, and would misread the response.
	if !r.ComparesBytes {
		return nil, ozerr.New(ozerr.NotSupported, "this command is of an earlier version: use that of the server")
	}
	bucket, err := c.bucketOrDeleted(r.Ref, r.DeletedId, "" /* expectedOwner */)
	if err != nil {
		return nil, err
	}

	var page *ompb.Openings
	if len(r.From) == 0 {
		page = c.openingsOfBucket(bucket, r.Suspects)
	} else {
		// A fork has its settings from the start, but its objects can be searched only once they have all been copied.
		if err := checkForkComplete(bucket); err != nil {
			return nil, err
		}
		if token := openingsToken(r.From); token.tableNumber() == uploadsTable {
			page = c.openingsOfUploads(bucket, r.Suspects, token)
		} else {
			page = c.openingsOfVersions(bucket, r)
		}
	}
	page.ComparesBytes = true
	return &ompb.Response{Result: &ompb.Response_Openings{Openings: page}}, nil
}

// openingsToken says where a page of ListOpenings starts. Its first byte is the number of a table, such as keysTable.
// The rest is a row key without the leading bucket id, and is empty at the start of the table.
type openingsToken []byte

// tableNumber returns the number of the table that the page searches.
func (t openingsToken) tableNumber() byte { return t[0] }

// startRow returns the row key at which the page starts. The token has it after the table number, without bucket id.
func (t openingsToken) startRow(bucketID uint64) []byte { return append(table.U64(bucketID), t[1:]...) }

// continueAt returns the token for a page that starts at another row of the same table. A token omits the bucket id
// with which the row key begins.
func (t openingsToken) continueAt(row []byte) openingsToken {
	const bucketIDSize = 8
	return append(openingsToken{t.tableNumber()}, row[bucketIDSize:]...)
}

// openingsOfUploads returns a page of the unfinished uploads that an attacker has created with an ACL, tags or locks.
// suspects are the credentials that the attacker has had. Such an upload is an opening, a change that outlasts the
// attack: whoever completes the upload, the object gets what the attacker has chosen.
func (c *call) openingsOfUploads(bucket *ompb.BucketInfo, suspects ompb.Suspects, token openingsToken) *ompb.Openings {
	page := &ompb.Openings{}
	searched := 0
	for row, upload := range table.Uploads.Scan(c.tx, table.U64(bucket.Id), token.startRow(bucket.Id)) {
		searched++
		if searched > maxSearchedVersions || len(page.Versions) == maxOpenVersions {
			page.Next = token.continueAt(row)
			return page
		}
		if upload.CreatedBy == nil || !suspects.Include(upload.CreatedBy) {
			continue
		}

		page.HasWrites = true // even an upload that is not listed shows that the attacker has written to the bucket
		hasACLOrTags := aclText(upload.Owner, upload.Acl) != "" || len(upload.Meta.GetTags()) > 0
		hasLocks := upload.LegalHold || upload.Retention != nil
		if hasACLOrTags || hasLocks {
			key, id := splitUploadRow(row)
			page.Versions = append(page.Versions, &ompb.OpenVersion{Key: key, UploadId: hex.EncodeToString(id)})
		}
	}

	page.Next = openingsToken{keysTable} // the search continues with the current versions
	return page
}

// openingsOfVersions searches one page of a bucket's versions for openings, the changes by an attacker that are still
// in effect. Successive pages go through three tables: the current, the noncurrent and the past (soft-deleted)
// versions. The page also says whether the attacker may have written or removed any of the searched versions.
func (c *call) openingsOfVersions(bucket *ompb.BucketInfo, r *ompb.ListOpenings) *ompb.Openings {
	tables := []table.KeyTable{keysTable: table.Keys, versionsTable: table.Versions, pastTable: table.Past}
	token := openingsToken(r.From)
	tableNumber := min(token.tableNumber(), pastTable) // the token comes from the client, and may be out of range
	versions := tables[tableNumber]
	isPast := tableNumber == pastTable
	sinceIndex := c.indexAt(r.SinceNs)

	page := &ompb.Openings{}
	searched := 0
	it := versions.Iter(c.tx, table.U64(bucket.Id))
	defer it.Close()
	for ok := it.Seek(token.startRow(bucket.Id)); ok; ok = it.Next() {
		searched++
		if searched > maxSearchedVersions || len(page.Versions) == maxOpenVersions {
			page.Next = token.continueAt(it.Key())
			return page
		}
		version := versions.Brief(c.tx, it.Key())
		if version == nil {
			continue
		}

		page.HasWrites = page.HasWrites || mayHaveWritten(r, version, sinceIndex)
		if isPast {
			page.HasWrites = page.HasWrites || c.mayHaveRemoved(r, bucket, it.Key())
		}
		reportACLAndTags(page, version, r.Suspects, isPast)
	}

	if !isPast { // another table follows
		page.Next = openingsToken{tableNumber + 1}
	}
	return page
}

// reportACLAndTags adds a version to the page if its ACL or its tags still carry a change that was made with an
// attacker's credentials (suspects). A past, soft-deleted version is only counted. The page also notes a public ACL,
// whoever has set it.
func reportACLAndTags(page *ompb.Openings, version *ompb.KeyInfo, suspects ompb.Suspects, isPast bool) {
	page.HasPublicAcl = page.HasPublicAcl || undoplan.IsPublicACL(version.Acl)

	changed := openingOfLabels(version, suspects)
	if changed.Acl == nil && changed.TagSet == nil {
		return
	}
	if isPast {
		page.PastVersions++
	} else {
		page.Versions = append(page.Versions, changed)
	}
}

// mayBeWriter includes all roles and web identities, because a version does not record which key has begun a session.
func mayBeWriter(r *ompb.ListOpenings, actor string) bool {
	isSession := strings.HasPrefix(actor, ompb.RolePrefix) || strings.Contains(actor, " ")
	return isSession || slices.Contains(r.Writers, actor)
}

// mayHaveWritten reports whether the attacker that r describes may have written or changed the version. sinceIndex is
// the raft index after which the attack began.
func mayHaveWritten(r *ompb.ListOpenings, version *ompb.KeyInfo, sinceIndex uint64) bool {
	// Any append during the attack counts. Its author is stored in the version's parts, which the caller has not read.
	lastWriteIndex := version.Generation
	if version.Appends != nil && lastWriteIndex > sinceIndex {
		return true
	}
	// The attacker may have added the version to the bucket.
	if version.AddedIndex > sinceIndex && mayBeWriter(r, version.Author()) {
		return true
	}
	// The attacker may have made an old version current again, for example by deleting the newer ones.
	if version.CurrentSince > sinceIndex && mayBeWriter(r, version.MadeCurrentBy()) {
		return true
	}
	// The attacker may have changed the ACL or the tags. r.Suspects has its own start times, so sinceIndex is not
	// needed.
	return slices.ContainsFunc(version.LabelChanges, func(change *ompb.LabelChange) bool {
		return isSuspectChange(change, r.Suspects)
	})
}

func (c *call) mayHaveRemoved(r *ompb.ListOpenings, b *ompb.BucketInfo, pastRow []byte) bool {
	position := pastRow[len(pastRow)-len(table.PositionKey(0, 0)):]
	removal := table.Removals.Get(c.tx, append(table.U64(b.Id), position...))
	return removal.GetTimeNs() >= r.SinceNs && mayBeWriter(r, removal.GetUser())
}

// openingOfLabels replays the recorded changes of a version's labels (its ACL and its tags) to find an opening: a
// change that was made with an attacker's credentials (suspects) and is still in effect. In the result, Acl and TagSet
// are each nil if there is no such change.
func openingOfLabels(version *ompb.KeyInfo, suspects ompb.Suspects) *ompb.OpenVersion {
	// A ledger tracks the values that the attacker has replaced and that nobody has restored.
	var aclLedger, tagsLedger blame.Ledger
	for i, change := range version.LabelChanges {
		after := labelsAfterChange(version, i)
		aclBefore := aclText(version.Owner, change.Before.GetAcl())
		aclAfter := aclText(version.Owner, after.GetAcl())

		// When a version's list is full, further changes are merged into one record, and the ACLs between them are
		// lost. Assume the worst: that the version was private just before the attacker's change. The replay of the ACL
		// starts over from there.
		if change.Merged && isSuspectChange(change, suspects) {
			const privateACL = ""
			aclBefore = privateACL
			aclLedger = blame.Ledger{}
		}
		replayLabelChange(&aclLedger, change, suspects, aclBefore, aclAfter)
		replayLabelChange(&tagsLedger, change, suspects, tagsText(change.Before), tagsText(after))
	}

	return &ompb.OpenVersion{
		Key:       version.Key,
		VersionId: versionName(version),
		Acl:       changedValue(aclLedger, aclText(version.Owner, version.Acl)),
		TagSet:    changedValue(tagsLedger, tagsText(labelsOf(version))),
	}
}

// labelsAfterChange returns the ACL and the tags that resulted from version.LabelChanges[i]. A change records only the
// values before it, so its result is found in the next change, or in the version itself after the last change.
func labelsAfterChange(version *ompb.KeyInfo, i int) *ompb.Labels {
	if i+1 < len(version.LabelChanges) {
		return version.LabelChanges[i+1].Before
	}
	return labelsOf(version)
}

// replayLabelChange tells the ledger that a recorded change has turned an ACL or a tag set from before into after, and
// whether the change was made with an attacker's credentials (suspects).
func replayLabelChange(ledger *blame.Ledger, change *ompb.LabelChange, suspects ompb.Suspects, before, after string) {
	if before == after {
		return
	}
	ledger.Note(before, after, isSuspectChange(change, suspects))

	// One record can combine the changes of several authors, such as the attacker and then the owner. The ledger must
	// learn that somebody else came last. The value in between is unknown, so note a change that keeps the final value.
	if !suspects.Include(lastAuthor(change)) {
		const bySuspect = false
		ledger.Note(after, after, bySuspect)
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
