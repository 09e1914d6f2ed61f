package mc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"
)

const listTime = "2006-01-02 15:04:05 MST"

// listing holds the flags of "ls", and the sums for --summarize.
type listing struct {
	recursive, versions, incomplete, summarize bool
	objects, bytes                             int64
}

func (s *session) newListCommand() *cobra.Command {
	var l listing
	cmd := command("ls ALIAS[/BUCKET[/PREFIX]]...", "List buckets and objects",
		func(ctx context.Context, args []string) error {
			for _, path := range args {
				if err := s.list(ctx, path, &l); err != nil {
					return err
				}
			}
			if !l.summarize {
				return nil
			}
			total := document{"totalObjects": l.objects, "totalSize": l.bytes}
			return s.print(total, "\nTotal Size: %s\nTotal Objects: %d\n", humanize.IBytes(uint64(l.bytes)), l.objects)
		})
	cmd.Aliases = []string{"list"}
	f := cmd.Flags()
	f.BoolVarP(&l.recursive, "recursive", "r", false, "list the objects in folders too")
	f.BoolVar(&l.versions, "versions", false, "list all versions")
	f.BoolVarP(&l.incomplete, "incomplete", "I", false, "list unfinished uploads")
	f.BoolVar(&l.summarize, "summarize", false, "print the number and the size of the objects at the end")
	return s.withRewind(cmd, forAllPaths)
}

// list prints the buckets, objects or unfinished uploads at one argument of "ls".
func (s *session) list(ctx context.Context, path string, l *listing) error {
	t, err := s.target(path)
	if err != nil {
		return err
	}
	isWholeStore := t.bucket == ""
	if isWholeStore && !l.recursive {
		if err := s.listBuckets(ctx, t, l); err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
		return nil
	}
	return s.eachBucketOrAll(ctx, []string{path}, func(ctx context.Context, inBucket target) error {
		return s.listInBucket(ctx, inBucket, l, isWholeStore)
	})
}

// listInBucket prints the objects at t or, with --incomplete, the unfinished uploads. Their names are relative to the
// listed folder. If showBucket is set, the names begin with the bucket instead.
func (s *session) listInBucket(ctx context.Context, t target, l *listing, showBucket bool) (err error) {
	// "ls store/photos/2026" lists the folder 2026/ if it exists. For uploads the path stays a prefix, as in "rm".
	if !l.incomplete {
		if t, err = t.withSlashIfFolder(ctx, l.versions); err != nil {
			return err
		}
	}

	listedFolder := t.key[:strings.LastIndexByte(t.key, '/')+1]
	displayName := func(key string) string {
		if showBucket {
			return t.bucket + "/" + key
		}
		return strings.TrimPrefix(key, listedFolder)
	}
	if l.incomplete {
		return s.listUploads(ctx, t, displayName, l)
	}
	return s.listObjects(ctx, t, displayName, l)
}

func (s *session) listBuckets(ctx context.Context, t target, l *listing) error {
	buckets, err := t.ListBuckets(ctx)
	for _, b := range buckets {
		l.objects++
		d := document{"type": "folder", "key": b.Name + "/", "size": 0, "lastModified": b.CreationDate}
		if err := s.print(d, "[%s] %7s %s/\n", b.CreationDate.Format(listTime), "0B", b.Name); err != nil {
			return err
		}
	}
	return err
}

// listObjects prints the objects and folders at t, and adds the objects to the totals in l. name says how a key is
// shown. A folder has no date, and gets the present time.
func (s *session) listObjects(ctx context.Context, t target, name func(key string) string, l *listing) error {
	options := minio.ListObjectsOptions{Recursive: l.recursive, WithVersions: l.versions}
	return t.each(ctx, options, func(o minio.ObjectInfo) error {
		d := objectDocument(name(o.Key), o)
		shown := name(o.Key)
		if d["type"] == "folder" {
			return s.print(d, "[%s] %7s %s\n", time.Now().Format(listTime), "0B", shown)
		}
		if l.versions {
			operation := "PUT"
			if o.IsDeleteMarker {
				operation = "DEL"
			}
			shown = o.VersionID + " " + operation + " " + shown
		}
		l.objects++
		l.bytes += o.Size
		return s.print(d, "[%s] %7s %s %s\n",
			o.LastModified.Local().Format(listTime), size(o.Size), o.StorageClass, shown)
	})
}

