package mc

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// copier copies or moves the files of one command: cp, mv, or a pass of mirror.
type copier struct {
	*session
	options                             minio.PutObjectOptions // replace what a copy would inherit
	wanted                              func(name string, e entry) bool
	recursive, moves, hasSeveralSources bool
	onlyClaims, onlyLinks               bool // see moveAll

	targets     transfer.Targets // only the goroutine that starts the jobs uses them
	synced      syncedFolders
	originals   originals
	copiedLinks sync.Map // the paths of those that onlyLinks has copied
}

// job is the copy of from/name to to/newName.
type job struct {
	from, to      folder
	name, newName string
	size          int64 // may be transfer.UnknownSize
	isListed      bool  // all of from is being copied
}

func (j job) source() string { return pathIn(j.from, j.name) }
func (j job) target() string { return pathIn(j.to, j.newName) }

// pathIn returns the path of a file, as the user would write it.
func pathIn(dir folder, name string) string { return strings.TrimRight(dir.String(), "/") + "/" + name }

// buffer returns how many bytes the job holds in memory. An upload buffers whatever it cannot read a second time.
func (j job) buffer() int64 {
	from, fromBucket := j.from.(bucketFolder)
	to, toBucket := j.to.(bucketFolder)
	switch {
	case !toBucket || (fromBucket && from.sharesStoreWith(to)):
		return 0
	case fromBucket:
		if parts, partSize, _, _ := minio.OptimalPartInfo(max(j.size, 0), 0); parts > 1 {
			return partSize
		} else if j.size == transfer.UnknownSize {
			return smallestPart
		}
	case j.size == transfer.UnknownSize:
		return streamStages()[0].memory()
	}
	return 0
}

// smallestPart is the size of minio-go's parts for objects up to 156 GiB.
const smallestPart = 16 << 20

// claim reserves the target of a job. It fails if the command copies another source there, as "cp a/notes b/notes dir"
// would, or the keys a/b and a//b on a disk. isNew is false if the command line names the same file twice.
func (c *copier) claim(j job) (isNew bool, _ error) {
	d, toLocal := j.to.(localFolder)
	if !toLocal {
		if !c.hasSeveralSources {
			return true, nil
		}
		claim := c.targets.Claim(j.target(), j.source())
		if claim == transfer.Taken {
			return false, fmt.Errorf("%s and another source would both be copied to %s", j.source(), j.target())
		}
		return claim == transfer.Granted, nil
	}

	if !filepath.IsLocal(filepath.FromSlash(j.newName)) {
		return false, fmt.Errorf("the key %q would be a file outside the folder", j.newName)
	}
	file := d.path(j.newName)
	claim := c.targets.ClaimFile(file, j.source())
	switch claim {
	case transfer.Taken:
		return false, fmt.Errorf("%q and another source would both be the file %s; rename one of them", j.name, file)
	case transfer.BelowFile:
		return false, fmt.Errorf("a folder of %s would be a file too; rename one of them", file)
	}
	return claim == transfer.Granted, nil
}

// run does a job whose target has been claimed.
func (c *copier) run(ctx context.Context, j job, meter *transfer.Meter) (err error) {
	if err := c.checkOverlap(ctx, j); err != nil {
		return err
	}
	if c.moves {
		err = c.move(ctx, j, meter)
	} else {
		_, err = c.copy(ctx, j, meter)
	}
	if _, fromLocal := j.from.(localFolder); fromLocal && j.size == transfer.UnknownSize {
		return err // a pipe cannot be read again
	}
	return markOverload(err)
}

// copy copies one file, and prints both paths. The copy inherits the metadata, tags and encryption of the source,
// except for those that the flags set. If the source is an object, it returns the version that it has copied.
func (c *copier) copy(ctx context.Context, j job, meter *transfer.Meter) (copied minio.ObjectInfo, err error) {
	from, fromBucket := j.from.(bucketFolder)
	to, toBucket := j.to.(bucketFolder)
	needsDownload := true
	if fromBucket && toBucket && from.sharesStoreWith(to) {
		copied, err = to.copyInStore(ctx, from, j.name, j.newName, c.options, meter)
		needsDownload = refusesToCopy(err)
	}
	if needsDownload {
		copied, err = c.copyBytes(ctx, j, meter)
	}
	return copied, c.printIfOK(err, "`%s` -> `%s`\n", j.source(), j.target())
}

// copyBytes reads the source of a job, and writes it to the target.
func (c *copier) copyBytes(ctx context.Context, j job, meter *transfer.Meter) (copied minio.ObjectInfo, _ error) {
	content, inherited, size, err := j.from.get(ctx, j.name)
	if err != nil {
		return copied, err
	}
	defer func() { _ = content.Close() }()

	options := withMetadataOf(inherited, c.options)
	if bucket, isRemote := j.to.(bucketFolder); isRemote && inherited.ServerSideEncryption != nil {
		options.ServerSideEncryption = bucket.encryptionOfCopy(ctx, j.from, j.name, inherited.ServerSideEncryption)
	}
	if err := j.to.put(ctx, j.newName, content, size, options, meter); err != nil {
		return copied, fmt.Errorf("%s: %w", j.newName, err)
	}
	if object, ok := content.(*download); ok {
		copied = object.info
	}
	return copied, nil
}
