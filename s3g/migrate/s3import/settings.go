package s3import

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// settings is where the settings of buckets come from.
type settings interface {
	// setting returns a configuration of a bucket, nil if it has none.
	setting(ctx context.Context, bucket, name string) ([]byte, error)
}

// compareSettings compares the bucket settings with these names. A setting that the destination refuses is reported as
// a difference.
func (b *bucketImport) compareSettings(ctx context.Context, names []string) error {
	for _, name := range names {
		lacksQuotas := name == "quota" && !b.sourceHasAdminAPI // only MinIO's admin API has them
		// MinIO has no public access blocks, and always ignores public ACLs. The import sets a block at the destination
		// to get the same behavior, so comparing the two would show a false difference.
		lacksBlocks := name == blockSetting && b.sourceIsMinIO
		if lacksQuotas || lacksBlocks || slices.Contains(b.Except, name) {
			continue
		}
		if err := b.reportOrStop(ctx, b.settingDifference(name), b.compareSetting(ctx, name)); err != nil {
			return err
		}
	}
	return nil
}

func (b *bucketImport) settingDifference(name string) Difference {
	return Difference{Subject: "setting " + name + " of " + b.name, Bucket: b.name, Setting: name}
}

// reportSettingNote shows the operator the line "note on setting NAME of BUCKET: TEXT".
func (b *bucketImport) reportSettingNote(name, text string) {
	note := b.settingDifference(name)
	note.Kind = Note
	note.Subject = "on " + note.Subject
	note.Reason = text
	b.report(note)
}

// compareSetting compares one bucket setting, such as "lifecycle", between the stores, and fixes or reports any
// difference.
func (b *bucketImport) compareSetting(ctx context.Context, name string) error {
	var want, have []byte         // the documents of the source and of the destination; nil if not set
	var unsupportedParts []string // what was left out of want, because the destination cannot have it
	var staysRestricted bool      // RestrictPublicBuckets is on at the destination, and must not be turned off
	err := b.Retry(ctx, func() (err error) {
		if want, unsupportedParts, err = b.usableSetting(ctx, name); err != nil {
			return err
		}
		if b.existsAtDestination {
			have, err = b.to.setting(ctx, b.name, name)
		}
		if err == nil && name == blockSetting && blockOf(have).RestrictPublicBuckets {
			staysRestricted, err = b.restrictionStays(ctx)
			staysRestricted = staysRestricted || blockOf(want).RestrictPublicBuckets
		}
		return err
	})
	if err != nil {
		return err
	}

	b.reportOmitted(unsupportedParts)

	kind, differs := classifySetting(name, have, want)
	if staysRestricted { // the import may have turned it on itself, so only the other switches count
		kind, differs = classifySetting(name, withRestriction(have, false), withRestriction(want, false))
		want = withRestriction(want, true)
	}
	difference := b.settingDifference(name)
	difference.Kind = kind

	if takesEffect := !differs || b.mayFix(difference); name == "policy" && takesEffect {
		if b.reportIfLockedOut(difference, want) {
			return nil
		}
		if mayCopy, err := b.preparePolicy(ctx, difference, want, have); !mayCopy || err != nil {
			return err
		}
	}
	if !differs {
		return nil
	}
	return b.fixOrReport(ctx, difference, func() error { return b.replaceSetting(ctx, difference, have, want) })
}

func (b *bucketImport) reportOmitted(partsOfSetting []string) {
	for _, part := range partsOfSetting {
		b.reportUnfixable(Difference{Kind: Unsupported, Subject: part + " of " + b.name, Bucket: b.name})
	}
}

