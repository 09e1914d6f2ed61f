package mc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// putOptions are the flags for new objects.
type putOptions struct{ attributes, tags, storageClass string }

func (o *putOptions) addFlags(f *pflag.FlagSet) {
	f.StringVar(&o.attributes, "attr", "", "`metadata` of the objects: Name1=value1;Name2=value2")
	f.StringVar(&o.tags, "tags", "", "`tags` of the objects: key1=value1&key2=value2")
	f.StringVar(&o.storageClass, "storage-class", "", "storage `class` of the objects")
}

// parse turns the flags into the options of an upload. --attr has the form "Cache-Control=no-cache;color=red".
func (o *putOptions) parse() (minio.PutObjectOptions, error) {
	p := minio.PutObjectOptions{StorageClass: o.storageClass, UserMetadata: map[string]string{}}
	for pair := range strings.SplitSeq(o.attributes, ";") {
		if pair == "" {
			continue
		}
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			return p, fmt.Errorf("--attr: %q is not Name=value", pair)
		}
		if isStandard := setHeader(&p, name, value); !isStandard {
			p.UserMetadata[name] = value
		}
	}
	if o.tags == "" {
		return p, nil
	}
	const isObject = true
	set, err := tags.Parse(o.tags, isObject)
	if err != nil {
		return p, err
	}
	p.UserTags = set.ToMap()
	return p, nil
}

// headers are the standard headers of objects.
var headers = [...]string{"Content-Type", "Cache-Control", "Content-Disposition", "Content-Encoding",
	"Content-Language"}

// setHeader sets a standard header, and reports whether name is one.
func setHeader(o *minio.PutObjectOptions, name, value string) bool {
	// The fields are in the same order as their names in headers.
	fields := [len(headers)]*string{&o.ContentType, &o.CacheControl, &o.ContentDisposition, &o.ContentEncoding,
		&o.ContentLanguage}
	for i, header := range headers {
		if strings.EqualFold(name, header) {
			*fields[i] = value
			return true
		}
	}
	return false
}

func (s *session) newCopyCommand() *cobra.Command {
	var o putOptions
	var q filter
	var recursive bool
	cmd := command("cp SOURCE... TARGET", "Copy files and objects; one side or both are ALIAS/BUCKET/KEY",
		func(ctx context.Context, args []string) error {
			options, err := o.parse()
			if err != nil {
				return err
			}
			wanted, err := q.matcher(time.Now())
			switch {
			case err != nil:
				return err
			case !recursive && q.hasAges():
				return errors.New("--older-than and --newer-than need --recursive")
			case recursive && s.version != "":
				return errors.New("--version-id is for one object, without --recursive")
			}
			sources := args[:len(args)-1]
			to := args[len(args)-1]
			if len(sources) > 1 {
				s.copied = map[string]string{} // two sources with the same name must not overwrite each other
			}
			copyOne := func(source string) error {
				var file entry // its date is needed only for the ages, and so only with --recursive
				if recursive {
					found, isFile, err := s.statFile(ctx, source)
					if err != nil {
						return err
					}
					if !isFile {
						return s.copyFolder(ctx, source, to, wanted, options)
					}
					file = found
				}
				if !wanted(source, file) {
					return nil
				}
				return s.copyFile(ctx, source, to, len(sources) > 1, options)
			}
			for _, source := range sources {
				if err := copyOne(source); err != nil {
					return fmt.Errorf("%s: %w", source, err)
				}
			}
			return nil
		})
	cmd.Aliases = []string{"copy", "put", "get"}
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "copy folders")
	o.addFlags(cmd.Flags())
	q.addAges(cmd.Flags())
	addIgnoredFlags(cmd.Flags())
	return s.withRewind(s.withVersion(cmd), exceptLastPath)
}

// addIgnoredFlags adds flags for what this mc always does, or never needs.
func addIgnoredFlags(f *pflag.FlagSet) {
	f.BoolP("preserve", "a", false, "no effect: objects keep their metadata, files have none")
	f.Bool("md5", false, "no effect: the store verifies what it receives")
	f.Bool("disable-multipart", false, "no effect")
	f.Bool("retry", false, "no effect: failed requests are always repeated")
	f.BoolP("continue", "c", false, "no effect: after an interruption everything is copied again, or use mirror")
}

func addDryRun(f *pflag.FlagSet, dryRun *bool) {
	f.BoolVar(dryRun, "dry-run", false, "print only what would be done")
	f.BoolVar(dryRun, "fake", false, "older name of --dry-run")
}

// copyFile copies one file or object. into means that the target is a folder.
func (s *session) copyFile(ctx context.Context, source, to string, into bool, o minio.PutObjectOptions) error {
	from, name, err := s.split(source)
	if err != nil {
		return err
	}
	if name == "" {
		return errors.New("it is a folder; copy it with --recursive")
	}
	target, newName, err := s.destination(ctx, to, name, into)
	if err != nil {
		return err
	}
	return s.copy(ctx, from, name, target, newName, o)
}

