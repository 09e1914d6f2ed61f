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

	found, acls, tags             []Finding
	runLast                       []Finding // their commands must run after all others
	aclCount, tagCount, pastCount int       // numbers of versions
	hasWrites, mayBePublic        bool
}

// InBucket returns the thief's changes of a bucket that are still in effect. deletedID is 0 for a present bucket. Many
// versions get one finding together, unless everyVersion is set. An error comes with the findings so far.
func (p *Plan) InBucket(ctx context.Context, c *client.Client, b client.Bucket, deletedID uint64,
	everyVersion bool) ([]Finding, error) {
	query := &ompb.ListOpenings{DeletedId: deletedID, Suspects: p.suspects, SinceNs: p.trace.since.UnixNano()}
	query.Writers = p.suspectWriters()
	s := &bucketSearch{name: b.Name, path: cli.ShellWord("/" + b.Volume + "/" + cmp.Or(b.LinkSource, b.Name)),
		everyVersion: everyVersion, ignoresACLs: b.ObjectOwnership == "BucketOwnerEnforced"}
	_, s.mayBePublic = b.Documents["policy"] // the policy is not evaluated: any policy counts
	err := c.VisitOpenings(ctx, client.S3Bucket(b.Name), query, s.addPage)
	found := s.result()
	if deletedID != 0 && len(found) > 0 { // no command can change a deleted bucket
		return []Finding{toCheck("deleted bucket %s: an undelete brings back the key's settings, ACLs or tags, "+
			"which may make objects public; see docs/guides/ransomware.md", b.Name)}, err
	}
	return withSubject("bucket "+b.Name, found), err
}

// suspectWriters returns the user names under which the thief may have written objects. om needs them besides the
// suspects, because a version records only the user who wrote it, and no access key.
func (p *Plan) suspectWriters() []string {
	writers := []string{identity.Anonymous}
	for _, s := range p.suspects {
		// A key without a known owner stands for itself, because a user's name is an access key too.
		user := cmp.Or(s.User, p.trace.owners[s.AccessKey], s.AccessKey)
		if parse(p.present[userPrefix+user]).OfRoot {
			user = ompb.Root
		}
		writers = append(writers, user)
	}
	return writers
}

// addPage adds the findings for one page of om's list of the thief's changes in the bucket.
func (s *bucketSearch) addPage(page *ompb.Openings) {
	if page.Created {
		s.found = append(s.found, toCheck("created; it may have copies of other objects"))
	}
	if page.Expires {
		s.found = append(s.found, finding("the fork expires with all its objects, unless it has a snapshot",
			"ozone sh snapshot create "+s.path))
	}
	for _, name := range page.DeletedSnapshots {
		s.found = append(s.found, finding("the deleted snapshot "+name+" expires, unless it is renamed",
			"ozone sh snapshot rename "+s.path+" "+cli.ShellWord(name)+" "+cli.ShellWord("kept-"+name)))
	}
	for _, setting := range page.Settings {
		s.addSetting(setting)
	}
	for _, v := range page.Versions {
		s.addVersion(v)
	}
	s.pastCount += int(page.PastVersions)
	s.hasWrites = s.hasWrites || page.HasWrites
	s.mayBePublic = s.mayBePublic || page.HasPublicAcl
}