// classifySetting reports whether and how a bucket setting differs between the stores. have is the destination's
// document, and want is the source's. A document is nil if its store lacks the setting.
func classifySetting(name string, have, want []byte) (kind string, differs bool) {
	hasDefaultBlock := name == blockSetting && countsAsNoBlock(have, want)
	if want == nil {
		// Versioning cannot be removed, so suspended versioning counts as absent.
		isSuspendedVersioning := s3client.VersioningStatus(have) == minio.Suspended // false for any other setting
		if have == nil || isSuspendedVersioning || hasDefaultBlock {
			return "", false
		}
		return Extra, true
	}

	switch {
	case SameSetting(want, have):
		return "", false
	case have == nil || hasDefaultBlock:
		return Missing, true
	case name == "object-lock" && !hasDefaultRetention(have):
		// The import itself has turned on this bare lock before copying the objects. The retention is still to come.
		return Missing, true
	}
	return Different, true
}

// replaceSetting fixes the difference d in a bucket setting by writing newDoc to the destination, which currently has
// oldDoc. A nil document stands for no setting. If the destination refuses newDoc, replaceSetting returns the refusal,
// but first removes oldDoc if that is safer than keeping it.
func (b *bucketImport) replaceSetting(ctx context.Context, d Difference, oldDoc, newDoc []byte) error {
	set := func(doc []byte) error {
		return b.Retry(ctx, func() error { return b.to.set(ctx, b.name, d.Setting, doc) })
	}
	setErr := set(newDoc)
	status := s3client.Status(setErr)
	refused := status == http.StatusBadRequest || status == http.StatusNotImplemented
	if !refused {
		return setErr
	}

	// An outdated document could go on granting access that the source has revoked, or expiring objects that the source
	// now keeps. Remove such a document, unless the operator has accepted the difference.
	isOutdated := d.Kind == Different && !accepted(b.Accept, d)
	if isOutdated && b.saferWithout(d.Setting, oldDoc) {
		if err := set(nil); err != nil {
			return err
		}
		// The import's final report will now list the setting as missing. Leave an explanation for that entry.
		nowMissing := Difference{Kind: Missing, Subject: d.Subject}
		b.recordFailure(nowMissing, s3client.Describe(setErr)+"; the earlier one was removed")
	}
	return setErr
}

// saferWithout reports whether a setting only grants access or deletes objects, so that its removal risks nothing.
func (b *bucketImport) saferWithout(name string, doc []byte) bool {
	if name == "policy" { // on MinIO, a bucket policy denies users nothing
		return b.sourceIsMinIO || !hasDeny(doc)
	}
	return name == "cors" || name == "lifecycle"
}

// usableSetting reads a bucket setting from the source, and strips the parts that the destination does not support.
// omitted describes those parts for the operator. doc is nil if the source lacks the setting, or nothing of it is left.
func (b *bucketImport) usableSetting(ctx context.Context, name string) (doc []byte, omitted []string, err error) {
	doc, err = b.settings.setting(ctx, b.name, name)
	if err != nil || doc == nil {
		return nil, nil, err
	}

	switch name {
	case "lifecycle":
		return usableRules(doc)
	case "policy":
		// A zip file that Mini Ozone has exported has a marker file beside each policy that follows AWS's rules.
		files, isExport := b.settings.(exported)
		if followsAWS := isExport && files.hasAWSPolicy(b.name); b.sourceIsMinIO && !followsAWS {
			return usablePolicy(doc)
		}
	case "tagging":
		return usableTags(doc)
	case "replication":
		// Replication rules refer to targets that are registered at the source, and those are not imported.
		return nil, []string{"setting replication"}, nil
	case "versioning":
		if bytes.Contains(doc, []byte("<ExcludedPrefixes>")) || bytes.Contains(doc, []byte("<ExcludeFolders>true")) {
			omitted = []string{"exclusions from the versioning"}
		}
		return versioningDocument(s3client.VersioningStatus(doc)), omitted, nil
	}
	return doc, nil, nil
}

