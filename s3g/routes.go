package s3g

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/s3g/buckets"
	"github.com/mini-ozone/mini-ozone/s3g/buckets/cors"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/imported"
	"github.com/mini-ozone/mini-ozone/s3g/objects"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
	"github.com/mini-ozone/mini-ozone/s3g/website"
)

// row is one line of the route table: an S3 operation, how requests for it are recognised, and
// its handler.
type row struct {
	level  request.Level
	method string // or several, such as "GET HEAD"
	// sub is the query parameter that selects the operation, "" for none. A request with any
	// parameter that is a sub in this table only matches rows with that sub. Therefore an
	// operation that is not implemented is never taken for another one.
	sub string
	// with is a second query parameter that selects the operation, if another row has the same sub and method.
	with string
	// copy reports whether the row is for requests with the header x-amz-copy-source, or for those
	// without. It is false for all methods other than PUT.
	copy   bool
	op     string   // AWS's name of the operation, for metrics, logs and errors
	params []string // query parameters that the operation accepts besides sub and the common ones
	// action is the permission that the operation needs; "": the action in the table of bucket settings, or else s3:
	// and the name of the operation. With a version id, "s3:GetObject" and similar names mean
	// "s3:GetObjectVersion" and so on.
	action string
	// gives reads what the document gives an object, because policies can have conditions on that. Only
	// authorized callers get its error.
	gives  func(r *request.Request) (*request.Gives, error)
	handle request.Handler // nil: 501 NotImplemented
	// public operations are for everyone: their requests are neither authenticated nor authorized.
	public bool
	// decides is the reason why the handler decides about permissions, and authorize does nothing.
	decides string
	// identify finds out who sends the request; nil: authenticate does, by the signature.
	identify func(r *request.Request) error
	// routine reports whether a request only reads, or only works with objects. All other requests are administrative,
	// and the audit log records them at every log level. nil: every request is administrative.
	routine func(*request.Request, *request.Verdict) bool
}

// always is for operations that are never administrative.
func always(*request.Request, *request.Verdict) bool { return true }

// skipIdentify is for public operations, and for those whose handler identifies the caller.
func skipIdentify(*request.Request) error { return nil }

// Query parameters of operations that have many of them, or that several operations share.
var (
	// Both versions of ListObjects ignore the parameters of the other one, as on AWS. minio-go
	// adds metadata for MinIO.
	listParams = []string{"prefix", "delimiter", "marker", "max-keys", "encoding-type", "start-after",
		"continuation-token", "fetch-owner", "allow-unordered", "metadata"}
	uploadParams = []string{"prefix", "delimiter", "key-marker", "upload-id-marker", "max-uploads", "encoding-type"}
	getParams    = []string{"versionId", "partNumber", "response-content-type", "response-content-language",
		"response-expires", "response-cache-control", "response-content-disposition", "response-content-encoding"}
	versionsParams = []string{"prefix", "delimiter", "key-marker", "version-id-marker", "max-keys", "encoding-type",
		"metadata"}
	versionParam = []string{"versionId"}
)

// at sets the level of the rows, and returns them. A row without an action gets that of its bucket setting, or else
// the one named after its operation.
func at(l request.Level, rows []row) []row {
	for i := range rows {
		if l == request.Bucket && rows[i].action == "" {
			rows[i].action = bucketsetting.OfQuery(rows[i].sub).Action(rows[i].method)
		}
		rows[i].level = l
		rows[i].action = cmp.Or(rows[i].action, "s3:"+rows[i].op)
	}
	return rows
}

// routes returns the route table: every operation of AWS S3.
func (g *gateway) routes() []row {
	return slices.Concat(
		g.objectRows(), g.objectPropertyRows(),
		g.bucketRows(), g.bucketAccessRows(), g.bucketSettingRows(), g.bucketExtensionRows(), g.absentSettingRows(),
		g.replicationRows(), g.serviceRows(), g.endpointRows(),
	)
}

