package theft

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// fewVersions is how many versions of a bucket get a line each for their ACLs, for their tags, and as uploads.
const fewVersions = 3

// bucketSearch collects the findings in one bucket.
type bucketSearch struct {
	name, path   string
	everyVersion bool

	found               []Finding
	acls, tags, uploads versionFindings
	past, written       uint64
}

type versionFindings struct {
	count int
	first []Finding
}

// InBucket returns the thief's changes of a bucket that are still in effect. deletedID is 0 for a present bucket. Many
// versions get one finding together, unless everyVersion is set.
func (p *Plan) InBucket(ctx context.Context, c *client.Client, b client.Bucket, deletedID uint64,
	everyVersion bool) ([]Finding, error) {
	query := &ompb.ListOpenings{DeletedId: deletedID, Suspects: p.suspects, SinceNs: p.trace.since.UnixNano()}
	for _, s := range p.suspects {
		query.Writers = append(query.Writers, cmp.Or(s.User, p.trace.owners[s.AccessKey], s.AccessKey))
	}
	s := &bucketSearch{name: b.Name, path: word("/" + b.Volume + "/" + cmp.Or(b.LinkSource, b.Name)),
		everyVersion: everyVersion}
	err := c.VisitOpenings(ctx, client.S3Bucket(b.Name), query, s.addPage)
	found := s.result()
	if deletedID != 0 && len(found) > 0 {
		return []Finding{toCheck("deleted bucket %s: an undelete brings back the key's settings, ACLs or tags, "+
			"which may make objects public; see docs/ransomware.md", b.Name)}, err
	}
	return about("bucket "+b.Name, found), err
}

func (s *bucketSearch) addPage(page *ompb.Openings) {
	if page.Created {
		s.found = append(s.found, toCheck("created; it may have copies of other objects"))
	}
	if page.Expires {
		s.found = append(s.found, closable(Harm, "the fork expires with all its objects, unless it has a snapshot",
			"ozone sh snapshot create "+s.path))
	}
	for _, name := range page.DeletedSnapshots {
		s.found = append(s.found, closable(Harm, "the deleted snapshot "+name+" expires, unless it is renamed",
			"ozone sh snapshot rename "+s.path+" "+word(name)+" "+word("kept-"+name)))
	}
	for _, setting := range page.Settings {
		s.found = append(s.found, s.settingFindings(setting)...)
	}
	for _, v := range page.Versions {
		s.addVersion(v)
	}
	s.past, s.written = s.past+page.PastVersions, s.written+page.Written
}

func (s *bucketSearch) addVersion(v *ompb.OpenVersion) {
	add := func(to *versionFindings, text, operation string, flags ...string) {
		to.count++
		if to.count <= fewVersions || s.everyVersion {
			flags = append([]string{"key", v.Key}, flags...)
			to.first = append(to.first, closable(Access, v.Key+" "+text, s.aws(operation, flags...)))
		}
	}
	if v.UploadId != "" {
		add(&s.uploads, "has an unfinished upload with grants, tags or locks",
			"abort-multipart-upload", "upload-id", v.UploadId)
	}
	if len(v.Grants) > 0 {
		add(&s.acls, "grants "+strings.Join(v.Grants, ", "),
			"put-object-acl", "version-id", v.VersionId, "acl", "private")
	}
	if v.Tags != nil {
		earlier := `{"TagSet":[` + strings.Join(slices.Concat(v.Tags.Others, v.Tags.Removed), ",") + "]}"
		add(&s.tags, fmt.Sprintf("has the tags %s in place of %s", v.Tags.Added, v.Tags.Removed),
			"put-object-tagging", "version-id", v.VersionId, "tagging", earlier)
	}
}

func (s *bucketSearch) result() []Finding {
	found := slices.Concat(s.found,
		s.acls.summary("versions have new grants", s.disableACLs()...),
		s.tags.summary("versions have changed tags"),
		s.uploads.summary("unfinished uploads have grants, tags or locks"))
	if s.written > 0 {
		found = append(found, toCheck(`its policy may share %s that the key's users have written or copied there; `+
			`"ozone undo" rolls the bucket back`, english.Plural(int(s.written), "version", "")))
	}
	if s.past > 0 {
		found = append(found, toCheck("an undo can bring back %s with the key's grants or tags, "+
			"so repeat this command after an undo", english.Plural(int(s.past), "version", "")))
	}
	return found
}

// summary returns one finding in place of many. The commands, if there are any, disable all ACLs.
func (v versionFindings) summary(text string, commands ...string) []Finding {
	if v.count == len(v.first) {
		return v.first
	}
	text = fmt.Sprintf("%d %s (%s, and so on); --verbose prints a command for each", v.count, text, v.first[0].Text)
	if len(commands) > 0 {
		text += ", and these turn off all ACLs of the bucket"
	}
	return []Finding{closable(Access, text, commands...)}
}

func (s *bucketSearch) disableACLs() []string {
	return []string{s.aws("put-bucket-acl", "acl", "private"),
		s.aws("put-bucket-ownership-controls", "ownership-controls", "Rules=[{ObjectOwnership=BucketOwnerEnforced}]")}
}

// aws returns a command of the AWS CLI for this bucket.
func (s *bucketSearch) aws(operation string, flags ...string) string {
	return command("aws s3api "+operation, append([]string{"bucket", s.name}, flags...)...)
}