// usableTags leaves out the tags of a bucket that only AWS itself can set, such as those of CloudFormation.
func usableTags(doc []byte) (usable []byte, omitted []string, err error) {
	type tag struct{ Key, Value string }
	var tagging struct {
		XMLName xml.Name `xml:"Tagging"`
		Tags    []tag    `xml:"TagSet>Tag"`
	}
	if err := xml.Unmarshal(doc, &tagging); err != nil {
		return nil, nil, err
	}
	tagging.Tags = slices.DeleteFunc(tagging.Tags, func(t tag) bool {
		isReserved := strings.HasPrefix(strings.ToLower(t.Key), "aws:")
		if isReserved {
			omitted = append(omitted, "tag "+Printable(t.Key))
		}
		return isReserved
	})
	if len(tagging.Tags) > 0 {
		usable, err = xml.Marshal(tagging)
	}
	return usable, omitted, err
}

// versioningDocument is the inverse of s3client.VersioningStatus.
func versioningDocument(status string) []byte {
	if status == "" {
		return nil
	}
	return []byte("<VersioningConfiguration><Status>" + status + "</Status></VersioningConfiguration>")
}

// setting returns a configuration of a bucket, nil if it has none.
func (s *store) setting(ctx context.Context, bucket, name string) ([]byte, error) {
	if name == "quota" { // S3 has no quotas, so ask MinIO's admin API
		doc, err := s.admin.Send(ctx, http.MethodGet, "get-bucket-quota", url.Values{"bucket": {bucket}}, nil)
		if err != nil {
			return nil, err
		}
		return normalizeSetting(name, doc)
	}
	doc, err := s.Setting(ctx, bucket, name)
	if doc == nil {
		return nil, err
	}
	return normalizeSetting(name, doc)
}

// normalizeSetting prepares the document of the named bucket setting for a comparison between stores. It returns nil if
// the document sets nothing, because some stores send such a document instead of saying that the setting is absent.
func normalizeSetting(name string, doc []byte) ([]byte, error) {
	switch name {
	case "policy": // JSON, which is compared as it is
		return doc, nil
	case "quota": // versions of MinIO have different names for the size limit
		var quota api.Quota
		if err := json.Unmarshal(doc, &quota); err != nil || quota.Bytes() == 0 {
			return nil, err
		}
		return api.NewQuota(quota.Bytes()).JSON(), nil
	}

	var root element
	if err := xml.Unmarshal(doc, &root); err != nil || setsNothing(name, &root) {
		return nil, err
	}
	return doc, nil
}

// setsNothing reports whether the XML that a store has returned for the named bucket setting means "not set".
func setsNothing(name string, root *element) bool {
	switch {
	case len(root.Children) == 0: // empty, except perhaps for a comment from MinIO
		return true
	case root.XMLName.Local == "ListBucketResult":
		// A store that does not know the setting ignores its query parameter, and lists the bucket instead.
		return true
	case name == "replication": // Ceph returns a configuration without rules
		return !slices.ContainsFunc(root.Children, func(child element) bool { return child.XMLName.Local == "Rule" })
	case name == blockSetting: // Ceph returns all flags as false, and content omits false flags
		return root.content() == nil
	}
	return false
}

// set sets a configuration of a bucket, or removes it if doc is nil.
func (s *store) set(ctx context.Context, bucket, name string, doc []byte) error {
	if doc == nil {
		switch name { // some settings have no DELETE, and get a document that turns them off
		case "notification":
			doc = []byte("<NotificationConfiguration/>")
		case "logging":
			doc = []byte("<BucketLoggingStatus/>")
		case "versioning":
			doc = versioningDocument(minio.Suspended)
		case "quota":
			doc = api.NewQuota(0).JSON()
		case "object-lock":
			return s3client.Refusal("an object lock cannot be turned off")
		default:
			_, err := s.Send(ctx, version{Bucket: bucket}.Request(http.MethodDelete, name))
			return err
		}
	}
	if name == "quota" { // only MinIO's admin API has quotas
		_, err := s.admin.Send(ctx, http.MethodPut, "set-bucket-quota", url.Values{"bucket": {bucket}}, doc)
		return err
	}
	return s.PutSetting(ctx, bucket, name, doc)
}