// objectRows read and write objects, also in parts.
func (g *gateway) objectRows() []row {
	o := g.objects
	// These wrappers let replication and imports keep the date and the id that a version has in another store.
	im := imported.Handlers{Service: g.objects}
	return at(request.Object, []row{
		{method: "GET", op: "GetObject", params: getParams, routine: always, handle: o.GetObject},
		{method: "HEAD", op: "HeadObject", params: getParams, action: "s3:GetObject",
			routine: always, handle: o.GetObject},
		{method: "PUT", op: "PutObject", routine: always, handle: im.KeepsOriginal("s3:ReplicateObject", o.PutObject)},
		{method: "DELETE", op: "DeleteObject", params: versionParam, routine: always,
			handle: im.KeepsOriginal("s3:ReplicateDelete", o.DeleteObject)},
		{method: "PUT", sub: "uploadId", op: "UploadPart", params: []string{"partNumber"}, routine: always,
			action: "s3:PutObject", handle: o.UploadPart},
		{method: "PUT", sub: "uploadId", copy: true, op: "UploadPartCopy", params: []string{"partNumber"},
			action: "s3:PutObject", routine: always, handle: o.UploadPartCopy},
		{method: "PUT", copy: true, op: "CopyObject", routine: always,
			action: "s3:PutObject", handle: im.ChangesInPlace(o.CopyObject)},
		{method: "PUT", sub: "renameObject", op: "RenameObject", action: "s3:PutObject",
			routine: always, handle: o.RenameObject},
		{method: "POST", sub: "uploads", op: "CreateMultipartUpload", routine: always,
			action: "s3:PutObject", handle: im.KeepsOriginal("s3:ReplicateObject", o.CreateMultipartUpload)},
		{method: "POST", sub: "uploadId", op: "CompleteMultipartUpload", routine: always,
			action: "s3:PutObject", handle: im.KeepsOriginal("s3:ReplicateObject", o.CompleteMultipartUpload)},
		{method: "DELETE", sub: "uploadId", op: "AbortMultipartUpload",
			routine: always, handle: o.AbortMultipartUpload},
		{method: "GET", sub: "uploadId", op: "ListParts", routine: always,
			params: []string{"max-parts", "part-number-marker", "encoding-type"},
			action: "s3:ListMultipartUploadParts", handle: o.ListParts},
	})
}

// objectPropertyRows are about the tags, ACLs and locks of objects.
func (g *gateway) objectPropertyRows() []row {
	a := g.access
	o := g.objects
	b := g.buckets
	// These wrappers handle changes that replication copies from another store.
	im := imported.Handlers{Service: g.objects}
	return at(request.Object, []row{
		{method: "GET", sub: "tagging", op: "GetObjectTagging", params: versionParam, routine: always,
			handle: a.OfObject(o.GetObjectTagging)},
		{method: "PUT", sub: "tagging", op: "PutObjectTagging", params: versionParam, routine: always,
			gives: objects.ReadObjectTags, handle: im.KeepsOriginal("s3:ReplicateTags", o.PutObjectTagging)},
		{method: "DELETE", sub: "tagging", op: "DeleteObjectTagging", params: versionParam, routine: always,
			handle: o.DeleteObjectTagging},
		{method: "GET", sub: "acl", op: "GetObjectAcl", params: versionParam,
			routine: always, handle: a.OfObject(o.GetObjectACL)},
		{method: "PUT", sub: "acl", op: "PutObjectAcl", params: versionParam, routine: always, handle: o.PutObjectACL},
		{method: "GET", sub: "attributes", op: "GetObjectAttributes", params: versionParam, routine: always,
			handle: o.GetObjectAttributes},
		{method: "GET", sub: "annotation", op: "ListObjectAnnotations", routine: always,
			params: []string{"versionId", "annotation-prefix", "max-annotation-results", "continuation-token"},
			handle: o.ListObjectAnnotations},
		{method: "GET", sub: "retention", op: "GetObjectRetention", params: versionParam, routine: always,
			handle: o.GetObjectRetention},
		{method: "PUT", sub: "retention", op: "PutObjectRetention", params: versionParam, routine: always,
			gives: objects.ReadRetention, handle: im.KeepsOriginal("s3:ReplicateTags", o.PutObjectRetention)},
		{method: "GET", sub: "legal-hold", op: "GetObjectLegalHold", params: versionParam, routine: always,
			handle: o.GetObjectLegalHold},
		{method: "PUT", sub: "legal-hold", op: "PutObjectLegalHold", params: versionParam, routine: always,
			gives: objects.ReadLegalHold, handle: im.KeepsOriginal("s3:ReplicateTags", o.SetLock)},

		// Preflight requests of browsers.
		{method: "OPTIONS", op: "CORSPreflight", public: true, routine: always, handle: b.Preflight},

		// Operations that are not implemented.
		{method: "PUT", sub: "encryption", op: "UpdateObjectEncryption", params: versionParam},
		{method: "GET", sub: "annotation", with: "annotationName", op: "GetObjectAnnotation"},
		{method: "PUT", sub: "annotation", op: "PutObjectAnnotation"},
		{method: "DELETE", sub: "annotation", op: "DeleteObjectAnnotation"},
		{method: "GET", sub: "torrent", op: "GetObjectTorrent"},
		{method: "POST", sub: "restore", op: "RestoreObject", params: versionParam},
		{method: "POST", sub: "select", op: "SelectObjectContent", params: []string{"select-type"}},
	})
}