// destination returns the folder and the name of the copy of a file. If into is set, or the path "to" is an existing
// folder, the copy goes into that folder and keeps its name. Otherwise the last part of the path is the new name.
func (s *session) destination(ctx context.Context, to, name string, into bool) (folder, string, error) {
	target, newName, err := s.split(to)
	if err != nil {
		return nil, name, err
	}
	if b, remote := target.(objects); remote && !into {
		// Only the store knows whether a path without a slash, such as store/photos/2026, is a folder.
		b.key += newName
		const withVersions = false
		named, err := b.asFolder(ctx, withVersions) // adds a slash if it is one
		if err != nil {
			return nil, "", err
		}
		into = !named.lacksSlash()
	}
	switch {
	case newName == "": // split has recognized the path as a folder
		return target, name, nil
	case into: // the last part of the path belongs to the folder
		target, err = s.folderAt(to)
		return target, name, err
	}
	return target, newName, nil
}

// copyFolder copies the files in a folder that are wanted.
func (s *session) copyFolder(ctx context.Context, source, to string, wanted func(string, entry) bool,
	o minio.PutObjectOptions) error {
	return s.eachInFolder(ctx, source, to, wanted, func(from folder, name string, target folder, newName string) error {
		return s.copy(ctx, from, name, target, newName, o)
	})
}

// eachInFolder calls f for each file in a folder that is wanted, with its path in the target. Without a slash at
// the end of the source, the folder itself is copied: docs gives TARGET/docs/a.txt, and docs/ gives TARGET/a.txt.
func (s *session) eachInFolder(ctx context.Context, source, to string, wanted func(string, entry) bool,
	f func(from folder, name string, target folder, newName string) error,
) error {
	from, err := s.source(source)
	if err != nil {
		return err
	}
	target, err := s.folderAt(to)
	if err != nil {
		return err
	}
	// prefix is the folder that the copies get in the target. A whole bucket, "." and ".." give them none.
	prefix := path.Base(source) + "/"
	b, remote := from.(objects)
	isWholeBucket := remote && b.key == ""
	isDots := prefix == "./" || prefix == "../"
	hasNoName := isWholeBucket || isDots
	if hasNoName || strings.HasSuffix(source, "/") {
		prefix = ""
	}
	files := localFiles{}
	return from.list(ctx, func(name string, e entry) error {
		if !wanted(name, e) {
			return nil
		}
		// Two keys such as a/b and a//b must not end up in the same local file.
		if err := files.claim(target, prefix+name); err != nil {
			return err
		}
		return f(from, name, target, prefix+name)
	})
}

// copy copies one file. The copy gets the metadata and tags of the source, except for those that o sets.
func (s *session) copy(ctx context.Context, from folder, name string, to folder, newName string,
	o minio.PutObjectOptions) error {
	source := strings.TrimRight(from.String(), "/") + "/" + name
	target := strings.TrimRight(to.String(), "/") + "/" + newName
	// With several sources, s.copied has the source of each target so far, so that no copy overwrites another.
	if s.copied != nil {
		if other, taken := s.copied[nameIn(to, target)]; taken && other != source {
			return fmt.Errorf("%s and %s would both be copied to %s", other, source, target)
		}
		s.copied[nameIn(to, target)] = source
	}
	content, ofSource, size, err := from.get(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }()
	o = withMetadataOf(ofSource, o)
	if ofSource.ServerSideEncryption != nil && keepsEncryption(ctx, from, to, name) {
		o.ServerSideEncryption = ofSource.ServerSideEncryption
	}
	if err := to.put(ctx, newName, content, size, o); err != nil {
		return fmt.Errorf("%s: %w", newName, err)
	}
	return s.printf("`%s` -> `%s`\n", source, target)
}

// withMetadataOf returns o with the source's headers, metadata and tags wherever o has none of its own.
func withMetadataOf(ofSource, o minio.PutObjectOptions) minio.PutObjectOptions {
	o.ContentType = cmp.Or(o.ContentType, ofSource.ContentType)
	o.CacheControl = cmp.Or(o.CacheControl, ofSource.CacheControl)
	o.ContentDisposition = cmp.Or(o.ContentDisposition, ofSource.ContentDisposition)
	o.ContentEncoding = cmp.Or(o.ContentEncoding, ofSource.ContentEncoding)
	o.ContentLanguage = cmp.Or(o.ContentLanguage, ofSource.ContentLanguage)
	if len(o.UserMetadata) == 0 {
		o.UserMetadata = ofSource.UserMetadata
	}
	if len(o.UserTags) == 0 {
		o.UserTags = ofSource.UserTags
	}
	return o
}
