package s3import

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"golang.org/x/net/http/httpguts"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
	"github.com/mini-ozone/mini-ozone/s3g/buckets"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/imported"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/miniodisk"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	s3request "github.com/mini-ozone/mini-ozone/s3g/request"
)

// ServerSetting begins the line of a setting that MinIO keeps in its folder. The name of its variable follows.
const ServerSetting = Unsupported + " server setting "

// Survey reads the metadata in the folder of a MinIO, and needs no destination. If an import would leave differences
// that are not accepted, Survey reports them, and returns an Incomplete error. It also sets the totals of progress.
func Survey(ctx context.Context, dir miniodisk.Folder, o Options, progress *Progress) (miniodisk.Inventory, error) {
	im := &importer{Options: o, progress: progress, checking: true, remaining: map[string]int{}}
	im.useFolder(dir)
	im.Report = onlyRefusals(o.Report)
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	refuse := func(d Difference, err error) {
		if err == nil {
			return
		}
		d.Kind = Unchecked
		d.Reason = err.Error()
		if errors.Is(err, fs.ErrPermission) && !accepted(o.Accept, d) { // usually true of all files, so say it once
			stop(ozerr.New(ozerr.PermissionDenied, "%v: let user %d read %s, or run as its owner",
				err, os.Getuid(), dir))
			return
		}
		im.reportUnfixable(d)
	}
	isWanted := func(bucket string) bool { return len(o.Buckets) == 0 || slices.Contains(o.Buckets, bucket) }

	inventory, err := dir.TakeInventory(ctx, func(bucket string, stored miniodisk.Object) {
		if !isWanted(bucket) {
			return
		}
		found := &objectImport{bucketImport: &bucketImport{importer: im, name: bucket}, key: stored.Key}
		refuse(found.difference(Unchecked, version{}), stored.Err)
		if stored.Err != nil || found.reportIfInvalidKey() {
			return
		}
		for _, v := range versionsOf(bucket, stored) {
			progress.Total.Add(1)
			progress.TotalBytes.Add(v.Size)
			found.reportMinIOMetadata(v)
			if d, err := found.obstacle(v); errors.Is(err, fs.ErrPermission) {
				refuse(d, err)
			} else if err != nil {
				im.reportUnfixable(d)
			}
		}
	})
	progress.Counted.Store(true)
	var notes []Difference // on what only the destination can refuse, and a dry run therefore shows as merely missing
	if len(o.Buckets) == 0 {
		users, err := dir.Users()
		refuse(Difference{Subject: "users"}, err)
		if err == nil && o.DryRun {
			notes = notesOnNames(users)
		}
		im.reportServerSettings(dir)
	}
	for _, name := range inventory.Buckets {
		if !isWanted(name) {
			continue
		}
		b := &bucketImport{importer: im, name: name}
		if !buckets.ValidName(name) {
			invalid := b.difference(Missing)
			invalid.Reason = "S3 does not allow this name; rename or move the folder"
			im.reportUnfixable(invalid)
		}
		if err := b.inspectSource(ctx); err != nil {
			refuse(b.difference(Unchecked), fmt.Errorf("%w; accepting this leaves out all objects of the bucket. "+
				"If the bucket needs neither versions nor settings, move that file away instead", err))
			continue
		}
		for _, setting := range slices.Concat(bucketsetting.Imported()) {
			doc, omitted, err := b.usableSetting(ctx, setting)
			d := b.settingDifference(setting)
			refuse(d, err)
			b.reportOmitted(omitted)
			if setting != "notification" {
				continue
			}
			for _, arn := range targetsIn(doc) {
				d.Kind = Missing
				d.Reason = "it needs the target " + Printable(arn) + ": set its variables MINIO_NOTIFY_*"
				if o.HasTarget != nil && !o.HasTarget(notification.Target(arn)) {
					im.reportUnfixable(d)
				} else if o.DryRun {
					notes = append(notes, Difference{Kind: Note, Subject: "on the " + d.Subject, Reason: d.Reason})
				}
			}
		}
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return inventory, err
	}

	im.Report = o.Report
	for _, note := range notes {
		im.report(note)
	}
	if n := inventory.Uploads; n > 0 {
		im.report(Difference{Kind: Note, Subject: "on " + english.Plural(n, "unfinished upload", ""),
			Reason: "not copied"})
	}
	if n := inventory.StrayFiles; n > 0 {
		im.report(Difference{Kind: Note, Subject: "on " + english.Plural(n, "plain file", ""),
			Reason: "not copied, because MinIO does not show files such as " + Printable(inventory.FirstStrayFile)})
	}
	return inventory, im.result()
}

