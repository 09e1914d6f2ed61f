package ozerr

// Metadata.
const (
	VolumeNotFound      Code = "VOLUME_NOT_FOUND"
	VolumeAlreadyExists Code = "VOLUME_ALREADY_EXISTS"
	VolumeNotEmpty      Code = "VOLUME_NOT_EMPTY"
	InvalidVolumeName   Code = "INVALID_VOLUME_NAME"

	BucketNotFound      Code = "BUCKET_NOT_FOUND"
	BucketAlreadyExists Code = "BUCKET_ALREADY_EXISTS" // another user owns it
	BucketAlreadyOwned  Code = "BUCKET_ALREADY_OWNED"  // the caller's own (ours; Ozone has one code)
	QuotaExceeded       Code = "QUOTA_EXCEEDED"
	BucketNotEmpty      Code = "BUCKET_NOT_EMPTY" // keys or open uploads
	InvalidBucketName   Code = "INVALID_BUCKET_NAME"
	WrongBucketOwner    Code = "WRONG_BUCKET_OWNER"  // expected-bucket-owner differs
	EncryptionRequired  Code = "ENCRYPTION_REQUIRED" // the bucket encrypts by default, and these bytes are plain (ours)
	// versioning can't be suspended under object lock, and the like (ours)
	InvalidBucketState Code = "INVALID_BUCKET_STATE"
	NoObjectLock       Code = "NO_OBJECT_LOCK"     // the bucket has no object lock (ours)
	DocumentNotFound   Code = "DOCUMENT_NOT_FOUND" // the bucket has no policy, no CORS rules, … (ours)

	KeyNotFound        Code = "KEY_NOT_FOUND"
	VersionNotFound    Code = "VERSION_NOT_FOUND"  // ours: the key may exist, that version of it does not
	KeyAlreadyExists   Code = "KEY_ALREADY_EXISTS" // rename onto an existing key
	KeyLocked          Code = "KEY_LOCKED"         // retention or a legal hold forbids it (ours)
	InvalidKeyName     Code = "INVALID_KEY_NAME"
	PreconditionFailed Code = "PRECONDITION_FAILED"
	PremiseFailed      Code = "PREMISE_FAILED"       // what the sender has read has changed: decide again (ours)
	InvalidWriteOffset Code = "INVALID_WRITE_OFFSET" // an append that does not begin at the end of the key (ours)
	TooManyParts       Code = "TOO_MANY_PARTS"       // no more bytes can be appended (ours)

	TokenReused Code = "TOKEN_REUSED" // with other parameters (ours)

	HistoryExpired        Code = "HISTORY_EXPIRED" // the time is before the undo window (ours)
	SnapshotNotFound      Code = "SNAPSHOT_NOT_FOUND"
	SnapshotAlreadyExists Code = "SNAPSHOT_ALREADY_EXISTS"

	NoSuchUpload     Code = "NO_SUCH_MULTIPART_UPLOAD_ERROR"
	InvalidPart      Code = "INVALID_PART"
	InvalidPartOrder Code = "INVALID_PART_ORDER"
	EntityTooSmall   Code = "ENTITY_TOO_SMALL"
	BadDigest        Code = "BAD_DIGEST" // a checksum given at Complete differs
)

// Everything else.
const (
	InvalidArgument  Code = "INVALID_ARGUMENT" // a value out of range
	InvalidRequest   Code = "INVALID_REQUEST"  // the request is invalid as a whole
	NotSupported     Code = "NOT_SUPPORTED_OPERATION"
	PermissionDenied Code = "PERMISSION_DENIED"

	AdminKeyRefused Code = "ADMIN_KEY_REFUSED" // the caller or the server does not have the admin key (ours)

	// A request to a datanode has no block token, or one that does not permit it (a code of Ozone).
	BlockTokenRefused Code = "BLOCK_TOKEN_VERIFICATION_FAILED"

	UserNotFound       Code = "USER_NOT_FOUND"
	UserAlreadyExists  Code = "USER_ALREADY_EXISTS" // or its e-mail address
	SecretAlreadyShown Code = "S3_SECRET_ALREADY_EXISTS"

	NotLeader   Code = "NOT_LEADER"  // Detail: the leader's rpc address, if known
	Unavailable Code = "UNAVAILABLE" // try again later: no quorum, no datanodes, node down, overload
	// The cluster does not have as many datanodes as the replication needs, so a retry does not help (SCM's code).
	TooFewDatanodes Code = "FAILED_TO_FIND_SUITABLE_NODE"

	Timeout  Code = "TIMEOUT" // the deadline passed; the outcome may be unknown
	Canceled Code = "CANCELED"
	Internal Code = "INTERNAL_ERROR"

	ContainerNotFound Code = "CONTAINER_NOT_FOUND"
	ContainerClosed   Code = "CLOSED_CONTAINER_IO" // takes no more writes
	BlockNotFound     Code = "NO_SUCH_BLOCK"
	BlockConflict     Code = "BLOCK_CONFLICT" // the block already has other bytes
	ChecksumMismatch  Code = "CHECKSUM_MISMATCH"
	WrongNode         Code = "WRONG_NODE"         // the address now belongs to another datanode
	DuplicateNode     Code = "DUPLICATE_DATANODE" // another process of the same datanode is running (ours)
	NodeStopping      Code = "DATANODE_STOPPING"  // it only lets unfinished blocks end (ours)
	DiskFull          Code = "DISK_OUT_OF_SPACE"
	DiskFailed        Code = "IO_EXCEPTION"
	InProgress        Code = "IN_PROGRESS" // the disk is still working on the request: repeat the call (ours)
)

// Busy is the Detail of an Unavailable that means overload. The request has certainly not been
// started, and callers should slow down.
const Busy = "busy"

// DatanodesDown is the Reason of an Unavailable if too few datanodes work for a write.
const DatanodesDown Code = "DATANODES_DOWN"

// NoDatanodes is part of the Message of such an error. Gateways of the previous release look for these words.
const NoDatanodes = "found too few datanodes to write to"

// NotFinalized is the Reason of an Unavailable if the cluster's feature level is too low for this release.
const NotFinalized Code = "NOT_FINALIZED"

// Retired is the Detail of om's ContainerNotFound for a container of which om knows that nothing is needed any more.
const Retired = "retired"
