package api

// Headers with which MinIO's replication copies a version to another store, which then keeps its date and its ETag.
// The id of the version is in the query.
const (
	ReplicationHeader  = "X-Minio-Source-Replication-Request"
	SourceDateHeader   = "X-Minio-Source-Mtime"
	SourceETagHeader   = "X-Minio-Source-Etag"
	SourceMarkerHeader = "X-Minio-Source-Deletemarker"
)

// ReplicaHeader is ours. It replaces "X-Amz-Replication-Status: REPLICA" towards stores that may refuse that.
// minio-go passes a header with this prefix on.
const ReplicaHeader = "X-Minio-Ozone-Replica"

// KeepNullHeader is ours too. With the value "true", an upload fails with 412 instead of replacing the version "null".
// If-None-Match does not cover that version while a delete marker hides it.
const KeepNullHeader = "X-Minio-Ozone-Keep-Null-Version"