// bucketRows returns the routes that create, delete and list a bucket, and those for objects that are sent to the
// bucket's URL. With "decides", the handler checks the permissions itself, and the text says why.
func (g *gateway) bucketRows() []row {
	a := g.access
	o := g.objects
	b := g.buckets
	return at(request.Bucket, []row{
		{method: "GET", op: "ListObjects", params: listParams, action: "s3:ListBucket",
			routine: always, handle: o.ListObjects},
		{method: "GET", sub: "list-type", op: "ListObjectsV2", params: listParams, routine: always,
			action: "s3:ListBucket", handle: o.ListObjectsV2},
		{method: "HEAD", op: "HeadBucket", action: "s3:ListBucket", routine: always, handle: a.OfBucket(b.HeadBucket)},
		{method: "PUT", op: "CreateBucket", gives: buckets.ReadNewBucket, handle: b.CreateBucket},
		{method: "DELETE", op: "DeleteBucket", handle: b.DeleteBucket},
		{method: "GET", sub: "location", op: "GetBucketLocation",
			routine: always, handle: a.OfBucket(b.GetBucketLocation)},
		{method: "POST", sub: "delete", op: "DeleteObjects", routine: always,
			action: "s3:DeleteObject", decides: "about each key", handle: o.DeleteObjects},
		{method: "GET", sub: "uploads", op: "ListMultipartUploads", params: uploadParams, routine: always,
			action: "s3:ListBucketMultipartUploads", handle: o.ListMultipartUploads},
		{method: "GET", sub: "versions", op: "ListObjectVersions", params: versionsParams, routine: always,
			action: "s3:ListBucketVersions", handle: o.ListObjectVersions},
		{method: "POST", op: "PostObject", routine: always,
			action: "s3:PutObject", identify: skipIdentify, decides: "the form has the credentials",
			handle: o.PostObject},
	})
}

// bucketAccessRows are about who may use a bucket.
func (g *gateway) bucketAccessRows() []row {
	a := g.access
	b := g.buckets
	return at(request.Bucket, []row{
		{method: "GET", sub: "acl", op: "GetBucketAcl", routine: always, handle: a.OfBucket(b.GetBucketACL)},
		{method: "PUT", sub: "acl", op: "PutBucketAcl", handle: b.PutBucketACL},
		{method: "GET", sub: "policy", op: "GetBucketPolicy", routine: always,
			handle: b.GetDocument(client.DocumentPolicy, request.JSONType, s3err.NoSuchBucketPolicy)},
		{method: "PUT", sub: "policy", op: "PutBucketPolicy", handle: b.PutBucketPolicy},
		{method: "DELETE", sub: "policy", op: "DeleteBucketPolicy", handle: b.DeleteDocument(client.DocumentPolicy)},
		{method: "GET", sub: "policyStatus", op: "GetBucketPolicyStatus", routine: always,
			handle: a.OfBucket(b.GetBucketPolicyStatus)},
		{method: "GET", sub: "publicAccessBlock", op: "GetPublicAccessBlock", routine: always,
			handle: a.OfBucket(b.GetPublicAccessBlock)},
		{method: "PUT", sub: "publicAccessBlock", op: "PutPublicAccessBlock", handle: b.PutPublicAccessBlock},
		{method: "DELETE", sub: "publicAccessBlock", op: "DeletePublicAccessBlock", handle: b.DeletePublicAccessBlock},
		{method: "GET", sub: "ownershipControls", op: "GetBucketOwnershipControls", routine: always,
			handle: a.OfBucket(b.GetOwnershipControls)},
		{method: "PUT", sub: "ownershipControls", op: "PutBucketOwnershipControls", handle: b.PutOwnershipControls},
		{method: "DELETE", sub: "ownershipControls", op: "DeleteBucketOwnershipControls",
			handle: b.DeleteOwnershipControls},
	})
}

