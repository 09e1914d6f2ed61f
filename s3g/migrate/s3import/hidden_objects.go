// MinIO keeps each object in a folder, and its listings do not look into such a folder. So while there is an object
// "report", they hide "report/2026.pdf". Only the admin API's view of the drives shows it.

package s3import

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/s3g/migrate/miniodisk"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// searchedAtOnce is the most listed keys that one search covers. MinIO keeps each name of a response in memory, once
// for each drive, and sends nothing until it has found all names on the first.
const searchedAtOnce = 20_000

// withHidden merges the hidden objects of a MinIO into its listing. If they cannot be found, it reports that, and
// passes the rest of the listing on.
func (b *bucketImport) withHidden(ctx context.Context, listing iter.Seq2[object, error]) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		var hidden []object // found, but not yet passed on
		canSearch := true
		var err error
		untilError := func(yield func(object) bool) {
			for o, listErr := range listing {
				if listErr != nil {
					err = listErr
					return
				}
				if !yield(o) {
					return
				}
			}
		}
		for g := range groupByPrefix(untilError, searchedAtOnce) {
			if err == nil && canSearch {
				found, searchErr := b.findHidden(ctx, g)
				hidden = append(hidden, found...)
				canSearch = searchErr == nil
				err = b.reportOrStop(ctx, Difference{Subject: "hidden objects of " + b.name, Bucket: b.name}, searchErr)
			}
			if err != nil {
				break
			}

			// What "a" hides comes after "a-z", which may be in a later group. If both have a key, the listing wins.
			last := g.objects[len(g.objects)-1].key
			merged := slices.Concat(g.objects, hidden)
			slices.SortStableFunc(merged, func(x, y object) int { return cmp.Compare(x.key, y.key) })
			merged = slices.CompactFunc(merged, func(x, y object) bool {
				return x.key == y.key && (x.isHidden || y.isHidden)
			})
			for hidden = merged; len(hidden) > 0 && hidden[0].key <= last; hidden = hidden[1:] {
				if !yield(hidden[0], nil) {
					return
				}
			}
		}
		if err != nil {
			yield(object{}, err)
			return
		}
		for _, o := range hidden {
			if !yield(o, nil) {
				return
			}
		}
	}
}

// findHidden returns the objects with the prefix of a group that are not in it, in any order.
func (b *bucketImport) findHidden(ctx context.Context, g group) ([]object, error) {
	var hidden []object
	err := b.Retry(ctx, func() error {
		// MinIO answers a pattern that it cannot evaluate like one without a match.
		ignore := func([]string, io.Reader) error { return nil }
		if matches, err := b.from.inspectLevel(ctx, ".minio.sys", "format.jso?", ignore); matches == 0 {
			return cmp.Or(err, error(s3client.Refusal("this MinIO does not search its drives")))
		}
		return nil
	})
	parts, _ := g.cheapestSplit()
	for _, part := range parts {
		if err != nil {
			break
		}
		err = b.Retry(ctx, func() error {
			unlisted, err := b.from.unlisted(ctx, b.name, part)
			hidden = slices.AppendSeq(hidden, maps.Values(unlisted))
			return err
		})
	}
	if isStatus(err, http.StatusForbidden) {
		err = s3client.Refusal("the key for the source needs admin:InspectData, as an administrator has it")
	}
	if err != nil {
		return nil, fmt.Errorf("MinIO does not list x/y while an object x exists, and the search for such keys has "+
			"failed: %w", err)
	}

	var lookups errgroup.Group
	lookups.SetLimit(b.Threads)
	for i := range hidden {
		o := &hidden[i]
		lookups.Go(func() error {
			o.versions, o.unreadable = b.confirmVersions(ctx, *o)
			return nil
		})
	}
	_ = lookups.Wait() // each object has its own error
	// A file without a version is what a drive has left of a deleted object.
	return slices.DeleteFunc(hidden, func(o object) bool { return o.versions == nil && o.unreadable == nil }), nil
}

