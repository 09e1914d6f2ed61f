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

func (s *session) newRemoveCommand() *cobra.Command {
	var o removal
	cmd := command("rm ALIAS/BUCKET/KEY...", "Delete objects", func(ctx context.Context, args []string) error {
		deletesMany := o.recursive || o.versions
		if deletesMany && !o.force {
			return errors.New("--recursive and --versions need --force")
		}
		if s.version != "" && deletesMany {
			return errors.New("--version-id is for one object, without --recursive and --versions")
		}
		if o.noncurrent && !o.versions {
			return errors.New("--non-current needs --versions")
		}
		wanted, err := o.matcher(time.Now())
		if err != nil {
			return err
		}
		return s.eachBucket(ctx, args, func(ctx context.Context, t target) error {
			switch {
			case t.key == "" && !o.recursive:
				return errors.New("expected the key of an object, or --recursive --force")
			case o.incomplete:
				return s.removeUploads(ctx, t, &o, wanted)
			case deletesMany, o.dryRun, o.hasAges(): // these need a listing
				return s.removeAll(ctx, t, &o, func(v minio.ObjectInfo) bool {
					isOtherVersion := t.version != "" && v.VersionID != t.version
					staysCurrent := o.noncurrent && v.IsLatest
					if isOtherVersion || staysCurrent {
						return false
					}
					return wanted(v.Key, entry{v.Size, v.LastModified})
				})
			}
			return s.removeObject(ctx, t, &o)
		})
	})
	f := cmd.Flags()
	f.BoolVarP(&o.recursive, "recursive", "r", false, "delete everything below the prefix")
	f.BoolVar(&o.force, "force", false, "confirm --recursive and --versions; do not fail if there is no such object")
	f.BoolVar(&o.versions, "versions", false, "delete all versions")
	f.BoolVar(&o.noncurrent, "non-current", false, "with --versions: keep the current version")
	f.BoolVarP(&o.incomplete, "incomplete", "I", false, "delete unfinished uploads")
	f.BoolVar(&o.bypass, "bypass", false, "delete versions that are locked in governance mode, too")
	addDryRun(f, &o.dryRun)
	o.addAges(f)
	f.Bool("dangerous", false, "no effect")
	return s.withVersion(cmd)
}

func (s *session) removeObject(ctx context.Context, t target, o *removal) error {
	// S3 deletes a missing object without an error, so StatObject has to find out whether it exists. Its failure is
	// ignored with --force, and for a version, which may be a delete marker: StatObject fails for those too.
	mustExist := !o.force && t.version == ""
	_, err := t.StatObject(ctx, t.bucket, t.key, minio.StatObjectOptions{VersionID: t.version})
	if err != nil && mustExist {
		return err
	}
	err = t.RemoveObject(ctx, t.bucket, t.key, minio.RemoveObjectOptions{VersionID: t.version,
		GovernanceBypass: o.bypass})
	if err != nil {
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

// removeAll deletes the objects that are wanted, or their versions: t alone or, if o is recursive, everything below it.
func (s *session) removeAll(ctx context.Context, t target, o *removal, wanted func(minio.ObjectInfo) bool) error {
	if o.recursive {
		if err := t.checkUnambiguous(ctx, o.versions); err != nil {
			return err
		}
	}
	// toDelete lists the objects and yields those to delete. A dry run prints them instead, so nothing is deleted.
	var listErr error // why the listing has ended early; an iterator cannot return an error
	toDelete := func(yield func(minio.ObjectInfo) bool) {
		options := minio.ListObjectsOptions{Prefix: t.key, Recursive: true, WithVersions: o.versions || t.version != ""}
		for v := range t.ListObjectsIter(ctx, t.bucket, options) {
			if v.Err != nil {
				listErr = v.Err
				return
			}
			if !o.recursive && v.Key != t.key { // the key itself sorts before all others with its prefix
				return
			}
			if !wanted(v) {
				continue
			}
			if o.dryRun {
				if listErr = s.printWouldRemove(t, v.Key); listErr != nil {
					return
				}
			} else if !yield(v) {
				return
			}
		}
	}
	results, err := t.RemoveObjectsWithIter(ctx, t.bucket, toDelete,
		minio.RemoveObjectsOptions{GovernanceBypass: o.bypass})
	if err != nil {
		return err
	}
	var failed []error
	for r := range results {
		if r.Err == nil {
			r.Err = s.printRemoved(t, r.ObjectName, r.ObjectVersionID)
		}
		if r.Err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", r.ObjectName, r.Err))
		}
	}
	return errors.Join(append(failed, cmp.Or(listErr, ctx.Err()))...)
}

// removeUploads aborts the uploads that are wanted: those of t or, if o is recursive, all below it.
func (s *session) removeUploads(ctx context.Context, t target, o *removal, wanted func(string, entry) bool) error {
	const withSubfolders = true
	for u := range t.ListIncompleteUploads(ctx, t.bucket, t.key, withSubfolders) {
		var err error
		switch {
		case u.Err != nil:
			return u.Err
		case !o.recursive && u.Key != t.key: // the key itself sorts before all others with its prefix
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
