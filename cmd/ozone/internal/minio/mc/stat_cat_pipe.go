package mc

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

func (s *session) newStatCommand() *cobra.Command {
	var recursive bool
	cmd := command("stat ALIAS[/BUCKET[/KEY]]...", "Show the properties of buckets and objects",
		func(ctx context.Context, args []string) error {
			return s.eachBucketOrAll(ctx, args, func(ctx context.Context, t target) error {
				switch {
				case recursive:
					return t.eachObject(ctx, s.statObject)
				case t.key == "":
					return s.statBucket(ctx, t)
				}
				return s.statObject(ctx, t)
			})
		})
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "show all objects below the prefix")
	return s.withRewind(s.withVersion(cmd), forAllPaths)
}

func (s *session) statBucket(ctx context.Context, t target) error {
	exists, err := t.BucketExists(ctx, t.bucket)
	if err == nil && !exists {
		err = errors.New("the bucket does not exist")
	}
	if err != nil {
		return err
	}
	versioning, err := t.GetBucketVersioning(ctx, t.bucket)
	if err != nil {
		return err
	}
	region, err := t.GetBucketLocation(ctx, t.bucket)
	if err != nil {
		return err
	}
	d := document{"name": t.bucket, "type": "folder", "Location": region,
		"Versioning": document{"status": versioning.Status}}
	return s.print(d, "Name      : %s\nType      : folder\nProperties:\n  Versioning: %s\n  Location: %s\n",
		t.bucket, cmp.Or(versioning.Status, "Un-versioned"), region)
}

func (s *session) statObject(ctx context.Context, t target) error {
	o, err := t.StatObject(ctx, t.bucket, t.key, minio.StatObjectOptions{VersionID: t.version})
	if err != nil {
		return err
	}
	metadata := map[string]string{"Content-Type": o.ContentType}
	lines := ""
	for _, name := range slices.Sorted(maps.Keys(o.Metadata)) {
		if name != "Content-Type" && !strings.HasPrefix(name, "X-Amz-Meta-") {
			metadata[name] = o.Metadata.Get(name)
			lines += "  " + name + ": " + metadata[name] + "\n"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.UserMetadata)) {
		metadata["X-Amz-Meta-"+name] = o.UserMetadata[name]
		lines += "  X-Amz-Meta-" + name + ": " + o.UserMetadata[name] + "\n"
	}
	d := document{"name": o.Key, "type": "file", "size": o.Size, "lastModified": o.LastModified, "etag": o.ETag,
		"metadata": metadata}
	version := ""
	if o.VersionID != "" {
		d["versionID"] = o.VersionID
		version = "VersionID : " + o.VersionID + "\n"
	}
	return s.print(d, "Name      : %s\nDate      : %s\nSize      : %s\nETag      : %s\n"+
		"%sType      : file\nMetadata  :\n  Content-Type: %s\n%s", o.Key, o.LastModified.Local().Format(listTime),
		humanize.IBytes(uint64(o.Size)), o.ETag, version, o.ContentType, lines)
}

func (s *session) newCatCommand() *cobra.Command {
	cmd := s.bucketCommand("cat ALIAS/BUCKET/KEY...", "Print objects",
		func(ctx context.Context, t target) error {
			o, err := t.download(ctx, t.key)
			if err != nil {
				return err
			}
			_, err = io.Copy(cli.Raw(s.out), o)
			return errors.Join(err, o.Close())
		})
	return s.withRewind(s.withVersion(cmd), forAllPaths)
}

func (s *session) newHeadCommand() *cobra.Command {
	var lines int
	cmd := s.bucketCommand("head ALIAS/BUCKET/KEY...", "Print the first lines of objects",
		func(ctx context.Context, t target) error {
			object, err := t.download(ctx, t.key)
			if err != nil {
				return err
			}
			err = copyLines(cli.Raw(s.out), bufio.NewReader(object), lines)
			return errors.Join(err, object.Close())
		})
	cmd.Flags().IntVarP(&lines, "lines", "n", 10, "`number` of lines")

	// Add the flags that select an older version, by id or by time (--rewind). head only reads, so --rewind applies
	// to all its arguments.
	return s.withRewind(s.withVersion(cmd), forAllPaths)
}

// copyLines copies the first n lines, which may be longer than the buffer.
func copyLines(w io.Writer, r *bufio.Reader, n int) error {
	for n > 0 {
		piece, readErr := r.ReadSlice('\n')
		if _, err := w.Write(piece); err != nil {
			return err
		}
		switch {
		case readErr == nil:
			n--
		case errors.Is(readErr, bufio.ErrBufferFull): // the line goes on in the next piece
		case errors.Is(readErr, io.EOF):
			return nil
		default:
			return readErr
		}
	}
	return nil
}

func (s *session) newPipeCommand() *cobra.Command {
	var o putOptions
	cmd := s.bucketCommand("pipe ALIAS/BUCKET/KEY", "Store standard input as an object",
		func(ctx context.Context, t target) error {
			options, err := o.parse()
			if err != nil {
				return err
			}
			_, err = t.putStream(ctx, t.key, s.in, streamStages(), options)
			return err
		})
	o.addFlags(cmd.Flags())
	return cmd
}
