package mc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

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

// runCopy checks the flags of "cp", and copies each source to targetPath.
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
	c := &copier{session: s, options: options, wanted: wanted, recursive: flags.recursive}
	return c.copyAll(ctx, sources, targetPath)
}

// copyAll copies or moves the sources of a command line to targetPath. After a failure, it starts no further file.
func (c *copier) copyAll(ctx context.Context, sources []string, targetPath string) error {
	c.hasSeveralSources = len(sources) > 1
	count := func(ctx context.Context, add func(int64)) error {
		for _, source := range sources {
			if err := c.count(ctx, source, add); err != nil {
				return err
			}
		}
		return nil
	}
	return c.sideBySide(ctx, new(transfer.Progress), count, func(g *transfer.Group) error {
		for _, source := range sources {
			start := func(j job) error {
				if isNew, err := c.claim(j); err != nil || !isNew || c.onlyClaims {
					return err
				}
				return g.Go(j.size, j.buffer(), func(meter *transfer.Meter) error {
					return inPath(source, c.run(ctx, j, meter))
				})
			}
			if err := c.eachJob(ctx, source, targetPath, start); err != nil {
				return inPath(source, err)
			}
		}
		return nil
	})
}

// inPath adds a path to an error, if there is one.
func inPath(path string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// count calls add with the size of each wanted file of a source.
func (c *copier) count(ctx context.Context, source string, add func(int64)) error {
	file, isFile, err := c.statFile(ctx, source)
	if err != nil {
		return err
	}
	if isFile {
		add(file.size)
		return nil
	}
	from, err := c.source(source)
	if err != nil {
		return err
	}
	return countFiles(from, c.wanted)(ctx, add)
}

// countFiles returns a counter of the wanted files in a folder.
func countFiles(dir folder, wanted func(string, entry) bool) cli.Counter {
	return func(ctx context.Context, add func(int64)) error {
		_, err := splitListError(dir.list(ctx, func(name string, file entry) error {
			if wanted(name, file) {
				add(file.size)
			}
			return nil
		}))
		return err
	}
}

// eachJob calls start for the file that source names or, with --recursive, for each wanted file in that folder.
func (c *copier) eachJob(ctx context.Context, source, targetPath string, start func(job) error) error {
	if c.recursive {
		file, isFile, err := c.statFile(ctx, source)
		switch {
		case err != nil:
			return err
		case !isFile:
			return c.eachInFolder(ctx, source, targetPath, start)
		case c.onlyLinks || !c.wanted(source, file):
			return nil
		}
	}
	from, name, err := c.split(source)
	if err != nil {
		return err
	}
	if name == "" && c.moves {
		return errors.New("it is a folder; move it with --recursive")
	} else if name == "" {
		return errors.New("it is a folder; copy it with --recursive")
	}
	to, newName, err := c.destination(ctx, from, name, targetPath, c.hasSeveralSources)
	if err != nil {
		return err
	}
	j := job{from: from, name: name, to: to, newName: newName, size: transfer.UnknownSize}
	if d, isLocal := from.(localFolder); isLocal {
		info, err := os.Stat(d.path(name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the copy has a better message for a missing file
			return err
		}
		if err == nil && info.Mode().IsRegular() {
			j.size = info.Size()
		}
	}
	return start(j)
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

// eachInFolder calls start for each wanted file in the folder sourcePath.
//
// Unless sourcePath ends with a slash, the folder itself is copied: docs gives TARGET/docs/a.txt, and docs/ gives
// TARGET/a.txt.
func (c *copier) eachInFolder(ctx context.Context, sourcePath, targetPath string, start func(job) error) error {
	source, err := c.source(sourcePath)
	if err != nil {
		return err
	}
	target, err := c.targetFolder(source, targetPath)
	if err != nil {
		return err
	}
	b, remote := source.(bucketFolder)
	isWholeBucket := remote && b.key == ""
	base := path.Base(sourcePath)
	hasNoName := isWholeBucket || base == "." || base == ".."
	if !hasNoName && !strings.HasSuffix(sourcePath, "/") {
		target = target.subfolder(base)
	}
	isCopy := amongCopies(source, target)
	return source.list(ctx, func(name string, e entry) error {
		// A move cannot leave files behind, so it refuses a target in its source instead.
		isLeftOut := isCopy(name) && !c.moves
		if isLeftOut || !c.wanted(name, e) {
			return nil
		}
		j := job{from: source, name: name, to: target, newName: name, size: e.size, isListed: true}
		if c.onlyLinks {
			if isLink, err := isSymlink(j.source()); !isLink {
				return err
			}
		}
		return start(j)
	})
}