// bucketSettingRows returns the routes for the settings of buckets, except those about access and replication.
func (g *gateway) bucketSettingRows() []row {
	a := g.access
	b := g.buckets
	return at(request.Bucket, []row{
		{method: "GET", sub: "encryption", op: "GetBucketEncryption", routine: always,
			handle: a.OfBucket(b.GetBucketEncryption)},
		{method: "PUT", sub: "encryption", op: "PutBucketEncryption", handle: b.PutBucketEncryption},
		{method: "DELETE", sub: "encryption", op: "DeleteBucketEncryption", handle: b.DeleteBucketEncryption},
		{method: "GET", sub: "cors", op: "GetBucketCors", routine: always,
			handle: b.GetDocument(client.DocumentCORS, request.XMLType, s3err.NoSuchCORSConfiguration)},
		{method: "PUT", sub: "cors", op: "PutBucketCors",
			handle: buckets.PutDocument(b, client.DocumentCORS, cors.MaxDocument, cors.Parse)},
		{method: "DELETE", sub: "cors", op: "DeleteBucketCors", handle: b.DeleteDocument(client.DocumentCORS)},
		{method: "GET", sub: "versioning", op: "GetBucketVersioning",
			routine: always, handle: a.OfBucket(b.GetBucketVersioning)},
		{method: "PUT", sub: "versioning", op: "PutBucketVersioning", handle: b.PutBucketVersioning},
		{method: "GET", sub: "object-lock", op: "GetObjectLockConfiguration", routine: always,
			handle: a.OfBucket(b.GetObjectLockConfiguration)},
		{method: "PUT", sub: "object-lock", op: "PutObjectLockConfiguration", handle: b.PutObjectLockConfiguration},
		{method: "GET", sub: "tagging", op: "GetBucketTagging", routine: always, handle: b.GetBucketTagging},
		{method: "PUT", sub: "tagging", op: "PutBucketTagging", handle: b.PutBucketTagging},
		{method: "DELETE", sub: "tagging", op: "DeleteBucketTagging", handle: b.DeleteDocument(client.DocumentTagging)},
		{method: "GET", sub: "lifecycle", op: "GetBucketLifecycleConfiguration", routine: always,
			handle: b.GetBucketLifecycle},
		{method: "PUT", sub: "lifecycle", op: "PutBucketLifecycleConfiguration", handle: b.PutBucketLifecycle},
		{method: "DELETE", sub: "lifecycle", op: "DeleteBucketLifecycleConfiguration",
			handle: b.DeleteDocument(client.DocumentLifecycle)},
		{method: "GET", sub: "website", op: "GetBucketWebsite", routine: always,
			handle: b.GetDocument(client.DocumentWebsite, request.XMLType, s3err.NoSuchWebsiteConfiguration)},
		{method: "PUT", sub: "website", op: "PutBucketWebsite",
			handle: buckets.PutDocument(b, client.DocumentWebsite, website.MaxDocument, website.Parse)},
		{method: "DELETE", sub: "website", op: "DeleteBucketWebsite", handle: b.DeleteDocument(client.DocumentWebsite)},
		{method: "GET", sub: "notification", op: "GetBucketNotificationConfiguration", routine: always,
			handle: b.GetBucketNotification},
		{method: "PUT", sub: "notification", op: "PutBucketNotificationConfiguration", handle: b.PutBucketNotification},
		{method: "GET", sub: "logging", op: "GetBucketLogging", routine: always, handle: g.accessLogs.GetBucketLogging},
		{method: "PUT", sub: "logging", op: "PutBucketLogging", handle: g.accessLogs.PutBucketLogging},
	})
}

