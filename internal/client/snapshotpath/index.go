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

// IsIndex reports whether a listing asks for the virtual folder .snapshot/ (Root) itself, and must therefore be
// answered by Index. It is false for a listing within a single snapshot, such as .snapshot/monday/.
func IsIndex(ctx context.Context, store Store, bucket client.BucketRef, opts client.ListOptions) (bool, error) {
	rest, isInRoot := strings.CutPrefix(opts.Prefix, Root)
	if !isInRoot || strings.Contains(rest, "/") {
		return false, nil
	}

	// Users may store real objects under .snapshot/, and the virtual folder must never hide them.
	if isOrdinary, err := hasStoredKeys(ctx, store, bucket, opts.Prefix); isOrdinary || err != nil {
		return false, err
	}
	if opts.Delimiter == "/" { // asks for the names of the snapshots
		return true, nil
	}
	if startsAfterFolderName(opts) {
		// Some clients read the folder .snapshot/x/ by listing all keys of .snapshot/ that sort after the name x. That
		// is not supported, and an ordinary listing would make the folder look empty. Send the request to Index, which
		// rejects it with a helpful message.
		return true, nil
	}

	// The listing asks for the keys of all snapshots, as DuckDB does for the pattern .snapshot/*/x. A user needs the
	// permission to read snapshots for anything that Index answers. If the bucket has no snapshots, spare the user that
	// check: an ordinary listing gives the same empty result.
	snapshots, err := store.ListSnapshots(ctx, bucket)
	return len(snapshots) > 0, err
}

// startsAfterFolderName reports whether the start marker of a listing is exactly the name of a folder in .snapshot/,
// such as .snapshot/monday/.
//
// The file system goofys tries to read a folder in this way: it lists the parent recursively, starting at the folder's
// name. But a recursive listing of .snapshot/ covers only named snapshots. A folder that is named by a timestamp would
// wrongly appear to be empty.
func startsAfterFolderName(opts client.ListOptions) bool {
	return opts.After != "" && parse(opts.After).Prefix == opts.After
}

// Index returns one page of the listing of the virtual folder .snapshot/ (Root). With the delimiter "/", it lists a
// subfolder for each snapshot of the bucket. Without a delimiter, it lists the keys in all of those subfolders.
//
// Any other kind of listing fails with ozerr.InvalidRequest.
func Index(ctx context.Context, store Store, bucket client.BucketRef, opts client.ListOptions) (client.Listing, error) {
	wantsFolders := opts.Delimiter == "/"
	// goofys reads one folder by listing all keys from that folder's name on. We refuse that: a folder such as
	// .snapshot/<timestamp>/ can be read, but its keys are never listed here, so goofys would take it to be empty.
	wantsKeys := opts.Delimiter == "" && !startsAfterFolderName(opts)
	if !wantsFolders && !wantsKeys {
		return client.Listing{}, ozerr.New(ozerr.InvalidRequest,
			`list %s with the delimiter "/", or one of its folders`, Root)
	}

	snapshots, err := store.ListSnapshots(ctx, bucket)
	if err != nil {
		return client.Listing{}, err
	}
	var folders []string
	for _, snapshot := range snapshots {
		folders = append(folders, Root+snapshot.Name+"/")
	}

	if wantsKeys {
		return listSnapshotKeys(ctx, store, bucket, folders, opts)
	}
	return listFolders(folders, opts), nil
}

// listFolders returns one page of the subfolders of .snapshot/ (Root). The caller passes one folder for each snapshot.
//
// Any timestamp is a valid subfolder too, such as .snapshot/2026-01-02T15:04:05Z/. Timestamps cannot be enumerated, so
// the page includes at most one.
func listFolders(folders []string, opts client.ListOptions) client.Listing {
	_, err := time.Parse(time.RFC3339, strings.TrimPrefix(opts.Prefix, Root))
	asksForTimestamp := err == nil
	isFirstPageOfRoot := opts.Prefix == Root && opts.After == ""
	switch {
	case asksForTimestamp:
		folders = append(folders, opts.Prefix+"/")
	case len(folders) == 0 && isFirstPageOfRoot:
		// Tools that mount a bucket would conclude that an empty .snapshot/ does not exist. Show the current time.
		folders = append(folders, Root+time.Now().UTC().Format(time.RFC3339)+"/")
	}

	folders = slices.DeleteFunc(folders, func(folder string) bool {
		return !strings.HasPrefix(folder, opts.Prefix) || folder <= opts.After
	})
	slices.Sort(folders)
	if opts.Limit > 0 && len(folders) > opts.Limit {
		return client.Listing{CommonPrefixes: folders[:opts.Limit], Truncated: true, Next: folders[opts.Limit-1]}
	}
	return client.Listing{CommonPrefixes: folders}
}

// listSnapshotKeys returns one page of a recursive listing across several snapshots. Each snapshot is given by its
// folder, such as .snapshot/monday/. The folders are listed in sorted order until the page is full.
func listSnapshotKeys(ctx context.Context, store Store, bucket client.BucketRef, folders []string,
	opts client.ListOptions) (client.Listing, error) {
	folders = slices.DeleteFunc(folders, func(folder string) bool { return !strings.HasPrefix(folder, opts.Prefix) })
	slices.Sort(folders)

	var page client.Listing
	for _, folder := range folders {
		if count := len(page.Objects); isPageFull(count, opts.Limit) {
			page.Truncated = true
			page.Next = page.Objects[count-1].Key
			return page, nil
		}

		folderOpts := opts
		folderOpts.Prefix = folder
		folderOpts.Limit -= len(page.Objects)
		folderPage, err := parse(folder).List(ctx, store, bucket, folderOpts)
		if errors.Is(err, ozerr.SnapshotNotFound) { // the snapshot has just been deleted
			continue
		}
		if err != nil {
			return client.Listing{}, err
		}
		page = joinPages(page, folderPage)
		if page.Truncated {
			return page, nil
		}
	}
	return page, nil
}

// isPageFull reports whether a page with count keys is complete. A recursive listing of .snapshot/ fills its page from
// one snapshot after another, and calls isPageFull before each.
func isPageFull(count, limit int) bool {
	if limit == 0 {
		// The caller has set no limit. Stop after the first snapshot with keys, so that the page is no larger than a
		// single response of om.
		return count > 0
	}
	return count == limit // never more, because each snapshot is asked only for as many keys as still fit
}

// joinPages concatenates the objects of two consecutive pages. All other fields, such as where the listing continues,
// come from the second page.
func joinPages(first, second client.Listing) client.Listing {
	joined := second
	joined.Objects = append(first.Objects, second.Objects...)
	return joined
}