// listUploads prints the unfinished uploads below t, and adds them to the totals in l. name says how a key is shown.
func (s *session) listUploads(ctx context.Context, t target, name func(key string) string, l *listing) error {
	const withSubfolders = true
	for u := range t.ListIncompleteUploads(ctx, t.bucket, t.key, withSubfolders) {
		if u.Err != nil {
			return u.Err
		}
		l.objects++
		l.bytes += u.Size
		d := document{"type": "file", "key": name(u.Key), "size": u.Size, "lastModified": u.Initiated,
			"uploadId": u.UploadID}
		if err := s.print(d, "[%s] %7s %s\n", u.Initiated.Local().Format(listTime), size(u.Size),
			name(u.Key)); err != nil {
			return err
		}
	}
	return nil
}

// objectDocument returns an entry of a listing for --json.
func objectDocument(name string, o minio.ObjectInfo) document {
	if strings.HasSuffix(name, "/") && o.ETag == "" { // a common prefix; an object named "a/" would have an ETag
		return document{"type": "folder", "key": name, "size": 0}
	}
	d := document{
		"type": "file", "key": name, "size": o.Size, "lastModified": o.LastModified, "etag": o.ETag,
		"storageClass": o.StorageClass,
	}
	if o.VersionID != "" {
		d["versionId"] = o.VersionID
		d["isDeleteMarker"] = o.IsDeleteMarker
	}
	return d
}

func (s *session) newTreeCommand() *cobra.Command {
	var files bool
	var depth int
	cmd := command("tree ALIAS[/BUCKET[/PREFIX]]...", "Show folders as a tree",
		func(ctx context.Context, args []string) error {
			if s.json {
				return errors.New(`a tree has no --json; use "ozone mc ls --recursive --json"`)
			}
			return s.eachBucketOrAll(ctx, args, func(ctx context.Context, t target) error {
				fmt.Fprintln(s.out, t)
				if t.key != "" {
					t.key = strings.TrimRight(t.key, "/") + "/"
				}
				return s.printTree(ctx, t, "", files, depth)
			})
		})
	cmd.Flags().BoolVarP(&files, "files", "f", false, "show the objects too")
	cmd.Flags().IntVarP(&depth, "depth", "d", -1, "`number` of levels (default: all)")
	return cmd
}

// printTree prints what is in the folder t. Each line begins with indent.
// Without files, it prints only folders. depth is the number of levels to print; a negative one has no limit.
func (s *session) printTree(ctx context.Context, t target, indent string, files bool, depth int) error {
	if depth == 0 {
		return nil
	}
	printEntry := func(name string, isLast bool) error {
		branch := "├─ "
		below := "│  "
		if isLast {
			branch = "└─ "
			below = "   "
		}
		folder, isFolder := strings.CutSuffix(name, "/")
		if _, err := fmt.Fprintln(s.out, indent+branch+folder); err != nil || !isFolder {
			return err
		}
		inner := t
		inner.key += name
		return s.printTree(ctx, inner, indent+below, files, depth-1)
	}

	// Each page of a listing has its objects before its folders. So a name is in its place once a page has followed.
	const page = 1000
	var names []string
	printAllBut := func(kept int) error {
		slices.Sort(names)
		for ; len(names) > kept; names = names[1:] {
			if err := printEntry(names[0], len(names) == 1); err != nil {
				return err
			}
		}
		return nil
	}
	err := t.each(ctx, minio.ListObjectsOptions{}, func(o minio.ObjectInfo) error {
		name := strings.TrimPrefix(o.Key, t.key) // "" for the key of the folder itself
		isShown := files || strings.HasSuffix(name, "/")
		if name != "" && isShown {
			names = append(names, name)
		}
		if len(names) < 4*page {
			return nil
		}
		return printAllBut(2 * page)
	})
	if err != nil {
		return err
	}
	return printAllBut(0)
}

