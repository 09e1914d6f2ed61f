package mc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"
)

// removal holds the flags of commands that delete objects.
type removal struct {
	recursive, force, versions, incomplete, noncurrent, dryRun, bypass bool
	filter
}

// deletesMany reports whether a single path can stand for many objects or versions.
func (o *removal) deletesMany() bool { return o.recursive || o.versions }

func (s *session) newRemoveCommand() *cobra.Command {
	var opts removal
	cmd := command("rm ALIAS/BUCKET/KEY...", "Delete objects",
		func(ctx context.Context, args []string) error { return s.runRemove(ctx, args, &opts) })
	f := cmd.Flags()
	f.BoolVarP(&opts.recursive, "recursive", "r", false, "delete everything below the prefix")
	f.BoolVar(&opts.force, "force", false, "confirm --recursive and --versions; do not fail if there is no such object")
	f.BoolVar(&opts.versions, "versions", false, "delete all versions")
	f.BoolVar(&opts.noncurrent, "non-current", false, "with --versions: keep the current version")
	f.BoolVarP(&opts.incomplete, "incomplete", "I", false, "delete unfinished uploads")
	f.BoolVar(&opts.bypass, "bypass", false, "delete versions that are locked in governance mode, too")
	addDryRun(f, &opts.dryRun)
	opts.addAges(f)
	f.Bool("dangerous", false, "no effect") // accepted for scripts that were written for MinIO's client
	return s.withVersion(cmd)               // adds --version-id
}

// runRemove checks the flags of "mc rm", and then deletes what each of the paths names.
func (s *session) runRemove(ctx context.Context, paths []string, opts *removal) error {
	switch {
	case opts.deletesMany() && !opts.force:
		return errors.New("--recursive and --versions need --force")
	case opts.deletesMany() && s.version != "":
		return errors.New("--version-id is for one object, without --recursive and --versions")
	case opts.noncurrent && !opts.versions:
		return errors.New("--non-current needs --versions")
	}
	matchesFilter, err := opts.matcher(time.Now())
	if err != nil {
		return err
	}
	return s.eachBucket(ctx, paths, func(ctx context.Context, t target) error {
		return s.removeTarget(ctx, t, opts, matchesFilter)
	})
}

// removeTarget deletes what one argument of "mc rm" names. matchesFilter applies --older-than and --newer-than.
func (s *session) removeTarget(ctx context.Context, t target, opts *removal,
	matchesFilter func(string, entry) bool) error {
	if t.key == "" && !opts.recursive {
		return errors.New("expected the key of an object, or --recursive --force")
	}
	if opts.incomplete {
		return s.removeUploads(ctx, t, opts, matchesFilter)
	}

	// Only removeAll can filter by age or do a dry run, so in those cases it handles even a single object.
	isConditional := opts.hasAges() || opts.dryRun
	if !opts.deletesMany() && !isConditional {
		return s.removeObject(ctx, t, opts)
	}
	shouldDelete := func(object minio.ObjectInfo) bool {
		if t.version != "" && object.VersionID != t.version {
			return false // --version-id names another version
		}
		if opts.noncurrent && object.IsLatest {
			return false
		}
		return matchesFilter(object.Key, entry{object.Size, object.LastModified})
	}
	return s.removeAll(ctx, t, opts, shouldDelete)
}

// removeObject deletes the single object or version that t names.
func (s *session) removeObject(ctx context.Context, t target, opts *removal) error {
	// S3 reports success for deleting an object that does not exist. To tell the user, we must look it up first.
	if _, err := t.StatObject(ctx, t.bucket, t.key, minio.StatObjectOptions{VersionID: t.version}); err != nil {
		// The lookup is only a courtesy. In these two cases we go on whatever its error is, and let the deletion itself
		// succeed or fail.
		mayBeDeleteMarker := t.version != "" // such a version exists, although the lookup fails
		missingIsFine := opts.force
		if !mayBeDeleteMarker && !missingIsFine {
			return err
		}
	}

	options := minio.RemoveObjectOptions{VersionID: t.version, GovernanceBypass: opts.bypass}
	if err := t.RemoveObject(ctx, t.bucket, t.key, options); err != nil {
		return err
	}
	return s.printRemoved(t, t.key, t.version)
}

// printWouldRemove reports a deletion in a dry run.
func (s *session) printWouldRemove(t target, key string) error {
	return s.printf("Would remove `%s/%s/%s`.\n", t.alias, t.bucket, key)
}

// printRemoved reports a deletion. version is "" unless it was that of a version.
func (s *session) printRemoved(t target, key, version string) error {
	if version != "" {
		version = " (versionId=" + version + ")"
	}
	return s.printf("Removed `%s/%s/%s`%s.\n", t.alias, t.bucket, key, version)
}

