package state

import (
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// changes maps each logged request to its handler.
var changes = newHandlers(
	// Volumes and buckets
	handle((*call).createVolume),
	handle((*call).deleteVolume),
	handle((*call).createBucket),
	inBucket((*call).deleteBucket),
	inBucket((*call).setBucket),
	handle((*call).setQuota),

	// Keys
	inSharedBucket((*call).commitKey),
	inBucket((*call).deleteKeys),
	handle((*call).copyKey),
	inBucket((*call).renameKey),
	inBucket((*call).setKeyTags),
	inBucket((*call).setKeyACL),
	inBucket((*call).setKeyLock),
	handle((*call).replaceLocks),
	handle((*call).handOverObjects),
	handle((*call).forgetEvents),

	// Replication to other stores
	inBucket((*call).changeTargets),
	handle((*call).finishUnsent),

	// Uploads
	inBucket((*call).createUpload),
	inUpload((*call).commitPart),
	inBucket((*call).completeUpload),
	inUpload((*call).abortUpload),

	// Undo, snapshots and forks
	handle((*call).configureHistory),
	handle((*call).noteRoutine),
	handle((*call).expireHistory),
	handle((*call).expirePointsInTime),
	handle((*call).purgeHistory),
	inBucket((*call).restoreKeys),
	handle((*call).undeleteBucket),
	inBucket((*call).createSnapshot),
	inBucket((*call).deleteSnapshot),
	inBucket((*call).renameSnapshot),
	inBucket((*call).lockSnapshot),
	handle((*call).forkBucket),
	handle((*call).copyFork),

	// Users
	handle((*call).setUser),
	handle((*call).deleteUser),
	handle((*call).changeIAM),

	// Changes of encryption keys and of the secret key
	handle((*call).replaceDataKeys),
	handle((*call).recordKeyUses),
	handle((*call).replaceSecrets),

	// Blocks, containers and datanodes
	handle((*call).releaseBlocks),
	handle((*call).forgetDeletedBlocks),
	handle((*call).forgetLayouts),
	handle((*call).createContainer),
	inContainer((*call).setContainerState),
	inContainer((*call).setContainerReplicas),
	inContainer((*call).setContainerShards),
	handle((*call).fenceContainers),
	handle((*call).forgetContainers),
	handle((*call).setMissingBlocks),
	handle((*call).setBadBlocks),
	handle((*call).registerNode),
	handle((*call).setNodeState),
	handle((*call).forgetNode),

	// The cluster
	handle((*call).initCluster),
	handle((*call).setFeatureLevel),
	handle((*call).reserveIDs),
	handle((*call).skipIDs),
	handle((*call).setTokenKeys),
	handle((*call).pruneResults),
	handle((*call).resumeFromCopy),
	handle((*call).resumeAfterRestore),
	handle((*call).expectBackup),
	handle((*call).recordCheck),
	handle((*call).mend),
)

// reads maps each request of kind READ to its handler.
var reads = newHandlers(
	// Volumes and buckets
	handle((*call).getVolume),
	handle((*call).listVolumes),
	inSharedBucket((*call).getBucket),
	handle((*call).listBuckets),
	handle((*call).getBucketDocument),
	handle((*call).getUsage),

	// Keys and uploads
	inSharedBucket((*call).getKey),
	handle((*call).getLayoutBlocks),
	handle((*call).getLayoutParts),
	inBucket((*call).listKeys),
	inBucket((*call).listVersions),
	inUpload((*call).getUpload),
	inUpload((*call).listParts),
	inBucket((*call).getUploadPart),
	inBucket((*call).listUploads),
	handle((*call).listSeeded),

	// Replication to other stores
	handle((*call).listTargets),
	handle((*call).listUnsent),

	// Undo and snapshots
	handle((*call).listChangeSets),
	handle((*call).findUndoScope),
	inBucket((*call).planUndo),
	inBucket((*call).diffKeys),
	inBucket((*call).listSnapshots),
	handle((*call).listDeletedBuckets),
	handle((*call).listOpenings),

	// Users
	handle((*call).findUser),
	handle((*call).listUsers),
	handle((*call).getIAM),
	handle((*call).listIAMChanges),

	// Containers and datanodes
	inContainer((*call).getContainer),
	handle((*call).listContainers),
	inContainer((*call).listContainerBlocks),
	handle((*call).listNodes),
)

// handler executes the requests whose operation is a message of one type, such as *ompb.CommitKey.
type handler struct {
	of  reflect.Type
	run func(c *call, op any) (*ompb.Response, error)
}

type handlers map[reflect.Type]handler

func newHandlers(list ...handler) handlers {
	all := handlers{}
	for _, h := range list {
		all[h.of] = h
	}
	return all
}

// find returns the handler of a request and its argument. ok is false if there is none.
func (all handlers) find(req *ompb.Request) (h handler, op any, ok bool) {
	if req.Op != nil {
		op = reflect.ValueOf(req.Op).Elem().Field(0).Interface() // the only field of a case of the oneof
	}
	h, ok = all[reflect.TypeOf(op)]
	return h, op, ok
}

// handle returns the handler that calls f.
func handle[R any](f func(*call, R) (*ompb.Response, error)) handler {
	return handler{reflect.TypeFor[R](), func(c *call, op any) (*ompb.Response, error) { return f(c, op.(R)) }}
}

// bucketRequest is a request that names a bucket.
type bucketRequest interface {
	GetRef() *ompb.BucketRef
	GetExpectedOwner() string
}

// inBucket returns the handler that calls f with the bucket that the request names.
func inBucket[R bucketRequest](f func(*call, *ompb.BucketInfo, R) (*ompb.Response, error)) handler {
	return inSharedBucket(func(c *call, b *ompb.BucketInfo, r R) (*ompb.Response, error) {
		return f(c, proto.CloneOf(b), r)
	})
}

// inSharedBucket is like inBucket, but does not copy the bucket. It is for frequent requests that do not modify it.
func inSharedBucket[R bucketRequest](f func(*call, *ompb.BucketInfo, R) (*ompb.Response, error)) handler {
	return handle(func(c *call, r R) (*ompb.Response, error) {
		b, err := c.sharedBucket(r.GetRef(), r.GetExpectedOwner())
		if err != nil {
			return nil, err
		}
		return f(c, b, r)
	})
}

// uploadRequest is a request that names an upload.
type uploadRequest interface {
	bucketRequest
	GetKey() string
	GetUploadId() string
}

// inUpload returns the handler that calls f with the upload that the request names, if it is neither completed
// nor aborted.
func inUpload[R uploadRequest](f func(*call, *upload, R) (*ompb.Response, error)) handler {
	return inBucket(func(c *call, b *ompb.BucketInfo, r R) (*ompb.Response, error) {
		u, err := c.findUpload(b, r.GetKey(), r.GetUploadId())
		if err != nil {
			return nil, err
		}
		if u.info == nil {
			return nil, noUpload(r.GetUploadId())
		}
		return f(c, u, r)
	})
}

// inContainer returns the handler that calls f with the container that the request names.
func inContainer[R interface{ GetContainer() uint64 }](
	f func(*call, *ompb.ContainerInfo, R) (*ompb.Response, error)) handler {
	return handle(func(c *call, r R) (*ompb.Response, error) {
		if m := Container(c.tx, r.GetContainer()); m != nil {
			return f(c, m, r)
		}
		err := noContainer(r.GetContainer())
		if IsRetired(c.tx, r.GetContainer()) {
			// Let datanodes tell a container whose last block was deleted from one that om has no record of.
			err.Detail = ozerr.Retired
		}
		return nil, err
	})
}
