package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
	"github.com/mini-ozone/mini-ozone/standalone"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// bucketThreads is how many objects of a bucket are copied at a time.
const bucketThreads = 16

// restoreBucket runs a trial in a temporary folder, and imports one of its buckets into the running store.
func (r *restoring) restoreBucket(ctx context.Context, address string, repo *backend.Backend,
	point *backup.Loaded) (err error) {
	dir, err := os.MkdirTemp("", "ozone-restore-")
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, os.RemoveAll(dir)) }()
	r.folders = []string{dir}
	r.ID = conf.Default().String("ozone.om.node.id")
	// The import fails for each object of this bucket that cannot be read, and other buckets do not matter.
	r.Incomplete = true
	if result, err := r.restore(ctx, repo, point); err != nil {
		return err
	} else if slices.Contains(result.Excluded, r.bucket) {
		return fmt.Errorf("the restore point of %s has no objects of bucket %s, because the backup has left the "+
			"bucket out (mini.backup.exclude)", timeOf(point.Point), r.bucket)
	}
	if err := r.addConfiguredKeys(point.Files[0].EncryptionKeys); err != nil {
		return err
	}
	from := s3import.Endpoint{AccessKey: rand.Text(), SecretKey: rand.Text()}
	settings, err := r.trialSettings(address, point, from)
	if err != nil {
		return err
	}
	trial, err := standalone.Start(ctx, standalone.Options{DataDir: dir, Conf: settings})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, trial.Close()) }()
	bucket, err := trial.Client().GetBucket(ctx, client.S3Bucket(r.bucket), "")
	if err != nil {
		return fmt.Errorf("%w in the restore point of %s", err, timeOf(point.Point))
	}
	policy, err := takePolicy(ctx, trial.Client(), bucket)
	if err != nil {
		return err
	}
	from.URL = trial.Endpoint()
	copied, err := r.importBucket(ctx, from, policy)
	if left := leftBehind(bucket); err == nil && len(left) > 0 {
		fmt.Fprintf(r.Err, "Note: the bucket also had the following, which this command does not restore:\n  %s\n",
			strings.Join(left, "\n  "))
	}
	return r.PrintIfOK(err, "Bucket %s has all versions of %s again; %d were copied.\n",
		r.bucket, timeOf(point.Point), copied)
}

// takePolicy removes the policy of a bucket in the trial, and returns the policy or nil. The trial is read over HTTP on
// loopback, which many policies deny.
func takePolicy(ctx context.Context, trial *client.Client, b client.Bucket) ([]byte, error) {
	if _, has := b.Documents[client.DocumentPolicy]; !has {
		return nil, nil
	}
	policy, err := trial.GetBucketDocument(ctx, b.Ref(), client.DocumentPolicy, "")
	if err == nil {
		removal := client.BucketChange{Document: &client.Document{Kind: client.DocumentPolicy}}
		_, err = trial.SetBucket(ctx, b.Ref(), removal, "")
	}
	return policy.Content, err
}

// leftBehind describes what a bucket has, and what a copy through S3 does not carry.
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

// addConfiguredKeys gives the trial the encryption keys of the restore point, and the configured keys.
func (r *restoring) addConfiguredKeys(keys []byte) error {
	if r.keysErr != nil { // the restore point usually has all keys
		fmt.Fprintf(r.Err, "Warning: %v.\n", r.keysErr)
	}
	// One key at a time, so that a key that conflicts with those of the restore point does not spoil the others.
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

// trialSettings returns the settings of a trial that reads a backup, and has a root user. Of the user's settings, which
// may name the files and ports of the running store, it takes only those of Vault and the authorities.
func (r *restoring) trialSettings(address string, point *backup.Loaded, root s3import.Endpoint) (*conf.Config, error) {
	given, err := r.OutgoingConfig()
	if err != nil {
		return nil, err
	}
	values := map[string]string{
		"mini.backup.from":     address,
		"mini.backup.password": given.String("mini.backup.password"),
		authorities.Setting:    given.String(authorities.Setting),
	}
	if point.Files[0].Secure {
		values["ozone.security.enabled"] = "true"
		values["mini.s3g.root.access.key"] = root.AccessKey
		values["mini.s3g.root.secret.key"] = root.SecretKey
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

// importBucket copies the bucket from the trial into the running store, and returns how many versions it has copied.
// Objects that only the running store has are no reason to fail.
func (r *restoring) importBucket(ctx context.Context, from s3import.Endpoint, policy []byte) (copied int64, _ error) {
	to := s3import.Endpoint{URL: r.endpoint, AccessKey: cmp.Or(r.Variable("AWS_ACCESS_KEY_ID"), r.User, "ozone"),
		SecretKey: cmp.Or(r.Variable("AWS_SECRET_ACCESS_KEY"), "any"), SessionToken: r.Variable("AWS_SESSION_TOKEN")}
	trusted, err := r.Authorities()
	if err != nil {
		return 0, err
	}
	to.Authorities = trusted
	differences := 0
	report := func(d s3import.Difference) {
		if d.Kind == s3import.Extra || d.Reason == s3import.WrittenByClient {
			return
		}
		fmt.Fprintln(r.Err, d)
		if d.Kind != s3import.Note && !d.Accepted {
			differences++
		}
	}
	var progress s3import.Progress
	bar := cli.NewProgress(r.Err, -1, "restoring")
	defer bar.Close()
	stopUpdates := ticks.Start(200*time.Millisecond, func(time.Time) { bar.Set(progress.CopiedBytes.Load()) })
	defer stopUpdates()
	// The import must accept two objections. Its check of the source fails because a trial has the id of its original,
	// and its check of the quota because the owner of a bucket may not read that setting.
	accepted := []string{"different source", "unchecked setting quota of " + r.bucket}
	err = s3import.Run(ctx, s3import.Options{From: from, To: to, Buckets: []string{r.bucket}, Threads: bucketThreads,
		Restore: true, Policy: policy, Accept: accepted, Report: report}, &progress)
	switch {
	case err != nil && !errors.Is(err, s3import.Incomplete): // for Incomplete, only the counted differences matter
		return 0, err
	case differences > 0:
		return 0, ozerr.New(s3import.Incomplete, "the bucket differs from the restore point as listed above. "+
			"To start again, delete the bucket and repeat the command")
	}
	return progress.Copied.Load(), nil
}
