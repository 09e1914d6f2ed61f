package compromise

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// fewVersions is how many versions of a bucket get a line each for their ACLs, and for their tags.
const fewVersions = 3

// bucketSearch collects the findings in one bucket.
type bucketSearch struct {
	name, path   string
	everyVersion bool
	ignoresACLs  bool

	found, acls, tags                    []Finding
	deferred                             []Finding // their commands must run after all others
	aclCount, tagCount, pastVersionCount int       // numbers of versions
	hasWrites, mayBePublic               bool
}

// InBucket returns a finding for each change that the stolen credentials have made in a bucket and that is still in
// effect. After an error, it returns the findings so far.
//
// deletedID is the id of a deleted bucket, or 0 if the bucket exists. If many object versions are affected, they are
// summarized in one finding, unless everyVersion is set.
func (p *Plan) InBucket(ctx context.Context, c *client.Client, bucket client.Bucket, deletedID uint64,
	everyVersion bool) ([]Finding, error) {
	search := newBucketSearch(bucket, everyVersion)
	err := p.visitSuspectChanges(ctx, c, bucket.Name, deletedID, search.addPage)
	found := search.result()

	// Nothing can be reverted in a deleted bucket, so a single warning replaces its findings.
	if deletedID != 0 && len(found) > 0 {
		return []Finding{toCheck("deleted bucket %s: an undelete brings back the key's settings, ACLs or tags, "+
			"which may make objects public; see docs/guides/ransomware.md", bucket.Name)}, err
	}
	return withSubject("bucket "+bucket.Name, found), err
}

// visitSuspectChanges asks the metadata server for a bucket's "openings": the changes that were made with stolen
// credentials and are still in effect. It calls visit with each page. deletedID is 0 unless the bucket is deleted.
func (p *Plan) visitSuspectChanges(ctx context.Context, c *client.Client, bucket string, deletedID uint64,
	visit func(*ompb.Openings)) error {
	query := &ompb.ListOpenings{
		DeletedId: deletedID,
		Suspects:  p.suspects,
		// An object does not record the credential that wrote it, so writes are matched by user name and time.
		Writers: p.suspectWriters(),
		SinceNs: p.trace.since.UnixNano(),
	}
	return c.VisitOpenings(ctx, client.S3Bucket(bucket), query, visit)
}

// newBucketSearch returns an empty collector for the findings in a bucket. everyVersion asks for one finding per
// affected object version, however many there are.
func newBucketSearch(bucket client.Bucket, everyVersion bool) *bucketSearch {
	_, hasPolicy := bucket.Documents["policy"]
	return &bucketSearch{
		name:         bucket.Name,
		path:         cli.ShellWord("/" + bucket.Volume + "/" + cmp.Or(bucket.LinkSource, bucket.Name)),
		everyVersion: everyVersion,
		ignoresACLs:  bucket.ObjectOwnership == "BucketOwnerEnforced",
		mayBePublic:  hasPolicy, // we do not evaluate the policy, so assume the worst
	}
}

// suspectWriters translates the stolen credentials into the user names under which their thief may have written
// objects. An object version records only the user who wrote it, not the access key.
func (p *Plan) suspectWriters() []string {
	// A thief who has made a bucket public can write to it without any credential.
	writers := []string{identity.Anonymous}
	for _, suspect := range p.suspects {
		user := cmp.Or(suspect.User, p.trace.keyOwners[suspect.AccessKey])
		if user == "" { // users can also sign requests with their own name as the access key
			user = suspect.AccessKey
		}
		// Root's additional access keys belong to a special IAM user, but their writes are recorded as root's.
		if parse(p.present[userPrefix+user]).isRoot() {
			user = ompb.Root
		}
		writers = append(writers, user)
	}
	return writers
}

// addPage turns one page of om's report into findings. The report (ompb.Openings) lists what stolen credentials have
// changed in the bucket.
func (s *bucketSearch) addPage(page *ompb.Openings) {
	if page.Created {
		s.found = append(s.found, toCheck("created; it may have copies of other objects"))
	}
	if page.Expires { // the bucket was created as a fork, a clone of another bucket, with a limited lifetime
		s.found = append(s.found, finding("the fork expires with all its objects, unless it has a snapshot",
			"ozone sh snapshot create "+s.path))
	}
	// A deleted snapshot is kept for a grace period, during which renaming it cancels the deletion.
	for _, name := range page.DeletedSnapshots {
		s.found = append(s.found, finding("the deleted snapshot "+name+" expires, unless it is renamed",
			"ozone sh snapshot rename "+s.path+" "+cli.ShellWord(name)+" "+cli.ShellWord("kept-"+name)))
	}
	for _, setting := range page.Settings {
		s.addSetting(setting)
	}
	for _, version := range page.Versions {
		s.addVersion(version)
	}

	// These facts are summarized after the last page.
	s.pastVersionCount += int(page.PastVersions)
	s.hasWrites = s.hasWrites || page.HasWrites
	s.mayBePublic = s.mayBePublic || page.HasPublicAcl
}

