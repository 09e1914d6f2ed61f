// Package storage defines the interface of the store behind the gateway.
package storage

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// Absent reports whether err of GetObject means that the object, the version or the point in time does not exist.
func Absent(err error) bool {
	if errors.Is(err, ozerr.KeyNotFound) || errors.Is(err, ozerr.VersionNotFound) {
		return true
	}
	return errors.Is(err, ozerr.SnapshotNotFound) || errors.Is(err, ozerr.HistoryExpired)
}

// Cluster is the part of the store that concerns its servers.
type Cluster interface {
	ReportProblems(ctx context.Context, source string, found []problems.Found) error
	AnnounceGateway(ctx context.Context, a client.Announcement) (client.KeyTrial, error)
	GatewaysShareRootPassword(ctx context.Context, changed time.Time) (bool, error)
	GatewayWithoutShares(ctx context.Context) (string, error)
	NeedsEncryptionKey(ctx context.Context, of client.DataKey) (bool, error)
	RewrapStep(ctx context.Context, from client.RewrapPosition, rewrap client.Rewrapper) client.RewrapProgress
	ListNodes(ctx context.Context) ([]client.NodeInfo, error)
	Roles(ctx context.Context) (client.Roles, error)
	Status(ctx context.Context) (client.ClusterStatus, error)
	UsableSpace(ctx context.Context, b client.Bucket) (free, whenEmpty uint64, err error)
	ChangeDisks(ctx context.Context, add, remove string, force bool) error
}

// The interfaces below are parts of *client.Client. All methods are safe for concurrent use and
// return ozerr errors. ctx carries the caller and the request id (client.WithCaller,
// rpc.WithRequestID).

// Buckets creates, finds and deletes buckets.
type Buckets interface {
	CreateBucket(ctx context.Context, o client.CreateBucketOptions) (client.Bucket, error)
	DeleteBucket(ctx context.Context, ref client.BucketRef, expectedOwner string) error
	GetBucket(ctx context.Context, ref client.BucketRef, expectedOwner string) (client.Bucket, error)
	StatBucket(ctx context.Context, ref client.BucketRef, expectedOwner string) (client.Bucket, error)
	SetBucket(ctx context.Context, ref client.BucketRef, change client.BucketChange,
		expectedOwner string) (client.Bucket, error)
	// ListenEvents waits briefly for events; after is the position that the previous call returned.
	ListenEvents(ctx context.Context, ref client.BucketRef, f client.EventFilter,
		after client.EventPosition) (records [][]byte, next client.EventPosition, err error)
	GetBucketDocument(ctx context.Context, ref client.BucketRef, kind, expectedOwner string) (client.Document, error)
	ListBuckets(ctx context.Context, o client.ListBucketsOptions) (page []client.Bucket, more bool, err error)
	Usage(ctx context.Context, of client.UsageScope) (client.Usage, error)
	SetQuota(ctx context.Context, of client.UsageScope, change client.QuotaChange) (client.Usage, error)
}

// Objects reads and writes whole objects.
type Objects interface {
	// PutObject stores body up to io.EOF. If reading body fails, it stores nothing and returns
	// that error (errors.As finds it).
	PutObject(ctx context.Context, ref client.KeyRef, body io.Reader, o client.PutOptions) (client.Object, error)
	// GetObject returns the metadata of the object. For a delete marker it returns both the
	// marker and ozerr.KeyNotFound.
	GetObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error)
	// StatObject is GetObject for the current version, without parts and bytes.
	StatObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error)
	// Load returns the state of the queues in which transfers wait.
	Load() client.Load
	// ReadObject reads n bytes from offset off of exactly this version.
	ReadObject(ctx context.Context, o client.Object, off, n int64) client.Reader
	ListObjects(ctx context.Context, ref client.BucketRef, o client.ListOptions) (client.Listing, error)
	DeleteObjects(ctx context.Context, ref client.BucketRef, keys []client.DeleteKey,
		expectedOwner string) ([]client.DeleteResult, error)
	CopyObject(ctx context.Context, src, dst client.KeyRef, o client.CopyOptions) (client.Object, error)
	RenameObject(ctx context.Context, ref client.KeyRef, to string, o client.RenameOptions) error
	ListVersions(ctx context.Context, ref client.BucketRef, o client.VersionListOptions) (client.VersionListing, error)
	SetObjectTags(ctx context.Context, ref client.KeyRef, tags map[string]string,
		expectedOwner string) (client.Object, error)
	SetObjectACL(ctx context.Context, ref client.KeyRef, acl client.ACL, expectedOwner string) (client.Object, error)
	SetObjectLock(ctx context.Context, ref client.KeyRef, change client.LockChange,
		expectedOwner string) (client.Object, error)
}

