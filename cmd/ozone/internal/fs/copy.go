package fs

import (
	"context"
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// transfer is the common part of -cp and -mv. It calls do with the old and the new name of each key of the sources. The
// last argument is the target, which may be overwritten only with force.
func (f *files) transfer(ctx context.Context, args []string, force bool, do func(from, to client.KeyRef) error) error {
	sources := args[:len(args)-1]
	targetArg := args[len(args)-1]
	return f.eachSource(ctx, sources, func(source file, hasSeveralSources bool) error {
		if source.Key == "" {
			return fmt.Errorf("`%s' is not in a bucket", source.location)
		}
		target, err := f.target(ctx, targetArg, source.base(), hasSeveralSources)
		if err == nil && !force {
			err = f.checkAbsent(ctx, target)
		}
		if err != nil {
			return err
		}

		sameBucket := source.BucketRef() == target.BucketRef()
		targetIsInSource := sameBucket && strings.HasPrefix(target.Key+"/", source.Key+"/")
		if source.folder && targetIsInSource {
			return fmt.Errorf("`%s' is in `%s'", target, source.location)
		}

		sourceKeys, prefix, err := f.keysOf(ctx, source)
		if err != nil {
			return err
		}
		for _, key := range sourceKeys {
			newKey := target.KeyRef()
			if source.folder {
				newKey.Key += "/" + strings.TrimPrefix(key, prefix)
			}
			if err := do(client.KeyRef{BucketRef: source.BucketRef(), Key: key}, newKey); err != nil {
				return err
			}
		}
		return nil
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
