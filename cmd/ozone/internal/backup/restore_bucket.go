package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
	"github.com/mini-ozone/mini-ozone/standalone"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// restoreBucket copies the bucket r.bucket, or objects of it, from a restore point into the user's running store.
//
// A backup can only be restored as a whole. So this starts a temporary store, which serves its objects straight from
// the backup at address, and copies the bucket from there through S3.
func (r *restoring) restoreBucket(ctx context.Context, address string, repo *backend.Backend,
	point *backup.Loaded) (err error) {
	// The temporary folder has the store's keys, so it must also be removed after a hangup or a closed pipe.
	ctx, stop := surviveLostTerminal(ctx)
	defer stop()
	dir, err := os.MkdirTemp("", "ozone-restore-")
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, os.RemoveAll(dir)) }()
	if err := r.prepareTemporaryStore(ctx, dir, repo, point); err != nil {
		return err
	}

	source := s3client.Endpoint{AccessKey: rand.Text(), SecretKey: rand.Text()} // root of the temporary store
	settings, err := r.temporaryStoreSettings(address, point, source)
	if err != nil {
		return err
	}
	temporary, err := standalone.Start(ctx, standalone.Options{
		DataDir: dir, Conf: settings, NoBackupReadAhead: r.onlyObjects,
	})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, temporary.Close()) }()
	source.URL = temporary.Endpoint()

	return r.copyBucket(ctx, temporary.Client(), source, point)
}

// surviveLostTerminal keeps SIGHUP and SIGPIPE from killing the process, until stop is called. A hangup ends the
// context instead, unless the command runs under nohup. A write to a closed pipe only fails.
func surviveLostTerminal(ctx context.Context) (_ context.Context, stop func()) {
	ignored := make(chan os.Signal, 1) // a broken connection raises SIGPIPE too, so that signal must end nothing
	signal.Notify(ignored, syscall.SIGPIPE)
	if signal.Ignored(syscall.SIGHUP) {
		return ctx, func() { signal.Stop(ignored) }
	}
	ctx, stopWaiting := signal.NotifyContext(ctx, syscall.SIGHUP)
	return ctx, func() {
		stopWaiting()
		signal.Stop(ignored)
	}
}

// prepareTemporaryStore restores the metadata and keys of a restore point into dir, for a store whose only purpose is
// to serve r.bucket. It fails if the backup has left that bucket out.
func (r *restoring) prepareTemporaryStore(ctx context.Context, dir string, repo *backend.Backend,
	point *backup.Loaded) error {
	r.folders = []string{dir}
	// The temporary store will run with default settings, so its om must have the default id.
	r.OMID = conf.Default().String("ozone.om.node.id")
	// Tolerate missing objects, since they may be in other buckets. If r.bucket lacks any, the copy will fail for them.
	r.Incomplete = true

	result, err := r.restore(ctx, repo, point)
	if err != nil {
		return err
	}
	if slices.Contains(result.Excluded, r.bucket) {
		return fmt.Errorf("the restore point of %s has no objects of bucket %s, because the backup has left the "+
			"bucket out (mini.backup.exclude)", timeOf(point.Point), r.bucket)
	}
	if r.dryRun && result.Lacking > 0 { // a real run finds out which objects need them
		fmt.Fprintf(r.Err, "Warning: the restore point lacks %d blocks, so some of the listed objects may not come "+
			"back. \"ozone backup verify\" lists the damaged files.\n", result.Lacking)
	}
	return r.addConfiguredKeys(baseOf(point).EncryptionKeys)
}

// copyBucket copies r.bucket into the user's running store, and prints the outcome. source and sourceS3 both lead to
// the temporary store that serves the restore point.
func (r *restoring) copyBucket(ctx context.Context, source *client.Client, sourceS3 s3client.Endpoint,
	point *backup.Loaded) error {
	bucket, err := source.GetBucket(ctx, client.S3Bucket(r.bucket), "")
	if err != nil {
		return fmt.Errorf("%w in the restore point of %s", err, timeOf(point.Point))
	}

	// The restore reads over plain HTTP on loopback, which many bucket policies deny. So take the policy off the
	// source, and hand it over separately.
	policy, err := detachPolicy(ctx, source, bucket)
	if err != nil {
		return err
	}
	copyObjectsTo := func(destination s3client.Endpoint) error {
		return r.copyObjects(ctx, source, sourceS3, destination, bucket, point.Point)
	}
	if r.endpoint == "" {
		return r.withOwnGateway(ctx, point, copyObjectsTo)
	}
	destination, err := r.destination()
	if err != nil {
		return err
	}
	if r.onlyObjects {
		return copyObjectsTo(destination)
	}

	var progress s3import.Progress
	bar := cli.NewProgress(r.Err, -1, "restoring")
	stopUpdates := ticks.Start(200*time.Millisecond, func(time.Time) { bar.Set(progress.CopiedBytes.Load()) })
	err = restore.Bucket(ctx, sourceS3, destination, r.bucket, policy, r.Err, &progress)
	stopUpdates()
	bar.Close()
	if err != nil {
		return err
	}

	if left := leftBehind(bucket); len(left) > 0 {
		fmt.Fprintf(r.Err, "Note: the bucket also had the following, which this command does not restore:\n  %s\n",
			strings.Join(left, "\n  "))
	}
	return r.Printf("Bucket %s has all versions of %s again; %d were copied.\n", r.bucket, timeOf(point.Point),
		progress.Copied.Load())
}