// addSetting adds the finding for a bucket setting that was changed with a stolen credential, with the command that
// restores the setting.
func (s *bucketSearch) addSetting(change *ompb.OpenSetting) {
	text := "changed " + change.Name
	from := settingText(change.Before)
	to := settingText(change.Present)
	if from != to { // both are "" for a setting without a readable form
		text += fmt.Sprintf(" from %s to %s", cmp.Or(from, "none"), cmp.Or(to, "none"))
	}
	text += changedSinceNote(change.ChangedSince)

	// S3 lets no bucket become unversioned again, so suspending versioning is all that can be done. For any setting
	// other than versioning, GetVersioning returns "", and isSuspended is false.
	wasUnversioned := change.Before.GetProperty().GetVersioning() == ""
	isSuspended := change.Present.GetProperty().GetVersioning() == "Suspended"
	if wasUnversioned && isSuspended {
		s.found = append(s.found, toCheck("%s; it cannot be turned off entirely", text))
		return
	}

	restore := fmt.Sprintf("ozone admin restore-setting %s %s %d",
		cli.ShellWord(s.name), cli.ShellWord(change.Name), change.ChangeIndex)
	if mustRevertLast(change) {
		s.deferred = append(s.deferred, finding(text, restore))
	} else {
		s.found = append(s.found, finding(text, restore))
	}
}

// mustRevertLast reports whether a bucket setting may be restored only after an attacker's other changes to the bucket
// have been reverted.
func mustRevertLast(change *ompb.OpenSetting) bool {
	toRestore := change.Before.GetProperty()
	switch {
	case change.Name == bucketsetting.Versioning && toRestore.GetVersioning() != "Enabled":
		return true // versioning cannot be suspended while the attacker's object lock or replication is still on
	case change.Name == bucketsetting.PublicAccessBlock:
		return true // the current block may be all that keeps the attacker's public ACLs from taking effect
	case toRestore.GetObjectOwnership() == "BucketOwnerEnforced":
		return true // this value turns ACLs off, after which no ACL can be restored
	}
	return false
}

