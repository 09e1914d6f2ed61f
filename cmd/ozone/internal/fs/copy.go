package fs

import (
	"context"
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// transfer is the common part of -cp and -mv. It calls do with the old and the new name of each key of the sources. The
// last argument is the target, which may be overwritten only with force.
func (f *files) transfer(ctx context.Context, args []string, force bool, do func(from, to client.KeyRef) error) error {
	sources := args[:len(args)-1]
	targetArg := args[len(args)-1]
	destination := f.destination(ctx, targetArg)
	return f.sideBySide(ctx, f.countFiles(sources), func(g *transfer.Group) error {
		return f.eachSource(ctx, sources, func(source file, hasSeveralSources bool) error {
			if source.Key == "" {
				return fmt.Errorf("`%s' is not in a bucket", source.location)
			}
			target, err := destination(source.base(), hasSeveralSources)
			if err == nil && !force {
				err = f.checkFree(ctx, target)
			}
			if err != nil {
				return err
			}

			mayNest := source.folder && source.BucketRef() == target.BucketRef()
			isInSource := func(key string) bool { return mayNest && strings.HasPrefix(key, source.Key+"/") }
			if isInSource(target.Key + "/") {
				return fmt.Errorf("`%s' is in `%s'", target, source.location)
			}
			jobs := &sourceJobs{files: f, group: g}
			return f.eachKey(ctx, source, func(key string, size int64) error {
				from := source.location
				from.Key = key
				to := target
				to.Key += strings.TrimPrefix(key, source.Key)
				if isInSource(to.Key) { // in "-cp -f a/a .", a/a/a/x would replace a/a/x, perhaps before its turn
					return fmt.Errorf("`%s' is in `%s'", to, source.location)
				}
				if hasSeveralSources && force { // without force, checkFree has kept the sources apart
					isMarker := strings.HasSuffix(key, "/") && size == 0
					if isNew, err := f.claim(to, from.String()); !isNew && !isMarker {
						return err
					}
				}
				return jobs.startWithoutBytes(size, func() error { return do(from.KeyRef(), to.KeyRef()) })
			})
		})
	})
}

func copyFiles(ctx context.Context, f *files, given flags, args []string) error {
	return f.transfer(ctx, args, given.has("f"), func(from, to client.KeyRef) error {
		if err := f.checkRedundancy(ctx, from, to.BucketRef); err != nil {
			return err
		}
		_, err := f.store.CopyObject(ctx, from, to, client.CopyOptions{})
		return err
	})
}

// checkRedundancy refuses a copy that would be less safe than the other files of its new bucket. A copy shares
// the blocks of its source, and so keeps their redundancy.
func (f *files) checkRedundancy(ctx context.Context, from client.KeyRef, to client.BucketRef) error {
	if from.BucketRef == to {
		return nil
	}
	o, err := f.store.GetObject(ctx, from, "")
	if err != nil {
		return err
	}
	b, err := f.store.GetBucket(ctx, to, "")
	if err != nil {
		return err
	}
	if o.WeakerThan(&b) {
		return fmt.Errorf("a copy of `%s' would not get the redundancy of its new bucket: use -get and -put", from.Key)
	}
	return nil
}

// move implements -mv within a bucket. Moving a folder is not atomic, because its keys are renamed one by one.
func move(ctx context.Context, f *files, _ flags, args []string) error {
	const overwrite = false
	return f.transfer(ctx, args, overwrite, func(from, to client.KeyRef) error {
		if from.BucketRef != to.BucketRef {
			return errOtherBucket
		}
		return f.store.RenameObject(ctx, from, to.Key, client.RenameOptions{})
	})
}