// bucketExtensionRows are the operations on buckets that AWS does not have.
func (g *gateway) bucketExtensionRows() []row {
	b := g.buckets
	c := g.consoleAPI
	h := g.history
	return at(request.Bucket, []row{
		// MinIO's stream of events.
		{method: "GET", sub: "events", op: "ListenBucketNotification", params: []string{"prefix", "suffix", "ping"},
			action: "s3:ListenBucketNotification", routine: always, handle: b.ListenBucketNotification},

		// What the web console needs beyond S3, with JSON.
		{method: "GET", sub: "ozone-public", op: "GetPublicAccess", params: []string{"prefix", "propose"},
			action: "s3:GetBucketPolicy", routine: always, handle: g.access.OfBucket(c.GetPublicAccess)},
		{method: "GET", sub: "ozone-quota", op: "GetBucketUsage", routine: always,
			action: "s3:ListBucket", handle: c.GetBucketUsage},
		{method: "PUT", sub: "ozone-quota", op: "SetBucketQuota",
			action: "admin:SetBucketQuota", handle: c.SetBucketQuota},
		{method: "GET", sub: "ozone-replication", op: "GetReplicationConfig", routine: always,
			action: "s3:GetReplicationConfiguration", handle: c.GetReplicationConfig},
		{method: "PUT", sub: "ozone-replication", op: "SetReplicationConfig",
			action: "admin:ConfigUpdate", handle: c.SetReplicationConfig},
		{method: "POST", sub: "ozone-zip", op: "DownloadArchive", routine: always,
			action: "s3:GetObject", decides: "about each object", handle: c.DownloadArchive},

		// The past of buckets, with JSON. Quotas do not count what it keeps, so only administrators decide that.
		{method: "GET", sub: "ozone-history", op: "GetBucketHistory", routine: always,
			action: "s3:ListBucket", handle: h.GetBucketHistory},
		{method: "PUT", sub: "ozone-history", op: "SetBucketHistory",
			action: "admin:SetBucketHistory", handle: h.SetBucketHistory},
		{method: "PUT", sub: "ozone-snapshot", op: "CreateSnapshot",
			action: "admin:SetBucketHistory", handle: h.CreateSnapshot},
		{method: "DELETE", sub: "ozone-snapshot", op: "DeleteSnapshot",
			action: "admin:SetBucketHistory", handle: h.DeleteSnapshot},
		{method: "GET", sub: "ozone-accidents", op: "ListAccidents", params: []string{"prefix"}, routine: always,
			action: "s3:ListBucket", handle: h.ListChangeSets},
		{method: "POST", sub: "ozone-undo", op: "UndoChanges",
			params: []string{
				"prefix", "by", "until", "exact", "all", "deleted", "deleted-by", "keep-settings",
				"after", "dry-run",
			},
			action: "s3:ListBucket", handle: h.UndoChanges},
		{
			method: "POST",
			sub:    "ozone-undelete",
			op:     "UndeleteBucket",
			action: "s3:CreateBucket",
			handle: h.UndeleteBucket,
		},
	})
}

// replicationRows are about the replication of a bucket to other stores.
func (g *gateway) replicationRows() []row {
	a := g.access
	o := g.replicationAPI
	return at(request.Bucket, []row{
		{method: "GET", sub: "replication", op: "GetBucketReplication", routine: always,
			handle: o.GetBucketReplication(g.buckets.GetDocument(client.DocumentReplication, request.XMLType,
				s3err.ReplicationConfigurationNotFound))},
		{method: "PUT", sub: "replication", op: "PutBucketReplication", handle: o.PutBucketReplication},
		{method: "DELETE", sub: "replication", op: "DeleteBucketReplication",
			handle: a.OfBucket(o.DeleteBucketReplication)},

		// MinIO's operations.
		{method: "GET", sub: "replication-metrics", op: "GetBucketReplicationMetrics", routine: always,
			action: "s3:GetReplicationConfiguration", handle: a.OfBucket(o.GetMetrics)},
		{method: "PUT", sub: "replication-reset", op: "ResetBucketReplication", params: []string{"arn", "reset-id"},
			action: "s3:PutReplicationConfiguration", handle: a.OfBucket(o.Resync)},
		{method: "GET", sub: "replication-reset-status", op: "GetBucketResyncStatus", params: []string{"arn"},
			action: "s3:GetReplicationConfiguration", routine: always, handle: a.OfBucket(o.Resync)},

		// For the web console. A target makes gateways call an address, so only administrators register one.
		{method: "GET", sub: "ozone-targets", op: "ListBucketTargets", routine: always,
			action: "admin:GetBucketTarget", handle: a.OfBucket(o.ListTargets)},
		{method: "POST", sub: "ozone-targets", op: "ChangeBucketTargets",
			action: "admin:SetBucketTarget", handle: o.ChangeTargets},
	})
}