// WithoutEffect returns lines for Options.Accept that name what a MinIO with this administrator ignores in its folder:
// statements of bucket policies for certain users, and the access keys of a former administrator.
func WithoutEffect(dir miniodisk.Folder, administrator string) []string {
	lines := []string{Unsupported + " statement *"} // see usablePolicy
	users, err := dir.Users()
	if err != nil { // the survey reports it
		return lines
	}
	for id, key := range users.Keys {
		_, isOfUser := users.Users[key.Parent]
		// The keys of users of LDAP and of identity providers work, although their owners are not in the folder.
		_, hasExternalPolicy := users.STSPolicies[key.Parent]
		isExternal := hasExternalPolicy || key.Claims["sub"] != nil || key.Claims["ldapUser"] != nil
		if !isOfUser && !isExternal && key.Parent != administrator {
			lines = append(lines, Unsupported+" "+api.KeyEntity+" "+Printable(id))
		}
	}
	return lines
}

// notesOnNames warns of the users, groups and access keys whose names MinIO allows, but Mini Ozone does not.
func notesOnNames(users *api.IAM) (notes []Difference) {
	add := func(entity string, names iter.Seq[string]) {
		seen := map[string]bool{}
		for _, name := range slices.Sorted(names) {
			isTwin := seen[strings.ToLower(name)] && entity != api.KeyEntity
			seen[strings.ToLower(name)] = true
			if isTwin || strings.ContainsAny(name, " ,/") || name == identity.Anonymous {
				notes = append(notes, Difference{Kind: Note, Subject: "on the " + entity + " " + Printable(name),
					Reason: "secure mode may refuse this name (docs/reference/import.md#rights)"})
			}
		}
	}
	add(api.UserEntity, maps.Keys(users.Users))
	add(api.GroupEntity, maps.Keys(users.Groups))
	add(api.KeyEntity, maps.Keys(users.Keys))
	return notes
}

// targetsIn returns the ARNs in the notification configuration of a MinIO, whose targets are all queues.
func targetsIn(doc []byte) (arns []string) {
	var config struct {
		ARNs []string `xml:"QueueConfiguration>Queue"`
	}
	_ = xml.Unmarshal(doc, &config) // the destination refuses a malformed document
	return slices.Compact(slices.Sorted(slices.Values(config.ARNs)))
}

// RunFromFolder is Run with the folder of a single-drive MinIO as the source, after its Survey.
func RunFromFolder(ctx context.Context, dir miniodisk.Folder, options Options, progress *Progress) error {
	im, err := newImporter(options, nil, progress)
	if err != nil {
		return err
	}
	defer im.to.Close()
	im.useFolder(dir)
	if err := im.CheckReachable(ctx); err != nil {
		return err
	}
	if im.Exclusive { // only a store can tell which users it refuses, so ask before hours of copying
		im.Report = onlyRefusals(options.Report)
		if err := im.runPasses(func() error { return im.reconcileUsers(ctx) }); err != nil {
			return err
		}
		im.Report = options.Report
		im.checking = false
		progress.InSecondPass.Store(false)
	}
	return im.runPasses(func() error {
		if len(im.Buckets) == 0 {
			im.reportServerSettings(dir)
		}
		return im.reconcileStores(ctx)
	})
}

// onlyRefusals limits a report to what stops an import before the copying. The import's own check reports the rest.
func onlyRefusals(report func(Difference)) func(Difference) {
	return func(d Difference) {
		isRefusal := !d.Accepted && d.Kind != Note
		if isRefusal && report != nil {
			report(d)
		}
	}
}

func (im *importer) useFolder(dir miniodisk.Folder) {
	im.source = folder{dir}
	im.settings = folder{dir}
	im.sourceHasAdminAPI = true
}

func (im *importer) reportServerSettings(dir miniodisk.Folder) {
	variables, err := dir.ServerSettings()
	if err != nil {
		im.reportUnfixable(Difference{Kind: Unchecked, Subject: "server settings", Reason: err.Error()})
	}
	for _, variable := range variables {
		name, value, hasValue := strings.Cut(variable, "=")
		reason := `"mc admin config" has set it`
		if hasValue {
			reason += " to " + Printable(value)
		}
		im.reportUnfixable(Difference{Kind: Unsupported, Subject: "server setting " + name,
			Reason: reason + ", but here only variables count (docs/guides/minio.md)"})
	}
}

// obstacle returns an error, and the same as a difference, if a version is in a folder and cannot be copied from there.
func (o *objectImport) obstacle(v version) (d Difference, err error) {
	stored, isInFolder := v.Stored.(*miniodisk.Version)
	if !isInFolder {
		return d, nil
	}
	reason := cmp.Or(stored.Unsupported, whyRefused(v))
	if v.ID == "null" { // the survey does not know whether the bucket has versions, and must print the same line
		v = version{}
	}
	if reason != "" {
		return o.difference(Unsupported, v, reason), errors.ErrUnsupported
	}
	if err := stored.CheckFiles(); err != nil {
		return o.difference(Unchecked, v, err.Error()), err
	}
	return d, nil
}

