package mc

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
)

func (s *session) newDiffCommand() *cobra.Command {
	return command("diff FIRST SECOND", "List files that are only in one of two folders (< or >) or differ in size (!)",
		func(ctx context.Context, args []string) error {
			first, err := s.source(args[0])
			if err != nil {
				return err
			}
			second, err := s.source(args[1])
			if err != nil {
				return err
			}
			return s.diff(ctx, first, second)
		})
}

// diff prints the files that only the first folder has (<), that only the second has (>), or that differ in size (!).
// Entries that cannot be compared, such as dangling links, are reported in the error at the end.
func (s *session) diff(ctx context.Context, first, second folder) error {
	show := func(mark string, dir folder, name string) error {
		path := pathIn(dir, name)
		return s.print(document{"diff": mark, "path": path}, "%s %s\n", mark, path)
	}
	inSecond, err := takeInventory(ctx, second)
	if err != nil {
		return err
	}

	err = first.list(ctx, func(name string, file entry) error {
		counterpart, exists := inSecond.match(name)
		switch {
		case !exists:
			return show("<", first, name)
		case counterpart.size != file.size:
			return show("!", second, name)
		}
		return nil
	})
	onlySkippedFiles := errors.As(err, new(skippedFiles))
	if err != nil && !onlySkippedFiles {
		return err // the first folder may have files that the listing has not reached
	}

	onlyInSecond := func(name string) error { return show(">", second, name) }
	return errors.Join(err, inSecond.eachUnmatched(ctx, onlyInSecond), inSecond.unusable.asError())
}
