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

// IsIndex reports whether a listing is about Root itself, and not about one of its folders. With the delimiter "/" it
// asks for the folders. Without a delimiter it asks for the keys of all snapshots, as DuckDB does for the pattern
// .snapshot/*/x. In a bucket without snapshots that is an ordinary listing, which needs no right to the past.
func IsIndex(ctx context.Context, s Store, bucket client.BucketRef, o client.ListOptions) (bool, error) {
	rest, below := strings.CutPrefix(o.Prefix, Root)
	if !below || strings.Contains(rest, "/") {
		return false, nil
	}
	if isOrdinary, err := hasStoredKeys(ctx, s, bucket, o.Prefix); isOrdinary || err != nil {
		return false, err
	}
	if o.Delimiter == "/" || beginsAtFolder(o) {
		return true, nil
	}
	snapshots, err := s.ListSnapshots(ctx, bucket)
	return len(snapshots) > 0, err
}

// beginsAtFolder reports whether a listing is that with which goofys tries to read a folder: it lists the parent from
// that folder on. The folder of a time is not in that listing, and would seem to be empty.
func beginsAtFolder(o client.ListOptions) bool {
	return o.After != "" && parse(o.After).Prefix == o.After
}

// Index returns a page of a listing for which IsIndex is true. The error is ozerr.InvalidRequest if the listing has
// another delimiter than "/", or has none and begins at a folder.
func Index(ctx context.Context, s Store, bucket client.BucketRef, o client.ListOptions) (client.Listing, error) {
	// goofys tries to read a folder by listing its parent from that folder on. That listing is refused, because the
	// folder of a time would seem to be empty.
	wantsKeys := o.Delimiter == "" && !beginsAtFolder(o)
	if o.Delimiter != "/" && !wantsKeys {
		return client.Listing{}, ozerr.New(ozerr.InvalidRequest,
			`list %s with the delimiter "/", or one of its folders`, Root)
	}
	snapshots, err := s.ListSnapshots(ctx, bucket)
	if err != nil {
		return client.Listing{}, err
	}
	var names []string
	for _, snapshot := range snapshots {
		names = append(names, Root+snapshot.Name+"/")
	}
	if wantsKeys {
		return keysIn(ctx, s, bucket, names, o)
	}
	return folders(names, o), nil
}

// folders returns a page of the folders in Root. names has those of the snapshots. Every time has a folder too, but
// that is listed in only two cases:
//   - The prefix names the time, as in .snapshot/2026-01-02T15:04:05Z.
//   - Root would be empty. It then shows the current time, because tools that mount a bucket would take an empty
//     folder for a missing one.
func folders(names []string, o client.ListOptions) client.Listing {
	isFirstPageOfRoot := o.Prefix == Root && o.After == ""
	if _, err := time.Parse(time.RFC3339, strings.TrimPrefix(o.Prefix, Root)); err == nil {
		names = append(names, o.Prefix+"/")
	} else if len(names) == 0 && isFirstPageOfRoot {
		names = append(names, Root+time.Now().UTC().Format(time.RFC3339)+"/")
	}
	names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasPrefix(n, o.Prefix) || n <= o.After })
	slices.Sort(names)
	if o.Limit > 0 && len(names) > o.Limit {
		return client.Listing{CommonPrefixes: names[:o.Limit], Truncated: true, Next: names[o.Limit-1]}
	}
	return client.Listing{CommonPrefixes: names}
}

// keysIn returns a page of the keys in the folders of the snapshots in names.
func keysIn(ctx context.Context, s Store, bucket client.BucketRef, names []string,
	o client.ListOptions) (client.Listing, error) {
	names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasPrefix(n, o.Prefix) })
	slices.Sort(names)
	var all client.Listing
	for _, name := range names {
		n := len(all.Objects)
		// Without a limit, a page has keys of only one snapshot, so that it is no larger than a page of om.
		isFull := o.Limit == 0 || n == o.Limit
		if n > 0 && isFull {
			all.Truncated = true
			all.Next = all.Objects[n-1].Key
			break
		}
		inFolder := o
		inFolder.Prefix = name
		inFolder.Limit -= len(all.Objects)
		page, err := parse(name).List(ctx, s, bucket, inFolder)
		if errors.Is(err, ozerr.SnapshotNotFound) { // deleted since it was listed
			continue
		}
		if err != nil {
			return client.Listing{}, err
		}
		earlier := all.Objects
		all = page // the last page says whether and where the listing continues
		all.Objects = append(earlier, page.Objects...)
		if all.Truncated {
			break
		}
	}
	return all, nil
}