// removeAll lists the objects or versions at t, and deletes those that shouldDelete accepts. With --recursive, the
// listing includes everything below t. A failed deletion does not stop the others.
func (s *session) removeAll(ctx context.Context, t target, opts *removal,
	shouldDelete func(minio.ObjectInfo) bool) error {
	// The prefix "logs" also matches logs-old/. Refuse it if the user may have meant only the folder logs/.
	if opts.recursive {
		if err := t.checkUnambiguous(ctx, opts.versions); err != nil {
			return err
		}
	}

	// minio-go takes the objects from an iterator, which cannot return an error. The iterator runs while we read
	// results.
	var selectErr error
	toDelete := func(yield func(minio.ObjectInfo) bool) {
		selectErr = s.selectForRemoval(ctx, t, opts, shouldDelete, yield)
	}
	results, err := t.RemoveObjectsWithIter(ctx, t.bucket, toDelete,
		minio.RemoveObjectsOptions{GovernanceBypass: opts.bypass})
	if err != nil {
		return err
	}

	var errs []error
	for result := range results {
		if err := s.printIfRemoved(t, result); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", result.ObjectName, err))
		}
	}
	errs = append(errs, cmp.Or(selectErr, ctx.Err()))
	return errors.Join(errs...)
}

// selectForRemoval lists the objects or versions at t, and yields those that shouldDelete accepts, until yield returns
// false. A dry run prints them instead, so that nothing gets deleted.
func (s *session) selectForRemoval(ctx context.Context, t target, opts *removal,
	shouldDelete, yield func(minio.ObjectInfo) bool) error {
	withVersions := opts.versions || t.version != "" // --versions or --version-id
	options := minio.ListObjectsOptions{Prefix: t.key, Recursive: true, WithVersions: withVersions}
	for object := range t.ListObjectsIter(ctx, t.bucket, options) {
		if object.Err != nil {
			return object.Err
		}
		// Without --recursive, only the exact key counts. It is listed first, so any other key means that we are done.
		if !opts.recursive && object.Key != t.key {
			break
		}
		if !shouldDelete(object) {
			continue
		}

		if opts.dryRun {
			if err := s.printWouldRemove(t, object.Key); err != nil {
				return err
			}
		} else if !yield(object) {
			break
		}
	}
	return nil
}

// printIfRemoved reports a successful deletion to the user. For a failed deletion, it returns the error.
func (s *session) printIfRemoved(t target, result minio.RemoveObjectResult) error {
	if result.Err != nil {
		return result.Err
	}
	return s.printRemoved(t, result.ObjectName, result.ObjectVersionID)
}

// removeUploads aborts the uploads that are wanted: those of t or, if o is recursive, all below it.
func (s *session) removeUploads(ctx context.Context, t target, o *removal, wanted func(string, entry) bool) error {
	const withSubfolders = true
	for u := range t.ListIncompleteUploads(ctx, t.bucket, t.key, withSubfolders) {
		var err error
		switch {
		case u.Err != nil:
			return u.Err
		case !o.recursive && u.Key != t.key: // the uploads of t.key are listed first, so none of them is left
			return nil
		case !wanted(u.Key, entry{u.Size, u.Initiated}):
			continue
		case o.dryRun:
			err = s.printWouldRemove(t, u.Key)
		default:
			core := minio.Core{Client: t.Client}
			err = core.AbortMultipartUpload(ctx, t.bucket, u.Key, u.UploadID)
			if err == nil {
				err = s.printRemoved(t, u.Key, "")
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// newUndoCommand returns "mc undo", which works only in buckets with versioning. For other buckets it refers the user
// to "ozone undo", a different command that uses the store's own history.
func (s *session) newUndoCommand() *cobra.Command {
	o := removal{versions: true}
	var versionsToDelete int
	cmd := s.bucketCommand("undo ALIAS/BUCKET/KEY...",
		"Delete the newest versions of objects, so that the ones before are current again",
		func(ctx context.Context, t target) error {
			if o.recursive && !o.force {
				return errors.New("--recursive needs --force")
			}
			versioning, err := t.GetBucketVersioning(ctx, t.bucket)
			if err != nil {
				return err
			}
			if versioning.Status == "" {
				return errors.New(`the bucket keeps no versions, but "ozone undo" does not need them`)
			}
			return s.removeAll(ctx, t, &o, newestVersions(versionsToDelete))
		})
	f := cmd.Flags()
	f.IntVar(&versionsToDelete, "last", 1, "`number` of versions")
	f.BoolVarP(&o.recursive, "recursive", "r", false, "all objects below the prefix")
	f.BoolVar(&o.force, "force", false, "confirm --recursive")
	addDryRun(f, &o.dryRun)
	return cmd
}

// newestVersions returns a filter that accepts the newest count versions of each key. The filter must be called in the
// order of an S3 listing: key by key, and the newest version first.
func newestVersions(count int) func(minio.ObjectInfo) bool {
	currentKey := ""
	versionsSeen := 0
	return func(version minio.ObjectInfo) bool {
		if version.Key != currentKey {
			currentKey = version.Key
			versionsSeen = 0
		}
		versionsSeen++
		return versionsSeen <= count
	}
}