// absentSettingRows are about settings that no bucket can have here, or that always have the same value.
func (g *gateway) absentSettingRows() []row {
	b := g.buckets
	return at(request.Bucket, []row{
		{method: "GET", sub: "requestPayment", op: "GetBucketRequestPayment", routine: always,
			handle: b.FixedConfiguration(&s3xml.RequestPaymentConfiguration{Payer: "BucketOwner"})},
		{method: "GET", sub: "accelerate", op: "GetBucketAccelerateConfiguration", routine: always,
			action: "s3:GetAccelerateConfiguration",
			handle: b.FixedConfiguration(&s3xml.AccelerateConfiguration{})},

		// Preflight requests of browsers.
		{method: "OPTIONS", op: "CORSPreflight", public: true, routine: always, handle: b.Preflight},

		// Operations that are not implemented.
		{method: "GET", sub: "abac", op: "GetBucketAbac"},
		{method: "PUT", sub: "abac", op: "PutBucketAbac"},
		{method: "PUT", sub: "accelerate", op: "PutBucketAccelerateConfiguration"},
		{method: "GET", sub: "analytics", op: "GetBucketAnalyticsConfiguration"},
		{method: "PUT", sub: "analytics", op: "PutBucketAnalyticsConfiguration"},
		{method: "DELETE", sub: "analytics", op: "DeleteBucketAnalyticsConfiguration"},
		{method: "GET", sub: "intelligent-tiering", op: "GetBucketIntelligentTieringConfiguration"},
		{method: "PUT", sub: "intelligent-tiering", op: "PutBucketIntelligentTieringConfiguration"},
		{method: "DELETE", sub: "intelligent-tiering", op: "DeleteBucketIntelligentTieringConfiguration"},
		{method: "GET", sub: "inventory", op: "GetBucketInventoryConfiguration"},
		{method: "PUT", sub: "inventory", op: "PutBucketInventoryConfiguration"},
		{method: "DELETE", sub: "inventory", op: "DeleteBucketInventoryConfiguration"},
		{method: "GET", sub: "metadataConfiguration", op: "GetBucketMetadataConfiguration"},
		{method: "DELETE", sub: "metadataConfiguration", op: "DeleteBucketMetadataConfiguration"},
		{method: "GET", sub: "metadataTable", op: "GetBucketMetadataTableConfiguration"},
		{method: "DELETE", sub: "metadataTable", op: "DeleteBucketMetadataTableConfiguration"},
		{method: "GET", sub: "metrics", op: "GetBucketMetricsConfiguration"},
		{method: "PUT", sub: "metrics", op: "PutBucketMetricsConfiguration"},
		{method: "DELETE", sub: "metrics", op: "DeleteBucketMetricsConfiguration"},
		{method: "PUT", sub: "requestPayment", op: "PutBucketRequestPayment"},
		{method: "GET", sub: "session", op: "CreateSession"},
		{method: "POST", sub: "metadataConfiguration", op: "CreateBucketMetadataConfiguration"},
		{method: "POST", sub: "metadataTable", op: "CreateBucketMetadataTableConfiguration"},
		{method: "PUT", sub: "metadataAnnotationTable", op: "UpdateBucketMetadataAnnotationTableConfiguration"},
		{method: "PUT", sub: "metadataInventoryTable", op: "UpdateBucketMetadataInventoryTableConfiguration"},
		{method: "PUT", sub: "metadataJournalTable", op: "UpdateBucketMetadataJournalTableConfiguration"},
	})
}

