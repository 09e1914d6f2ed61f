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
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// putOptions are the flags for new objects.
type putOptions struct {
	attributes, tags []string
	storageClass     string
}

func (o *putOptions) addFlags(f *pflag.FlagSet) {
	f.StringArrayVar(&o.attributes, "attr", nil, "`metadata` of the objects: Name1=value1;Name2=\"a;b\"")
	f.StringArrayVar(&o.tags, "tags", nil, "`tags` of the objects: key1=value1&key2=value2")
	f.StringVar(&o.storageClass, "storage-class", "", "storage `class` of the objects")
}

// parse turns the flags into the options of an upload. --attr has the form "Cache-Control=no-cache;color=red".
func (o *putOptions) parse() (minio.PutObjectOptions, error) {
	p := minio.PutObjectOptions{StorageClass: o.storageClass, UserMetadata: map[string]string{}}
	attributes, err := parseAttributes(o.attributes...)
	if err != nil {
		return p, fmt.Errorf("--attr: %w", err)
	}
	for name, value := range attributes {
		if isStandard := setHeader(&p, name, value); !isStandard {
			p.UserMetadata[name] = value
		}
	}
	if len(o.tags) == 0 {
		return p, nil
	}
	const isObject = true
	set, err := parseTags(strings.Join(o.tags, "&"), isObject)
	if err != nil {
		return p, fmt.Errorf("--tags has the form key1=value1&key2=value2, without quotes in it: %w", err)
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

// copyFlags holds the flags of "cp".
type copyFlags struct {
	put       putOptions
	ages      filter // --older-than and --newer-than
	recursive bool
}

func (s *session) newCopyCommand() *cobra.Command {
	var flags copyFlags
	cmd := command("cp SOURCE... TARGET", "Copy files and objects; one side or both are ALIAS/BUCKET/KEY",
		func(ctx context.Context, args []string) error {
			last := len(args) - 1
			return s.runCopy(ctx, args[:last], args[last], &flags)
		})
	cmd.Aliases = []string{"copy", "put", "get"}
	cmd.Flags().BoolVarP(&flags.recursive, "recursive", "r", false, "copy folders")
	flags.put.addFlags(cmd.Flags())
	flags.ages.addAges(cmd.Flags())
	addIgnoredFlags(cmd.Flags())
	// Add --version-id and --rewind. The latter reads from the past, and so does not apply to TARGET.
	return s.withRewind(s.withVersion(cmd), exceptLastPath)
}

// runCopy checks the flags of "cp", and copies each source to targetPath. It stops at the first failure.
func (s *session) runCopy(ctx context.Context, sources []string, targetPath string, flags *copyFlags) error {
	options, err := flags.put.parse()
	if err != nil {
		return err
	}
	wanted, err := flags.ages.matcher(time.Now())
	if err != nil {
		return err
	}
	if !flags.recursive && flags.ages.hasAges() {
		return errors.New("--older-than and --newer-than need --recursive")
	}
	if flags.recursive && s.version != "" {
		return errors.New("--version-id is for one object, without --recursive")
	}

	intoFolder := len(sources) > 1
	if intoFolder {
		s.sourceByTarget = map[string]string{} // turns on the check that no two sources get the same target
	}
	for _, source := range sources {
		if flags.recursive {
			err = s.copyFileOrFolder(ctx, source, targetPath, intoFolder, wanted, options)
		} else {
			err = s.copyFile(ctx, source, targetPath, intoFolder, options)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", source, err)
		}
	}
	return nil
}

// copyFileOrFolder copies one source of "cp --recursive", and skips the files that wanted rejects. intoFolder says that
// targetPath is a folder even if the source is a single file.
func (s *session) copyFileOrFolder(ctx context.Context, source, targetPath string, intoFolder bool,
	wanted func(string, entry) bool, options minio.PutObjectOptions) error {
	file, isFile, err := s.statFile(ctx, source)
	if err != nil {
		return err
	}
	if !isFile {
		return s.copyFolder(ctx, source, targetPath, wanted, options)
	}
	if !wanted(source, file) {
		return nil
	}
	return s.copyFile(ctx, source, targetPath, intoFolder, options)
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
	target, newName, err := s.destination(ctx, from, name, to, into)
	if err != nil {
		return err
	}
	_, err = s.copy(ctx, from, name, target, newName, o)
	return err
}

// destination returns the folder and the name for the copy of a file. If targetPath is a folder, or mustBeFolder is
// set, the copy goes into targetPath and keeps sourceName. Otherwise the last part of targetPath is the new name.
func (s *session) destination(ctx context.Context, source folder, sourceName, targetPath string,
	mustBeFolder bool) (folder, string, error) {
	dir, lastPart, err := s.split(targetPath)
	if err != nil {
		return nil, sourceName, err
	}
	if lastPart == "" { // split has recognized the whole path as a folder
		return dir, sourceName, nil
	}

	isFolder := mustBeFolder
	if remoteDir, isRemote := dir.(bucketFolder); isRemote && !mustBeFolder {
		// Only the store knows whether a path such as store/photos/2026 is a folder.
		if isFolder, err = remoteDir.hasSubfolder(ctx, lastPart); err != nil {
			return nil, "", err
		}
	}
	if !isFolder {
		return dir, lastPart, nil
	}
	subfolder, err := s.targetFolder(source, targetPath)
	return subfolder, sourceName, err
}

// hasSubfolder asks the store whether name is a folder in b, and not an object.
func (b bucketFolder) hasSubfolder(ctx context.Context, name string) (bool, error) {
	child := b.target
	child.key += name
	const withVersions = false
	resolved, err := child.withSlashIfFolder(ctx, withVersions) // appends a slash to the key of a folder
	return strings.HasSuffix(resolved.key, "/"), err
}

// copyFolder copies the files in a folder that are wanted.
func (s *session) copyFolder(ctx context.Context, source, to string, wanted func(string, entry) bool,
	o minio.PutObjectOptions) error {
	return s.eachInFolder(ctx, source, to, wanted, func(from folder, name string, target folder, newName string) error {
		_, err := s.copy(ctx, from, name, target, newName, o)
		return err
	})
}

// eachInFolder lists the folder sourcePath for a recursive copy. For each file that passes the filter wanted, it calls
// visit with the file's name in the source and its new name in the target.
//
// Unless sourcePath ends with a slash, the folder itself is copied: docs gives TARGET/docs/a.txt, and docs/ gives
// TARGET/a.txt.
func (s *session) eachInFolder(ctx context.Context, sourcePath, targetPath string, wanted func(string, entry) bool,
	visit func(source folder, name string, target folder, newName string) error,
) error {
	source, err := s.source(sourcePath)
	if err != nil {
		return err
	}
	target, err := s.targetFolder(source, targetPath)
	if err != nil {
		return err
	}
	// prefix is the folder that the copies get in the target. A whole bucket, "." and ".." give them none.
	prefix := path.Base(sourcePath) + "/"
	b, remote := source.(bucketFolder)
	isWholeBucket := remote && b.key == ""
	isDots := prefix == "./" || prefix == "../"
	hasNoName := isWholeBucket || isDots
	if hasNoName || strings.HasSuffix(sourcePath, "/") {
		prefix = ""
	}
	files := localFiles{}
	return source.list(ctx, func(name string, e entry) error {
		if !wanted(name, e) {
			return nil
		}
		// Two keys such as a/b and a//b must not end up in the same local file.
		if err := files.claim(target, prefix+name); err != nil {
			return err
		}
		return visit(source, name, target, prefix+name)
	})
}

// copy copies the file from/name to to/newName, and prints both paths. The copy inherits the metadata and tags of the
// source, except for those that options sets.
// It returns the ETag of the source, or "" for a local file.
func (s *session) copy(ctx context.Context, from folder, name string, to folder, newName string,
	options minio.PutObjectOptions) (etag string, _ error) {
	source := strings.TrimRight(from.String(), "/") + "/" + name
	target := strings.TrimRight(to.String(), "/") + "/" + newName
	// Refuse to overwrite a copy that this same command has made, as "cp a/notes b/notes dir" would.
	if err := s.claimTarget(to, source, target); err != nil {
		return "", err
	}

	content, sourceMetadata, size, err := from.get(ctx, name)
	if err != nil {
		return "", err
	}
	defer func() { _ = content.Close() }()

	options = withMetadataOf(sourceMetadata, options)
	if bucket, isRemote := to.(bucketFolder); isRemote && sourceMetadata.ServerSideEncryption != nil {
		options.ServerSideEncryption = bucket.encryptionOfCopy(ctx, from, name, sourceMetadata.ServerSideEncryption)
	}
	if err := to.put(ctx, newName, content, size, options); err != nil {
		return "", fmt.Errorf("%s: %w", newName, err)
	}
	if object, ok := content.(*download); ok {
		etag = object.info.ETag
	}
	return etag, s.printf("`%s` -> `%s`\n", source, target)
}

// claimTarget reserves the path target, which lies in targetDir, for the copy of source. It fails if this command has
// already copied another source there, as "cp a/notes b/notes dir" would.
func (s *session) claimTarget(targetDir folder, source, target string) error {
	if s.sourceByTarget == nil { // the command has only one source
		return nil
	}
	normalized := normalizedName(targetDir, target) // on a local disk, a//b and a/b are the same file
	if other, taken := s.sourceByTarget[normalized]; taken && other != source {
		return fmt.Errorf("%s and %s would both be copied to %s", other, source, target)
	}
	s.sourceByTarget[normalized] = source
	return nil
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
