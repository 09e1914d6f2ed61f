package cli

import (
	"context"
	"io"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Keys is the part of *client.Client that works with keys.
type Keys interface {
	PutObject(ctx context.Context, ref client.KeyRef, body io.Reader, o client.PutOptions) (client.Object, error)
	GetObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error)
	ReadObject(ctx context.Context, o client.Object, off, n int64) client.Reader
	VerifyReplicas(ctx context.Context, o client.Object) ([]client.ReplicaCheck, error)
	ListObjects(ctx context.Context, ref client.BucketRef, o client.ListOptions) (client.Listing, error)
	ListVersions(ctx context.Context, ref client.BucketRef, o client.VersionListOptions) (client.VersionListing, error)
	DeleteObjects(ctx context.Context, ref client.BucketRef, keys []client.DeleteKey,
		expectedOwner string) ([]client.DeleteResult, error)
	CopyObject(ctx context.Context, src, dst client.KeyRef, o client.CopyOptions) (client.Object, error)
	RenameObject(ctx context.Context, ref client.KeyRef, to string, o client.RenameOptions) error
}

// Nodes is the part of *client.Client that works with datanodes, containers and oms.
type Nodes interface {
	ListNodes(ctx context.Context) ([]client.NodeInfo, error)
	ListContainers(ctx context.Context, after uint64, limit int) ([]*ompb.ContainerInfo, bool, error)
	GetContainer(ctx context.Context, id uint64) (*ompb.ContainerInfo, error)
	CloseContainer(ctx context.Context, id uint64) error
	SetNodeState(ctx context.Context, node, opState string, until time.Time) error
	ForgetNode(ctx context.Context, node string) error
	Roles(ctx context.Context) (client.Roles, error)
	TransferLeadership(ctx context.Context, id string) error
	RemoveOM(ctx context.Context, id string) error
	FinalizeOMs(ctx context.Context) error
	Status(ctx context.Context) (client.ClusterStatus, error)
	OKToStop(ctx context.Context, names ...string) (client.StopAnswer, error)
	Check(ctx context.Context, o client.CheckOptions) (*ompb.CheckReport, error)
	ChangeDisks(ctx context.Context, add, remove string, force bool) error
}

// Redundancy is the part of *client.Client that controls replication and balancing.
type Redundancy interface {
	Replication(ctx context.Context) (client.ReplicationReport, error)
	Plan(ctx context.Context, a *ompb.Plan) ([]*ompb.PlannedStep, error)
	MissingObjects(ctx context.Context, f func(client.MissingObject) error) error
	MissingPastVersions(ctx context.Context, f func(client.MissingObject) error) error
	RunReplication(ctx context.Context, run bool) error
	StartBalancer(ctx context.Context, threshold float64, maxBytes uint64) error
	StopBalancer(ctx context.Context) error
}

// Users is the part of *client.Client that works with S3 users and their secrets.
type Users interface {
	SetUser(ctx context.Context, u client.UserChange) (client.User, error)
	DeleteUser(ctx context.Context, name string) error
	GetUser(ctx context.Context, q client.UserQuery) (client.User, error)
	ListUsers(ctx context.Context, prefix, after string, limit int) ([]client.User, bool, error)
	NewSecret(ctx context.Context, name string) (string, error)
	SetSecret(ctx context.Context, name, secret string) error
	StoredSecret(ctx context.Context, accessKey string) (string, error)
	ChangeSecret(ctx context.Context, name, secret string) error
	RevokeSecret(ctx context.Context, name string) error
}

// Targets is the part of *client.Client that manages the replication of buckets.
type Targets interface {
	storage.Targets
	GetUpload(ctx context.Context, ref client.UploadRef) (client.Upload, error)
}

// Policies is the part of *client.Client that works with the policies of buckets and of IAM.
type Policies interface {
	GetBucketDocument(ctx context.Context, ref client.BucketRef, kind, expectedOwner string) (client.Document, error)
	IAM(ctx context.Context, after uint64) (client.IAMChanges, error)
	ChangeIAM(ctx context.Context, ifVersion uint64, documents []client.IAMDocument) (uint64, error)
}

// History is the part of *client.Client that works with the past of buckets.
type History interface {
	PlanUndo(ctx context.Context, ref client.BucketRef, o client.UndoOptions) (client.UndoPlan, error)
	Restore(ctx context.Context, ref client.BucketRef, steps []client.UndoStep,
		expectedOwner string) (client.Restored, error)
	UndoSettings(ctx context.Context, ref client.BucketRef, o client.UndoOptions,
		dryRun bool) (*ompb.SettingsUndo, error)
	ReleaseLocks(ctx context.Context, ref client.BucketRef, o client.ReleaseOptions) (*ompb.ReleasedLocks, error)
	PurgeHistory(ctx context.Context, ref client.BucketRef, o client.PurgeOptions) (client.Purged, error)
	ListDeletedBuckets(ctx context.Context, ref client.BucketRef, owner string) ([]client.Bucket, error)
	UndeleteBucket(ctx context.Context, id uint64, name string) (client.Bucket, error)
	ListAccidents(ctx context.Context, ref client.BucketRef, o client.UndoOptions) ([]client.Accident, error)
	ForkBucket(ctx context.Context, source client.BucketRef, o client.ForkOptions) (client.Bucket, error)
	CreateSnapshot(ctx context.Context, ref client.BucketRef, name string, at client.Moment) (client.Snapshot, error)
	DeleteSnapshot(ctx context.Context, ref client.BucketRef, name string) error
	RenameSnapshot(ctx context.Context, ref client.BucketRef, name, to string) error
	LockSnapshot(ctx context.Context, ref client.BucketRef, name string, until time.Time) error
	MeasureSnapshots(ctx context.Context, ref client.BucketRef) ([]client.Snapshot, error)
	ListSnapshots(ctx context.Context, ref client.BucketRef) ([]client.Snapshot, error)
	Diff(ctx context.Context, ref client.BucketRef, from, to client.Moment, prefix string,
		f func(client.Difference) error) error
}

// Cluster lists every method of *client.Client that a command needs.
type Cluster interface {
	CreateVolume(ctx context.Context, name, owner string) error
	DeleteVolume(ctx context.Context, name string) error
	GetVolume(ctx context.Context, name string) (client.Volume, error)
	ListVolumes(ctx context.Context, prefix, after string, limit int) ([]client.Volume, bool, error)
	CreateBucket(ctx context.Context, o client.CreateBucketOptions) (client.Bucket, error)
	DeleteBucket(ctx context.Context, ref client.BucketRef, expectedOwner string) error
	GetBucket(ctx context.Context, ref client.BucketRef, expectedOwner string) (client.Bucket, error)
	ListBuckets(ctx context.Context, o client.ListBucketsOptions) ([]client.Bucket, bool, error)
	SetBucket(ctx context.Context, ref client.BucketRef, change client.BucketChange,
		expectedOwner string) (client.Bucket, error)
	SetQuota(ctx context.Context, of client.UsageScope, change client.QuotaChange) (client.Usage, error)
	ListUploads(ctx context.Context, ref client.BucketRef, o client.UploadListOptions) (client.UploadListing, error)
	AbortUpload(ctx context.Context, ref client.UploadRef) error
	Keys
	History
	Nodes
	Redundancy
	Users
	Policies
	Targets
}

var _ Cluster = (*client.Client)(nil)