// serviceRows returns the routes of the operations whose URL names no bucket.
func (g *gateway) serviceRows() []row {
	b := g.buckets
	c := g.consoleAPI
	h := g.history
	return at(request.Service, []row{
		// What the web console needs beyond S3, with JSON.
		{method: "GET", sub: "ozone-status", op: "GetClusterStatus", routine: always,
			action: "admin:ServerInfo", handle: c.GetClusterStatus},
		{method: "POST", sub: "ozone-disks", op: "ChangeDisks", params: []string{"add", "remove"},
			action: "admin:Decommission", handle: c.ChangeDisks},
		{method: "GET", sub: "ozone-buckets", op: "DescribeBuckets", params: []string{"actions"}, routine: always,
			action: "s3:ListAllMyBuckets", handle: c.DescribeBuckets},
		{method: "GET", sub: "ozone-rights", op: "ListOwnRights", params: []string{"bucket", "prefix", "actions"},
			action: "s3:ListAllMyBuckets", decides: "all users may know their own rights", routine: always,
			handle: c.ListOwnRights},
		{method: "GET", sub: "ozone-deleted", op: "ListDeletedBuckets", routine: always,
			action: "s3:ListAllMyBuckets", handle: h.ListDeletedBuckets},
		{method: "GET", sub: "ozone-explain", op: "ExplainAccess", params: []string{"user", "action", "resource"},
			action: "admin:GetPolicy", routine: always, handle: c.ExplainAccess},
		{method: "GET", sub: "ozone-signin", op: "ListSignInPages", public: true,
			routine: always, handle: c.ListSignInPages},
		{method: "POST", sub: "ozone-signin", op: "RedeemSignIn", public: true,
			routine: always, handle: c.RedeemSignIn},

		{method: "GET", op: "ListBuckets", routine: always,
			params: []string{"max-buckets", "continuation-token", "prefix", "bucket-region"},
			action: "s3:ListAllMyBuckets", handle: b.ListBuckets},

		// Preflight requests of browsers.
		{method: "OPTIONS", op: "CORSPreflight", public: true, routine: always, handle: b.Preflight},

		// Operations that are not implemented.
		{method: "GET", sub: "max-directory-buckets", op: "ListDirectoryBuckets",
			params: []string{"continuation-token"}},
	})
}

// endpointRows returns the routes of the other APIs that share the address of S3. With skipIdentify, the handler
// identifies the caller itself. With "decides", it also checks the permissions itself, and the text says why.
func (g *gateway) endpointRows() []row {
	b := g.buckets
	return slices.Concat(
		at(request.Control, []row{
			// Tags of buckets.
			{method: "GET", op: "ListTagsForResource", routine: always, handle: b.ListTagsForResource},
			{method: "POST", op: "TagResource", handle: b.TagResource},
			{method: "DELETE", op: "UntagResource", params: []string{"tagKeys"},
				action: "s3:UntagResource", handle: b.UntagResource},
		}),
		at(request.Site, []row{
			// Websites in buckets.
			{method: "GET HEAD", op: "GetWebsite", routine: always,
				action: "s3:GetObject", identify: skipIdentify, decides: "about each page", handle: g.websites.Serve},

			// Preflight requests of browsers.
			{method: "OPTIONS", op: "CORSPreflight", public: true, routine: always, handle: b.Preflight},
		}),
		at(request.Query, []row{
			// IAM and STS, whose operations are in package iam.
			{method: "GET POST", op: "IAM", identify: skipIdentify, decides: "package iam does",
				routine: changesNoIdentity, handle: g.serveIAM},
		}),
		at(request.MinIOAdmin, []row{
			// MinIO's admin API, whose operations are in package admin.
			{method: "GET PUT POST DELETE", op: "MinIOAdmin", decides: "package admin does",
				routine: readsWithoutExport, handle: g.minIO.Serve},
		}),
		at(request.Scrape, []row{
			{method: "GET", op: "GetMetrics", routine: always,
				action: "admin:Prometheus", identify: g.minIO.IdentifyScraper, handle: g.minIO.GetMetrics},
		}),
	)
}