// settingText returns the value of a bucket's setting as readable text. That works for versioning, object ownership,
// the policy, the ACL and the targets of replication. For other settings it returns "".
func settingText(value *ompb.Setting) string {
	property := value.GetProperty()
	if document := property.GetDocument(); document.GetKind() == "policy" {
		return string(document.Content)
	}
	// A setting has only one of the following values. The others are empty, and add nothing to the text.
	words := []string{property.GetVersioning() + property.GetObjectOwnership()}
	for _, g := range property.GetAcl().GetGrants() {
		words = append(words, g.Permission+":"+cmp.Or(g.Id, path.Base(g.Uri)))
	}
	for _, t := range value.GetTargets().GetTargets() {
		words = append(words, t.Address.Url+"/"+t.Address.Bucket)
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

// addVersion adds the findings for one entry in the metadata server's report of what stolen credentials have changed.
// The entry describes an unfinished multipart upload or an object version.
func (s *bucketSearch) addVersion(object *ompb.OpenVersion) {
	// The server reports an upload only if it has grants, tags or locks.
	if object.UploadId != "" {
		abort := s.awsCommand("abort-multipart-upload", "key", object.Key, "upload-id", object.UploadId)
		s.found = append(s.found, finding(object.Key+" has an unfinished upload with grants, tags or locks", abort))
	}

	// Acl and TagSet are set only for a version, and only if they were changed. There may be very many such versions,
	// so we count them all, but by default list only the first few.
	if object.Acl != nil {
		s.aclCount++
		s.acls = s.appendUpToLimit(s.acls, s.changedACLFinding(object))
	}
	if object.TagSet != nil {
		s.tagCount++
		s.tags = s.appendUpToLimit(s.tags, s.changedTagsFinding(object))
	}
}

// changedACLFinding describes the changed ACL of an object version, with the command that restores the earlier ACL.
func (s *bucketSearch) changedACLFinding(object *ompb.OpenVersion) Finding {
	acl := object.Acl
	text := fmt.Sprintf("%s grants %s instead of %s", object.Key, grantsIn(acl.Present), grantsIn(acl.Earlier))

	aclFlag := "access-control-policy"
	aclValue := acl.Earlier
	if acl.Earlier == "" { // this is how om reports a private ACL
		aclFlag = "acl"
		aclValue = "private"
	}
	restore := s.awsCommand("put-object-acl", aclFlag, aclValue, "key", object.Key, "version-id", object.VersionId)
	return finding(text+changedSinceNote(acl.ChangedSince), restore)
}

// changedTagsFinding describes the changed tags of an object version, with the command that restores the earlier tags.
func (s *bucketSearch) changedTagsFinding(object *ompb.OpenVersion) Finding {
	tags := object.TagSet
	text := fmt.Sprintf("%s has the tags %s instead of %s", object.Key, tags.Present, tags.Earlier)
	restore := s.awsCommand("put-object-tagging",
		"key", object.Key, "version-id", object.VersionId, "tagging", `{"TagSet":`+tags.Earlier+"}")
	return finding(text+changedSinceNote(tags.ChangedSince), restore)
}

func (s *bucketSearch) appendUpToLimit(found []Finding, f Finding) []Finding {
	if len(found) < fewVersions || s.everyVersion {
		return append(found, f)
	}
	return found
}

// grantsIn returns in words what the ACL of an OpenVersion grants to others than the owner.
func grantsIn(text string) string {
	type grantee struct{ ID, URI string }
	var acl struct {
		Owner  grantee
		Grants []struct {
			Grantee    grantee
			Permission string
		}
	}
	_ = json.Unmarshal([]byte(text), &acl) // fails for a private ACL, whose text is "", and leaves acl empty
	var words []string
	for _, g := range acl.Grants {
		if g.Grantee != acl.Owner {
			words = append(words, g.Permission+" to "+cmp.Or(g.Grantee.ID, path.Base(g.Grantee.URI)))
		}
	}
	return cmp.Or(strings.Join(words, ", "), "nothing")
}

// aclFindings returns the findings for the object versions whose ACLs an attacker has changed. Normally each version
// gets a finding, with a command that restores its ACL.
func (s *bucketSearch) aclFindings() []Finding {
	if s.ignoresACLs && s.aclCount > 0 {
		return []Finding{toCheck("changed ACLs of %s, which cannot be put back while ACLs are turned off",
			english.Plural(s.aclCount, "version", ""))}
	}

	// The search counts all such versions, but without --verbose it keeps findings only for the first few.
	if keptAll := len(s.acls) >= s.aclCount; keptAll {
		return s.acls
	}

	// There are too many to list. Show one example, followed by two commands that make all ACLs ineffective at once.
	turnOffACLs := []string{
		s.awsCommand("put-bucket-acl", "acl", "private"),
		s.awsCommand("put-bucket-ownership-controls",
			"ownership-controls", "Rules=[{ObjectOwnership=BucketOwnerEnforced}]"),
	}
	text := fmt.Sprintf("%d versions have new grants (%s, and so on); --verbose prints a command for each, "+
		"and these turn off all ACLs of the bucket", s.aclCount, s.acls[0].Text)
	return []Finding{finding(text, turnOffACLs...)}
}

// tagFindings returns a finding for each version with changed tags, or one summary if there are too many.
func (s *bucketSearch) tagFindings() []Finding {
	// The search counts all such versions, but without --verbose it keeps findings only for the first few.
	if keptAll := len(s.tags) >= s.tagCount; keptAll {
		return s.tags
	}
	return []Finding{toResolve("changed tags of %d versions; --verbose prints a command for each", s.tagCount)}
}

// result returns the bucket's findings in the order in which the operator must run their commands, followed by general
// warnings. In the warnings, "the key" is the stolen access key.
func (s *bucketSearch) result() []Finding {
	found := slices.Concat(s.found, s.aclFindings(), s.tagFindings(), s.deferred)

	if s.hasWrites && s.mayBePublic {
		found = append(found, toCheck("the key may have written here, and a policy or an ACL may let anyone read; "+
			`"ozone undo" rolls the bucket back`))
	}
	// Past versions have been deleted or overwritten, but are still kept for "ozone undo".
	if s.pastVersionCount > 0 {
		found = append(found, toCheck("an undo can bring back %s with the key's grants or tags, "+
			"so repeat this command after an undo", english.Plural(s.pastVersionCount, "version", "")))
	}
	return found
}

// awsCommand returns a command of the AWS CLI for this bucket.
func (s *bucketSearch) awsCommand(operation string, flags ...string) string {
	return command("aws s3api "+operation, append([]string{"bucket", s.name}, flags...)...)
}