// detachPolicy removes the policy from a bucket, and returns that policy. It returns nil if the bucket has none.
func detachPolicy(ctx context.Context, store *client.Client, bucket client.Bucket) ([]byte, error) {
	if _, hasPolicy := bucket.Documents[client.DocumentPolicy]; !hasPolicy {
		return nil, nil
	}
	policy, err := store.GetBucketDocument(ctx, bucket.Ref(), client.DocumentPolicy, "")
	if err != nil {
		return nil, err
	}

	// Setting a document without content deletes the document.
	removal := client.BucketChange{Document: &client.Document{Kind: client.DocumentPolicy}}
	_, err = store.SetBucket(ctx, bucket.Ref(), removal, "")
	return policy.Content, err
}

// leftBehind lists the settings and data of a bucket that are lost when the bucket is copied through the S3 API. Each
// entry is a phrase for the user.
func leftBehind(b client.Bucket) (left []string) {
	add := func(has bool, format string, values ...any) {
		if has {
			left = append(left, fmt.Sprintf(format, values...))
		}
	}
	add(b.Scheme != "", "the erasure coding scheme (%s)", b.Scheme)
	add(b.Usage.QuotaObjects > 0, "the quota of objects (%d)", b.Usage.QuotaObjects)
	if h := b.History; h != nil {
		add(!h.DefaultWindow, "the undo window (%s)", h.Window)
		add(h.Schedule != client.SnapshotSchedule{}, "the snapshot schedule (%d hourly, %d daily)",
			h.Schedule.Hourly, h.Schedule.Daily)
		add(h.Snapshots > 0, "the snapshots (%d)", h.Snapshots)
		add(h.Objects > 0, "the soft-deleted objects (%d)", h.Objects)
	}
	return left
}

// addConfiguredKeys rewrites the restored store's file of encryption keys, so that it has the keys from the user's
// settings in addition to storedKeys, those from the restore point. r.restore must have read the settings before.
func (r *restoring) addConfiguredKeys(storedKeys []byte) error {
	if r.configuredKeysErr != nil {
		// The configured keys could not be read. Go on, because the stored keys are usually enough.
		fmt.Fprintf(r.Err, "Warning: %v.\n", r.configuredKeysErr)
	}

	// Each line is a key. Add them one at a time, and skip any that conflicts with the keys so far.
	keys := storedKeys
	for line := range bytes.Lines(r.configuredKeys) {
		extended := slices.Concat(keys, []byte("\n"), line)
		if _, err := sse.ParseKeyring(extended); err == nil {
			keys = extended
		}
	}
	if keys == nil {
		return nil
	}
	return os.WriteFile(filepath.Join(r.keysDir(), disks.SSEKey), keys, 0o600)
}

// temporaryStoreSettings returns the settings for a temporary store that serves a restore point from the backup at
// address.
func (r *restoring) temporaryStoreSettings(address string, point *backup.Loaded,
	root s3client.Endpoint) (*conf.Config, error) {
	values := map[string]string{"mini.backup.from": address}
	if baseOf(point).Secure { // the original store required authentication, but its root credentials are not backed up
		values["ozone.security.enabled"] = "true"
		values["mini.s3g.root.access.key"] = root.AccessKey
		values["mini.s3g.root.secret.key"] = root.SecretKey
	}
	return r.settingsWith(values)
}

// settingsWith returns settings for servers in this process. It starts from the defaults and values, because the user's
// settings may name the files and ports of a running store. It copies only what objects need: the backup's password,
// the trusted CA certificates, the ownership in new buckets, and the access to Vault.
func (r *restoring) settingsWith(values map[string]string) (*conf.Config, error) {
	given, err := r.OutgoingConfig()
	if err != nil {
		return nil, err
	}
	for _, key := range []string{"mini.backup.password", authorities.Setting, "mini.s3g.object.ownership.default"} {
		values[key] = given.String(key)
	}
	for _, key := range conf.Keys() {
		isVaultString := strings.HasPrefix(key.Name, "mini.s3g.kms.vault.") && key.Kind == conf.KindString
		if isVaultString && given.IsSet(key.Name) {
			values[key.Name] = given.String(key.Name)
		}
	}
	settings := conf.Default()
	for key, value := range values {
		if err := settings.Set(key, value, "restore"); err != nil {
			return nil, err
		}
	}
	return settings, nil
}

// destination returns the S3 endpoint that --endpoint names, with the credentials from the environment. Without
// credentials it uses placeholders, which suffice for a store that has no authentication.
func (r *restoring) destination() (s3client.Endpoint, error) {
	trusted, err := r.Authorities()
	if err != nil {
		return s3client.Endpoint{}, err
	}
	return s3client.Endpoint{
		URL:          r.endpoint,
		AccessKey:    cmp.Or(r.Variable("AWS_ACCESS_KEY_ID"), r.User, "ozone"),
		SecretKey:    cmp.Or(r.Variable("AWS_SECRET_ACCESS_KEY"), "any"),
		SessionToken: r.Variable("AWS_SESSION_TOKEN"),
		Authorities:  trusted,
	}, nil
}
