// Package snapshotpath shows the past of a bucket as folders: .snapshot/NAME/ for a snapshot, and
// .snapshot/TIME/ for a time in the format of RFC 3339.
//
// These are valid keys in S3, and stored objects are never hidden. So a folder that contains objects or versions of
// its own is an ordinary folder.
package snapshotpath

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Root is the folder that contains the folders of the past.
const Root = ".snapshot/"

// Parameter is the query parameter by which an S3 client says that it means to read the past. A key cannot carry it.
const Parameter = "x-ozone-history"

// Store is the part of *client.Client that paths need.
type Store interface {
	ListObjects(ctx context.Context, ref client.BucketRef, o client.ListOptions) (client.Listing, error)
	ListVersions(ctx context.Context, ref client.BucketRef, o client.VersionListOptions) (client.VersionListing, error)
	ListSnapshots(ctx context.Context, ref client.BucketRef) ([]client.Snapshot, error)
}

// Folder is a folder that shows the past. The zero value stands for the bucket as it is.
type Folder struct {
	Prefix string // such as ".snapshot/monday/"
	At     client.PointInTime
}

// Of returns the virtual folder, .snapshot/NAME/ or .snapshot/TIMESTAMP/, that contains a key or a prefix. For an
// ordinary key, it returns the zero Folder. It does not check that the bucket has the snapshot or the point in time.
func Of(ctx context.Context, store Store, bucket client.BucketRef, key string) (Folder, error) {
	folder := parse(key)
	if folder.Prefix == "" {
		return Folder{}, nil
	}
	// Users may store real objects under such a name, and a virtual folder must never hide them.
	if isOrdinary, err := hasStoredKeys(ctx, store, bucket, folder.Prefix); isOrdinary || err != nil {
		return Folder{}, err
	}
	if time.Until(folder.At.Time) > clockSkew { // a future timestamp would just be an alias for the live bucket
		return Folder{}, ozerr.New(ozerr.InvalidRequest, "%s is in the future", folder.At)
	}
	return folder, nil
}

// clockSkew is how far the clock of a client may be ahead.
const clockSkew = 5 * time.Second

// parse returns the folder below Root that a key is in, or the zero value.
func parse(key string) Folder {
	if rest, below := strings.CutPrefix(key, Root); below {
		if name, _, inside := strings.Cut(rest, "/"); inside && name != "" {
			return Folder{Prefix: Root + name + "/", At: client.ParsePointInTime(name)}
		}
	}
	return Folder{}
}

// hasStoredKeys reports whether keys with the prefix are stored. It is also true for a missing bucket, so that the
// ordinary operation follows and reports the error.
func hasStoredKeys(ctx context.Context, s Store, bucket client.BucketRef, prefix string) (bool, error) {
	page, err := s.ListVersions(ctx, bucket, client.VersionListOptions{Prefix: prefix, Limit: 1})
	if errors.Is(err, ozerr.BucketNotFound) || errors.Is(err, ozerr.VolumeNotFound) {
		return true, nil
	}
	return len(page.Versions) > 0, err
}

// Narrow returns the folder of a key that a listing of f has returned. That is f, unless f is the listing of Root.
func (f Folder) Narrow(key string) Folder {
	if inner := parse(key); f.Prefix != "" && inner.Prefix != "" {
		return inner
	}
	return f
}

// Key returns what ref, a key in f, stands for: the real key at the point in time of f.
func (f Folder) Key(ref client.KeyRef) client.KeyRef {
	if f.Prefix != "" && ref.Key != f.Prefix { // no object has the empty key
		ref.Key = strings.TrimPrefix(ref.Key, f.Prefix)
		ref.At = f.At
	}
	return ref
}

// List returns a page of the keys in f. The names in o and in the result begin with the prefix of f.
func (f Folder) List(ctx context.Context, s Store, bucket client.BucketRef,
	o client.ListOptions) (client.Listing, error) {
	if f.Prefix == "" {
		return s.ListObjects(ctx, bucket, o)
	}
	// om knows the keys without the folder's prefix. So the request loses that prefix, and the result gets it back.
	switch {
	case strings.HasPrefix(o.After, f.Prefix):
		o.After = strings.TrimPrefix(o.After, f.Prefix)
	case o.After > f.Prefix: // the page begins after all keys of the folder
		return client.Listing{}, nil
	default: // the page begins before the folder
		o.After = ""
	}
	o.Prefix = strings.TrimPrefix(o.Prefix, f.Prefix)
	o.At = f.At
	page, err := s.ListObjects(ctx, bucket, o)
	if err != nil {
		return page, err
	}
	for i := range page.Objects {
		page.Objects[i].Key = f.Prefix + page.Objects[i].Key
	}
	for i := range page.CommonPrefixes {
		page.CommonPrefixes[i] = f.Prefix + page.CommonPrefixes[i]
	}
	if page.Next != "" {
		page.Next = f.Prefix + page.Next
	}
	return page, nil
}

// CheckWrite returns ozerr.InvalidRequest if one of the keys is in a read-only virtual folder below Root. Such a folder
// shows the bucket as it was at an earlier time or in a snapshot.
func CheckWrite(ctx context.Context, s Store, bucket client.BucketRef, keys ...string) error {
	var lastWritable Folder // saves repeated lookups for consecutive keys in the same folder
	for _, key := range keys {
		f := parse(key)
		isOrdinaryKey := f.Prefix == "" // not in any folder below Root
		if isOrdinaryKey || f.Prefix == lastWritable.Prefix {
			continue
		}
		showsEarlierState, err := f.isReadOnly(ctx, s, bucket)
		if err != nil {
			return err
		}
		if showsEarlierState {
			return ozerr.New(ozerr.InvalidRequest,
				"%s shows an earlier state of the bucket, which cannot be changed", f.Prefix)
		}
		lastWritable = f
	}
	return nil
}

// CheckDelete is CheckWrite for deletions.
func CheckDelete(ctx context.Context, s Store, bucket client.BucketRef, keys []client.DeleteKey) error {
	var below []string
	for i := range keys {
		if strings.HasPrefix(keys[i].Key, Root) {
			below = append(below, keys[i].Key)
		}
	}
	return CheckWrite(ctx, s, bucket, below...)
}

// isReadOnly reports whether writes into f must be refused, because f is reserved for showing an earlier state of the
// bucket. Real objects take precedence over such a view, so a single write into the folder would hide the view.
func (f Folder) isReadOnly(ctx context.Context, store Store, bucket client.BucketRef) (bool, error) {
	// A folder that already holds real objects is an ordinary folder, and stays writable.
	if isOrdinary, err := hasStoredKeys(ctx, store, bucket, f.Prefix); isOrdinary || err != nil {
		return false, err
	}

	name := f.At.Snapshot
	if name == "" { // f is named by a timestamp, and all timestamps are reserved
		return true, nil
	}
	if Scheduled(name) { // a name such as daily-20260102 is reserved even before its snapshot is taken
		return true, nil
	}
	snapshots, err := store.ListSnapshots(ctx, bucket)
	return slices.ContainsFunc(snapshots, func(snapshot client.Snapshot) bool { return snapshot.Name == name }), err
}

// Scheduled reports whether schedules give snapshots such a name. Writers could otherwise hide future ones.
func Scheduled(name string) bool {
	_, notHourly := time.Parse("hourly-20060102-15", name)
	_, notDaily := time.Parse("daily-20060102", name)
	return notHourly == nil || notDaily == nil
}