// Uploads manages multipart uploads.
type Uploads interface {
	CreateUpload(ctx context.Context, ref client.KeyRef, o client.UploadOptions) (client.Upload, error)
	PutPart(ctx context.Context, ref client.UploadRef, number int, body io.Reader,
		o client.PutOptions) (client.Part, error)
	SharePart(ctx context.Context, ref client.UploadRef, from *client.Object, offset int64,
		part client.Part) (client.Part, error)
	CompleteUpload(ctx context.Context, ref client.UploadRef, parts []client.Part,
		o client.CompleteOptions) (client.Object, error)
	AbortUpload(ctx context.Context, ref client.UploadRef) error
	GetUpload(ctx context.Context, ref client.UploadRef) (client.Upload, error)
	GetPart(ctx context.Context, ref client.UploadRef, number int) (client.Object, error)
	ListParts(ctx context.Context, ref client.UploadRef, after, limit int) (client.PartListing, error)
	ListUploads(ctx context.Context, ref client.BucketRef, o client.UploadListOptions) (client.UploadListing, error)
}

// History works with the past of buckets.
type History interface {
	PlanUndo(ctx context.Context, ref client.BucketRef, o client.UndoOptions) (client.UndoPlan, error)
	Restore(ctx context.Context, ref client.BucketRef, steps []client.UndoStep,
		expectedOwner string) (client.Restored, error)
	ChangedSettings(ctx context.Context, ref client.BucketRef, o client.UndoOptions) ([]string, error)
	ListChangeSets(ctx context.Context, ref client.BucketRef, o client.UndoOptions) ([]client.ChangeSet, error)
	ForkBucket(ctx context.Context, source client.BucketRef, o client.ForkOptions) (client.Bucket, error)
	ListDeletedBuckets(ctx context.Context, ref client.BucketRef, owner string) ([]client.Bucket, error)
	UndeleteBucket(ctx context.Context, id uint64, name string) (client.Bucket, error)
	CreateSnapshot(ctx context.Context, ref client.BucketRef, name string,
		at client.PointInTime) (client.Snapshot, error)
	DeleteSnapshot(ctx context.Context, ref client.BucketRef, name string) error
	ExpireSnapshot(ctx context.Context, ref client.BucketRef, name string) (client.Snapshot, error)
	MeasureSnapshots(ctx context.Context, ref client.BucketRef) ([]client.Snapshot, error)
	ListSnapshots(ctx context.Context, ref client.BucketRef) ([]client.Snapshot, error)
}

// Targets manages the replication of buckets to other stores.
type Targets interface {
	SetTarget(ctx context.Context, ref client.BucketRef, id uint64, a client.TargetAddress) (client.Target, error)
	RelayTargetTest(ctx context.Context, t client.TargetTest) (client.TargetTest, error)
	AwaitTargetNews(ctx context.Context, seen uint64, longest time.Duration) (client.TargetNews, error)
	RemoveTarget(ctx context.Context, ref client.BucketRef, id uint64) error
	ResyncTarget(ctx context.Context, ref client.BucketRef, id uint64) error
	ListTargets(ctx context.Context, ref client.BucketRef) ([]client.Target, error)
	SetReplicationRules(ctx context.Context, ref client.BucketRef, document []byte, rules []client.ReplicationRule,
		expectedOwner string) error
	ListUnsent(ctx context.Context, t *client.Target, failed bool, after []byte) (client.Target, []client.Unsent, error)
	FinishUnsent(ctx context.Context, t *client.Target, done []client.Unsent) error
	RunWithLease(ctx context.Context, job string, report func() client.JobReport,
		work func(context.Context) error) error
}

// Store is the store behind the gateway; *client.Client implements it.
type Store interface {
	Buckets
	Objects
	Uploads
	History
	Targets
	Cluster
	iam.Store
	SeenIAMVersion() uint64
	ListSeeded(ctx context.Context, found func(digest string)) error
	// Credential returns ozerr.UserNotFound if there is no active access key with that id.
	Credential(ctx context.Context, accessKey string) (client.Credential, error)
}