// unlisted finds the keys with the prefix of a group that are on MinIO's drives, but not in the group. Their versions
// are those that any drive has, the newest first, with only an id and a date.
//
// It asks for one level of folders at a time, because MinIO's wildcard for all levels also sends the files of the top
// level, which is often the only one. That wildcard also finds nothing if a file is deleted meanwhile.
func (s *store) unlisted(ctx context.Context, bucket string, g group) (map[string]object, error) {
	listed := map[string]bool{}
	byLevel := map[int][]object{}
	for _, o := range g.objects {
		listed[o.key] = true
		byLevel[levelOf(o.key)] = append(byLevel[levelOf(o.key)], o)
	}

	found := map[string]object{}
	start := strings.NewReplacer("*", "?", "[", "?", `\`, "?").Replace(g.prefix) + "*/"
	hasObjectsAbove := true
	for level := g.highestLevel() + 1; ; level++ {
		// Only "*" shows whether there is a deeper level. But below objects, it would fetch all their content.
		name := "*"
		if hasObjectsAbove {
			name = miniodisk.MetaFile
		}
		hasObjects := false
		pattern := start + strings.Repeat("*/", level-1-strings.Count(g.prefix, "/")) + name
		matches, err := s.inspectLevel(ctx, bucket, pattern, func(path []string, content io.Reader) error {
			if path[level] != miniodisk.MetaFile {
				return nil
			}
			hasObjects = true
			key := miniodisk.KeyOf(strings.Join(path[:level], "/"))
			if listed[key] || !strings.HasPrefix(key, g.prefix) {
				return nil
			}
			file, err := io.ReadAll(content)
			found[key] = withVersionsIn(file, bucket, key, found[key].versions)
			return err
		})
		if err == nil && !hasObjects {
			err = s.checkAllGone(ctx, byLevel[level])
		}
		if err != nil {
			return nil, err
		}
		if name == "*" && matches == 0 {
			return found, nil
		}
		hasObjectsAbove = hasObjects
	}
}

// checkAllGone returns an error if one of the listed objects that a search has not found still exists. MinIO leaves out
// a whole drive if a file is deleted between two steps of its search.
func (s *store) checkAllGone(ctx context.Context, listed []object) error {
	for _, o := range listed {
		if _, err := s.Head(ctx, o.versions[0]); s3client.Status(err) != http.StatusNotFound {
			return cmp.Or(err, errors.New("MinIO has not even found the objects that it lists"))
		}
	}
	return nil
}

// inspectLevel calls visit for the files that match a pattern, with the elements of their paths below the bucket. It
// returns the number of matches, including folders.
func (s *store) inspectLevel(ctx context.Context, bucket, pattern string,
	visit func(path []string, content io.Reader) error) (matches int, _ error) {
	depth := strings.Count(pattern, "/") + 1
	err := s.admin.Inspect(ctx, bucket, pattern, func(name string, content io.Reader) error {
		name, isFolder := strings.CutSuffix(name, "/")
		path := strings.Split(name, "/")
		below := len(path) - depth
		isAboutServer := below < 1 || path[below-1] != bucket
		if isAboutServer {
			return nil
		}
		matches++
		if isFolder {
			return nil
		}
		return visit(path[below:], content)
	})
	return matches, err
}

// withVersionsIn returns a hidden object with the versions in the metadata file of one drive, and those of others.
func withVersionsIn(file []byte, bucket, key string, versions []version) object {
	stored, err := miniodisk.VersionsIn(file)
	known := indexByID(versions)
	for _, v := range stored {
		if _, isKnown := known[v.ID]; !isKnown {
			versions = append(versions, version{Bucket: bucket, Key: key, ID: v.ID, Date: v.Date, Marker: v.Marker})
		}
	}
	slices.SortStableFunc(versions, func(x, y version) int { return y.Date.Compare(x.Date) })
	return object{key: key, versions: versions, unreadable: err, isHidden: true}
}

// confirmVersions returns the versions of a hidden object that S3 serves, as a listing would describe them. A single
// drive may be out of date.
func (b *bucketImport) confirmVersions(ctx context.Context, o object) ([]version, error) {
	if !b.sourceVersioned {
		o.versions = []version{{Bucket: b.name, Key: o.key}}
	}
	if o.versions == nil && o.unreadable != nil {
		return nil, fmt.Errorf("MinIO hides it, and its versions are unknown: %w", o.unreadable)
	}

	var versions []version
	for _, stored := range o.versions {
		var v version
		err := b.Retry(ctx, func() (err error) {
			v, err = b.from.Head(ctx, stored)
			return err
		})
		// MinIO describes a version as a delete marker while it replicates its deletion.
		if s3client.Status(err) == http.StatusNotFound || (err == nil && v.Marker != stored.Marker) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("MinIO hides it, and does not describe it: %w", err)
		}
		stored.Date = cmp.Or(stored.Date, v.Date) // a header has only seconds
		if !v.Marker {
			stored.ETag = v.ETag
			stored.Size = v.Size
			stored.StorageClass = v.StorageClass
		}
		versions = append(versions, stored)
	}
	oldestFirst(versions)
	return versions, nil
}