// addSetting adds the finding for a changed setting. The operator runs the commands in order, so a setting that can be
// restored only after other changes goes to the end of the list.
func (s *bucketSearch) addSetting(open *ompb.OpenSetting) {
	text := "changed " + open.Name
	from := settingText(open.Before)
	to := settingText(open.Present)
	if from != to { // both are "" for a setting without a readable form
		text += fmt.Sprintf(" from %s to %s", cmp.Or(from, "none"), cmp.Or(to, "none"))
	}
	f := finding(text+changedSinceNote(open.ChangedSince), fmt.Sprintf("ozone admin restore-setting %s %s %d",
		cli.ShellWord(s.name), cli.ShellWord(open.Name), open.ChangeIndex))
	before := open.Before.GetProperty()

	// Versioning cannot be suspended while the thief's object lock or replication is still on.
	suspendsVersioning := open.Name == bucketsetting.Versioning && before.GetVersioning() != "Enabled"
	// The present public access block may be all that keeps the thief's public ACLs from taking effect.
	isAccessBlock := open.Name == bucketsetting.PublicAccessBlock
	// Once ACLs are turned off, no ACL can be restored.
	turnsACLsOff := before.GetObjectOwnership() == "BucketOwnerEnforced"
	switch {
	// A bucket cannot become unversioned again, and "Suspended" is the nearest state, so nothing is left to revert.
	case before.GetVersioning() == "" && open.Present.GetProperty().GetVersioning() == "Suspended":
		s.found = append(s.found, toCheck("%s; it cannot be turned off entirely", f.Text))
	case suspendsVersioning, isAccessBlock, turnsACLsOff:
		s.runLast = append(s.runLast, f)
	default:
		s.found = append(s.found, f)
	}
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

// addVersion adds the findings for an upload that the thief has begun, or a version with the thief's ACL or tags.
// All such versions are counted, but only the first few get a finding, unless all were asked for.
func (s *bucketSearch) addVersion(v *ompb.OpenVersion) {
	if v.UploadId != "" {
		s.found = append(s.found, finding(v.Key+" has an unfinished upload with grants, tags or locks",
			s.aws("abort-multipart-upload", "key", v.Key, "upload-id", v.UploadId)))
	}
	if v.Acl != nil {
		s.aclCount++
		// These are the name and the value of the flag that restores the ACL. om reports a private ACL as "".
		earlier := []string{"access-control-policy", v.Acl.Earlier}
		if v.Acl.Earlier == "" {
			earlier = []string{"acl", "private"}
		}
		text := fmt.Sprintf("%s grants %s instead of %s", v.Key, grantsIn(v.Acl.Present), grantsIn(v.Acl.Earlier))
		s.acls = s.appendUpToLimit(s.acls, finding(text+changedSinceNote(v.Acl.ChangedSince),
			s.aws("put-object-acl", append(earlier, "key", v.Key, "version-id", v.VersionId)...)))
	}
	if tags := v.TagSet; tags != nil {
		s.tagCount++
		text := fmt.Sprintf("%s has the tags %s instead of %s", v.Key, tags.Present, tags.Earlier)
		s.tags = s.appendUpToLimit(s.tags, finding(text+changedSinceNote(tags.ChangedSince), s.aws("put-object-tagging",
			"key", v.Key, "version-id", v.VersionId, "tagging", `{"TagSet":`+tags.Earlier+"}")))
	}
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

// aclFindings returns a finding for each version with a changed ACL. If there are too many, or if their commands could
// not work, it returns one summary instead.
func (s *bucketSearch) aclFindings() []Finding {
	if s.ignoresACLs && s.aclCount > 0 {
		return []Finding{toCheck("changed ACLs of %s, which cannot be put back while ACLs are turned off",
			english.Plural(s.aclCount, "version", ""))}
	}
	if s.aclCount <= len(s.acls) { // every counted version has its finding
		return s.acls
	}
	text := fmt.Sprintf("%d versions have new grants (%s, and so on); --verbose prints a command for each, "+
		"and these turn off all ACLs of the bucket", s.aclCount, s.acls[0].Text)
	return []Finding{finding(text,
		s.aws("put-bucket-acl", "acl", "private"),
		s.aws("put-bucket-ownership-controls", "ownership-controls", "Rules=[{ObjectOwnership=BucketOwnerEnforced}]"))}
}

// tagFindings returns a finding for each version with changed tags, or one summary if there are too many.
func (s *bucketSearch) tagFindings() []Finding {
	if s.tagCount <= len(s.tags) { // every counted version has its finding
		return s.tags
	}
	text := fmt.Sprintf("changed tags of %d versions; --verbose prints a command for each", s.tagCount)
	return []Finding{{Class: ToRevert, Text: text}}
}

// result returns the findings in the order in which their commands must run.
func (s *bucketSearch) result() []Finding {
	found := slices.Concat(s.found, s.aclFindings(), s.tagFindings(), s.runLast)
	if s.hasWrites && s.mayBePublic {
		found = append(found, toCheck("the key may have written here, and a policy or an ACL may let strangers read; "+
			`"ozone undo" rolls the bucket back`))
	}
	if s.pastCount > 0 {
		found = append(found, toCheck("an undo can bring back %s with the key's grants or tags, "+
			"so repeat this command after an undo", english.Plural(s.pastCount, "version", "")))
	}
	return found
}

// aws returns a command of the AWS CLI for this bucket.
func (s *bucketSearch) aws(operation string, flags ...string) string {
	return command("aws s3api "+operation, append([]string{"bucket", s.name}, flags...)...)
}
