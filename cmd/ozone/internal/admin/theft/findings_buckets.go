package theft

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// fewVersions is how many versions of a bucket get a line each for their ACLs.
const fewVersions = 3

// bucketSearch collects the findings in one bucket.
type bucketSearch struct {
	name, path   string
	everyVersion bool
	tagClass     Class

	found, acls                     []Finding
	granting, tagged, past, written int // numbers of versions
}

// InBucket returns the thief's changes of a bucket that are still in effect. deletedID is 0 for a present bucket. Many
// versions get one finding together, unless everyVersion is set.
func (p *Plan) InBucket(ctx context.Context, c *client.Client, b client.Bucket, deletedID uint64,
	everyVersion bool) ([]Finding, error) {
	query := &ompb.ListOpenings{DeletedId: deletedID, Suspects: p.suspects, SinceNs: p.trace.since.UnixNano()}
	for _, s := range p.suspects {
		query.Writers = append(query.Writers, cmp.Or(s.User, p.trace.owners[s.AccessKey], s.AccessKey))
	}
	s := &bucketSearch{name: b.Name, path: cli.ShellWord("/" + b.Volume + "/" + cmp.Or(b.LinkSource, b.Name)),
		everyVersion: everyVersion}
	if deletedID == 0 {
		s.tagClass = p.classOfTags(ctx, c, b)
	}
	err := c.VisitOpenings(ctx, client.S3Bucket(b.Name), query, s.addPage)
	found := s.result()
	if deletedID != 0 && len(found) > 0 {
		return []Finding{toCheck("deleted bucket %s: an undelete brings back the key's settings, ACLs or tags, "+
			"which may make objects public; see docs/guides/ransomware.md", b.Name)}, err
	}
	return about("bucket "+b.Name, found), err
}

// classOfTags says what the tags of objects can do in a bucket. A setting that cannot be read may depend on tags.
func (p *Plan) classOfTags(ctx context.Context, c *client.Client, b client.Bucket) Class {
	asksTags := func(policy []byte) bool { return bytes.Contains(bytes.ToLower(policy), []byte("existingobjecttag")) }
	isUnread := func(err error) bool { return err != nil && !errors.Is(err, ozerr.DocumentNotFound) }
	for _, d := range p.present {
		if asksTags(d.Content) {
			return Access
		}
	}
	policy, err := c.GetBucketDocument(ctx, client.S3Bucket(b.Name), "policy", "")
	if isUnread(err) || asksTags(policy.Content) {
		return Access
	}
	lifecycle, err := c.GetBucketDocument(ctx, client.S3Bucket(b.Name), "lifecycle", "")
	rules, _ := expiration.Decode(lifecycle.Content) // only valid rules are stored
	hasTags := func(r *expiration.Rule) bool { return len(r.Tags) > 0 }
	if isUnread(err) || slices.ContainsFunc(rules.GetRules(), hasTags) {
		return Harm
	}
	return ToCheck
}

func (s *bucketSearch) addPage(page *ompb.Openings) {
	if page.Created {
		s.found = append(s.found, toCheck("created; it may have copies of other objects"))
	}
	if page.Expires {
		s.found = append(s.found, finding(Harm, "the fork expires with all its objects, unless it has a snapshot",
			"ozone sh snapshot create "+s.path))
	}
	for _, name := range page.DeletedSnapshots {
		s.found = append(s.found, finding(Harm, "the deleted snapshot "+name+" expires, unless it is renamed",
			"ozone sh snapshot rename "+s.path+" "+cli.ShellWord(name)+" "+cli.ShellWord("kept-"+name)))
	}
	for _, setting := range page.Settings {
		if setting.Name == "policy" { // comes first, because a denial can block the other commands
			s.found = slices.Insert(s.found, 0, s.policyFinding(setting))
		} else {
			s.found = append(s.found, s.settingFinding(setting))
		}
	}
	for _, v := range page.Versions {
		s.addVersion(v)
	}
	s.past, s.written = s.past+int(page.PastVersions), s.written+int(page.Written)
}

func (s *bucketSearch) addVersion(v *ompb.OpenVersion) {
	if v.UploadId != "" {
		s.found = append(s.found, finding(Access, v.Key+" has an unfinished upload with grants, tags or locks",
			s.aws("abort-multipart-upload", "key", v.Key, "upload-id", v.UploadId)))
	}
	if len(v.Grants) > 0 {
		s.granting++
		if s.granting <= fewVersions || s.everyVersion {
			s.acls = append(s.acls, finding(Access, v.Key+" grants "+strings.Join(v.Grants, ", "),
				s.aws("put-object-acl", "key", v.Key, "version-id", v.VersionId, "acl", "private")))
		}
	}
	if v.Tags != nil && s.tagClass == ToCheck && !s.everyVersion {
		s.tagged++
	} else if v.Tags != nil {
		text := fmt.Sprintf("%s has the tags %s in place of %s", v.Key, v.Tags.Added, v.Tags.Removed)
		earlier := `{"TagSet":[` + strings.Join(slices.Concat(v.Tags.Others, v.Tags.Removed), ",") + "]}"
		s.found = append(s.found, finding(s.tagClass, text,
			s.aws("put-object-tagging", "key", v.Key, "version-id", v.VersionId, "tagging", earlier)))
	}
}

func (s *bucketSearch) result() []Finding {
	if s.granting > len(s.acls) {
		text := fmt.Sprintf("%d versions have new grants (%s, and so on); --verbose prints a command for each, "+
			"and these turn off all ACLs of the bucket", s.granting, s.acls[0].Text)
		s.acls = []Finding{finding(Access, text, s.disableACLs()...)}
	}
	found := slices.Concat(s.found, s.acls)
	if s.tagged > 0 {
		found = append(found, toCheck("changed tags of %s, on which no policy or lifecycle rule depends; "+
			"--verbose prints a command for each", english.Plural(s.tagged, "version", "")))
	}
	if s.written > 0 {
		found = append(found, toCheck(`its policy may share %s that the key's users have written or copied there; `+
			`"ozone undo" rolls the bucket back`, english.Plural(s.written, "version", "")))
	}
	if s.past > 0 {
		found = append(found, toCheck("an undo can bring back %s with the key's grants or tags, "+
			"so repeat this command after an undo", english.Plural(s.past, "version", "")))
	}
	return found
}

func (s *bucketSearch) disableACLs() []string {
	return []string{s.aws("put-bucket-acl", "acl", "private"),
		s.aws("put-bucket-ownership-controls", "ownership-controls", "Rules=[{ObjectOwnership=BucketOwnerEnforced}]")}
}

// aws returns a command of the AWS CLI for this bucket.
func (s *bucketSearch) aws(operation string, flags ...string) string {
	return command("aws s3api "+operation, append([]string{"bucket", s.name}, flags...)...)
}