// whyRefused applies the rules of the gateway to a version before the copying. It returns "" if the version passes.
func whyRefused(v version) string {
	if !imported.IsPlausibleDate(v.Date) {
		return "it is dated " + v.Date.UTC().Format(time.RFC3339) + "; check the clock, or delete this version in MinIO"
	}
	const advice = " Change its metadata in MinIO"
	header := http.Header{}
	v.StorageClass = classOfCopy(v)
	v.AddProperties(header)
	for name, values := range header {
		isValid := httpguts.ValidHeaderFieldName(name) && httpguts.ValidHeaderFieldValue(values[0])
		canBeSigned := strings.HasPrefix(name, s3request.MetaPrefix) || values[0] == strings.TrimSpace(values[0])
		if !isValid || !canBeSigned {
			return fmt.Sprintf("HTTP cannot carry its header %q.", name) + advice
		}
	}
	if _, err := s3request.ParseMeta(&s3request.Request{Request: &http.Request{Header: header}}); err != nil {
		return strings.TrimSuffix(err.Error(), ".") + "." + advice
	}
	return ""
}

// folder is the source and the settings in the folder of a MinIO. Its listings have all metadata.
type folder struct{ miniodisk.Folder }

func versionsOf(bucket string, o miniodisk.Object) (versions []version) {
	for _, stored := range o.Versions {
		v := version{Bucket: bucket, Key: o.Key, ID: stored.ID}.DescribedBy(stored.Header)
		v.Size = stored.Size
		v.Date = stored.Date
		v.Marker = stored.Marker
		v.Tags = stored.Tags
		v.Tagged = len(stored.Tags) > 0
		v.Stored = stored
		versions = append(versions, v)
	}
	oldestFirst(versions)
	return versions
}

func (f folder) buckets(context.Context) ([]string, error) { return f.Buckets() }

func (f folder) hasBucket(_ context.Context, name string) (bool, error) {
	return presence.Exists(filepath.Join(string(f.Folder), name))
}

func (f folder) setting(ctx context.Context, bucket, name string) ([]byte, error) {
	all, err := f.BucketSettings(bucket)
	if err != nil {
		return nil, err
	}
	if exists, err := f.hasBucket(ctx, bucket); !exists {
		return nil, cmp.Or(err, fmt.Errorf("%s has no such bucket", f.Folder))
	}
	if all[name] == nil {
		return nil, nil
	}
	return normalizeSetting(name, all[name])
}

func (f folder) objects(ctx context.Context, bucket, _ string, isVersioned bool) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		for stored := range f.Objects(bucket) {
			o := object{key: stored.Key, versions: versionsOf(bucket, stored), unreadable: stored.Err}
			if !isVersioned && slices.ContainsFunc(o.versions, version.HasID) {
				o.unreadable = errors.New("it has versions, but the settings of its bucket are lost")
			}
			if !stored.IsStray && !yield(o, ctx.Err()) {
				return
			}
		}
	}
}

func (f folder) find(_ context.Context, bucket, key string, _ bool) ([]version, error) {
	stored := f.Object(bucket, key)
	return versionsOf(bucket, stored), stored.Err
}

func (f folder) head(_ context.Context, v version) (version, error) {
	if v.Stored == nil { // the listing, which hides nothing, did not have it
		return v, errChanged
	}
	return v, nil
}

func (f folder) read(_ context.Context, v version) (version, io.ReadCloser, error) {
	stored := v.Stored.(*miniodisk.Version)
	return v, stored.Read(stored.Parts...), nil
}

func (f folder) findParts(_ context.Context, v version) (partLayout, error) {
	return partLayout{count: len(v.Stored.(*miniodisk.Version).Parts), total: v.Size}, nil
}

func (f folder) readPart(_ context.Context, v version, _ partLayout, index int) (io.ReadCloser, int64, error) {
	stored := v.Stored.(*miniodisk.Version)
	return stored.Read(stored.Parts[index]), stored.Parts[index].Size, nil
}

// mayHaveWrongChecksum reports whether a version is worth copying without the checksum that S3 shows. Its blocks
// are verified all the same.
func mayHaveWrongChecksum(v version) bool {
	stored, isInFolder := v.Stored.(*miniodisk.Version)
	isCompressed := isInFolder && stored.Compressed
	return isCompressed && v.Checksum.Value != ""
}

// noteOpaqueETag stops taking the folder's ETags for MD5s, or each such object would be written twice.
func (im *importer) noteOpaqueETag(v version) {
	if !im.hasOpaqueETags.Swap(true) {
		im.report(Difference{Kind: Note, Subject: "on object " + Printable(v.Bucket+"/"+v.Key),
			Reason: "its ETag is not its MD5, and others may not be either; they are copied as MinIO serves them"})
	}
}