// usage is the number and the size of the objects in a folder.
type usage struct {
	folder         string
	bytes, objects int64
}

func (s *session) newUsageCommand() *cobra.Command {
	var depth int
	var recursive, versions bool
	cmd := command("du ALIAS[/BUCKET[/FOLDER]]...", "Add up the sizes of objects",
		func(ctx context.Context, args []string) error {
			if recursive {
				depth = -1 // no limit
			}
			return s.eachBucketOrAll(ctx, args, func(ctx context.Context, t target) error {
				return s.printUsage(ctx, t, depth, versions)
			})
		})
	f := cmd.Flags()
	f.IntVarP(&depth, "depth", "d", 1, "show folders down to this `level`")
	f.BoolVarP(&recursive, "recursive", "r", false, "show all folders")
	f.BoolVar(&versions, "versions", false, "count all versions")
	return cmd
}

// enclosingFolders returns top and the folders below it that contain a path, down to depth levels; a negative depth has
// no limit. For the path a/b/c/file, the top a and the depth 2, those are a and a/b.
func enclosingFolders(path, top string, depth int) []string {
	folders := []string{top}
	for i := len(top) + 1; i < len(path); i++ {
		if depth >= 0 && len(folders) >= depth {
			break
		}
		if path[i] == '/' {
			folders = append(folders, path[:i])
		}
	}
	return folders
}

// printUsage prints the size and the number of the objects in t and in its subfolders, each subfolder before its
// parent. A depth of 1 prints t alone, and -1 all levels. With versions, older versions count too.
func (s *session) printUsage(ctx context.Context, t target, depth int, versions bool) error {
	t, err := t.withSlashIfFolder(ctx, versions)
	if err != nil {
		return err
	}

	// The keys of a folder are listed together, so only the totals of the folders around the last key are open.
	top := strings.TrimRight(t.bucket+"/"+t.key, "/")
	open := []usage{{folder: top}}
	printDownTo := func(level int) error {
		for ; len(open) > level; open = open[:len(open)-1] {
			u := open[len(open)-1]
			d := document{"prefix": u.folder, "size": u.bytes, "objects": u.objects}
			objects := english.Plural(int(u.objects), "object", "")
			if err := s.print(d, "%s\t%s\t%s\n", size(u.bytes), objects, u.folder); err != nil {
				return err
			}
		}
		return nil
	}
	all := minio.ListObjectsOptions{Recursive: true, WithVersions: versions}
	err = t.each(ctx, all, func(o minio.ObjectInfo) error {
		// The path still lacks a slash if it names an object, or nothing at all. A listing of "notes" then also returns
		// notes-old, but only notes itself and the keys in notes/ count.
		isAtOrBelowPath := o.Key == t.key || strings.HasPrefix(o.Key, t.key+"/")
		if t.lacksSlash() && !isAtOrBelowPath {
			return nil
		}
		if o.IsDeleteMarker {
			return nil
		}
		folders := enclosingFolders(t.bucket+"/"+o.Key, top, depth)
		shared := 0
		for shared < min(len(open), len(folders)) && open[shared].folder == folders[shared] {
			shared++
		}
		if err := printDownTo(shared); err != nil {
			return err
		}
		for _, folder := range folders[shared:] {
			open = append(open, usage{folder: folder})
		}
		for i := range open {
			open[i].bytes += o.Size
			open[i].objects++
		}
		return nil
	})
	if err != nil {
		return err
	}
	if t.lacksSlash() && open[0].objects == 0 {
		return errors.New("there is no folder or object with this name")
	}
	return printDownTo(0)
}
