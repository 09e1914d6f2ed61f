package s3g

import (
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

// route is one entry of the route table: an S3 operation, how requests for it are recognised, and
// its handler.
type route struct {
	level  request.Level
	method string // or several, such as "GET HEAD"
	// subresource is the query parameter that selects the operation, "" for none. A request with any
	// parameter that is a subresource in this table only matches routes with that subresource. Therefore an
	// operation that is not implemented is never taken for another one.
	subresource string
	// with is a second query parameter that selects the operation, if another route has the same subresource and
	// method.
	with string
	// copy reports whether the route is for requests with the header x-amz-copy-source, or for those
	// without. It is false for all methods other than PUT.
	copy   bool
	op     string   // AWS's name of the operation, for metrics, logs and errors
	params []string // query parameters that the operation accepts besides subresource and the common ones
	// action is the permission that the operation needs; "": the action in the table of bucket settings, or else s3:
	// and the name of the operation. With a version id, "s3:GetObject" and similar names mean
	// "s3:GetObjectVersion" and so on.
	action string
	// readProperties reads the properties that the request's body sets, such as tags. It runs before authorization,
	// because policies can have conditions on them. Only authorized callers get its error.
	readProperties func(r *request.Request) (*request.Properties, error)
	handle         request.Handler // nil: 501 NotImplemented
	// public operations are for everyone: their requests are neither authenticated nor authorized.
	public bool
	// handlerAuthorizes is set if the handler checks permissions in place of the gateway. The text only documents why.
	handlerAuthorizes string
	// identify finds out who sends the request; nil: authenticate does, by the signature.
	identify func(r *request.Request) error
	// auditAsRoutine reports whether a request only reads, or only works with objects. All other requests are
	// administrative, and the audit log records them at every log level. nil: every request is administrative.
	auditAsRoutine func(*request.Outcome) bool
}

// writes reports whether the operation can change a bucket or an object.
func (route *route) writes() bool {
	isOfBucket := route.level == request.Bucket || route.level == request.Object || route.level == request.Control
	hasWritingMethod := route.method == "PUT" || route.method == "POST" || route.method == "DELETE"
	return isOfBucket && hasWritingMethod && route.action != "s3:GetObject" // a zip file is fetched with POST
}

// always is for operations that are never administrative.
func always(*request.Outcome) bool { return true }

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

// routesAt completes a group of routes in place, and returns it. It sets their level, which is the kind of resource
// that they address. It also fills in the policy action of each route that names none.
func routesAt(level request.Level, routes []route) []route {
	for i := range routes {
		route := &routes[i]
		route.level = level
		if route.action == "" {
			route.action = route.defaultAction()
		}
	}
	return routes
}

// defaultAction returns the policy action for a route that names none. Most actions are named after their operation,
// such as s3:GetObject. The actions for bucket settings, such as ?cors, come from the table of those settings.
func (route *route) defaultAction() string {
	if route.level == request.Bucket {
		if action := bucketsetting.OfQuery(route.subresource).Action(route.method); action != "" {
			return action
		}
	}
	return "s3:" + route.op
}

// allRoutes returns the route table: every operation of AWS S3.
func (g *gateway) allRoutes() []route {
	routes := slices.Concat(
		g.objectRoutes(), g.objectPropertyRoutes(), g.otherObjectRoutes(),
		g.bucketRoutes(), g.bucketAccessRoutes(), g.bucketSettingRoutes(), g.bucketExtensionRoutes(),
		g.unsupportedSettingRoutes(), g.replicationRoutes(), g.serviceRoutes(), g.endpointRoutes(),
	)
	for i, route := range routes {
		setting := bucketsetting.OfQuery(route.subresource)
		if route.level == request.Bucket && route.handle != nil && setting.Name != "" {
			routes[i].handle = g.buckets.WithETag(setting, route.handle)
		}
	}
	return routes
}

// objectRoutes returns the routes that read, write and delete objects, including multipart uploads. All of them are
// routine for the audit log, which means that the log level may hide them.
func (g *gateway) objectRoutes() []route {
	o := g.objects
	// These wrappers add support for requests that import a version from another store. WithImport lets the version
	// keep its date and id, if the caller has the given permission. WithPropertyImport handles the copy of a version
	// onto itself, with which the other store sends changed tags and locks.
	imports := imported.Handlers{Service: g.objects}
	return routesAt(request.Object, []route{
		{method: "GET", op: "GetObject", params: getParams, auditAsRoutine: always, handle: o.GetObject},
		{method: "HEAD", op: "HeadObject", params: getParams, action: "s3:GetObject", auditAsRoutine: always,
			handle: o.GetObject},
		{method: "PUT", op: "PutObject", auditAsRoutine: always,
			handle: imports.WithImport("s3:ReplicateObject", o.PutObject)},
		{method: "DELETE", op: "DeleteObject", params: versionParam, auditAsRoutine: always,
			handle: imports.WithImport("s3:ReplicateDelete", o.DeleteObject)},
		{method: "PUT", subresource: "uploadId", op: "UploadPart", params: []string{"partNumber"},
			auditAsRoutine: always, action: "s3:PutObject", handle: o.UploadPart},
		{method: "PUT", subresource: "uploadId", copy: true, op: "UploadPartCopy", params: []string{"partNumber"},
			action: "s3:PutObject", auditAsRoutine: always, handle: o.UploadPartCopy},
		{method: "PUT", copy: true, op: "CopyObject", auditAsRoutine: always, action: "s3:PutObject",
			handle: imports.WithPropertyImport(o.CopyObject)},
		{method: "PUT", subresource: "renameObject", op: "RenameObject", action: "s3:PutObject", auditAsRoutine: always,
			handle: o.RenameObject},
		{method: "POST", subresource: "uploads", op: "CreateMultipartUpload", auditAsRoutine: always,
			action: "s3:PutObject", handle: imports.WithImport("s3:ReplicateObject", o.CreateMultipartUpload)},
		{method: "POST", subresource: "uploadId", op: "CompleteMultipartUpload", auditAsRoutine: always,
			action: "s3:PutObject", handle: imports.WithImport("s3:ReplicateObject", o.CompleteMultipartUpload)},
		{method: "DELETE", subresource: "uploadId", op: "AbortMultipartUpload", auditAsRoutine: always,
			handle: o.AbortMultipartUpload},
		{method: "GET", subresource: "uploadId", op: "ListParts", auditAsRoutine: always,
			params: []string{"max-parts", "part-number-marker", "encoding-type"}, action: "s3:ListMultipartUploadParts",
			handle: o.ListParts},
		{method: "GET", subresource: "uploadId", with: "part", op: "GetPart", params: []string{"part", "partNumber"},
			action: "s3:GetIncompleteUpload", auditAsRoutine: always, handle: o.GetPart},
	})
}

// objectPropertyRoutes returns the routes for the tags, ACLs, attributes and locks of objects. All of them are routine
// for the audit log, which means that the log level may hide them.
//
// Policies can have conditions on new tags and locks. The routes that set them therefore have readProperties, which
// parses the body before the request is authorized.
func (g *gateway) objectPropertyRoutes() []route {
	o := g.objects
	// withObject adapts the handlers that take the object as an argument, instead of looking it up themselves.
	withObject := g.access.WithObject
	// importable lets a PUT also come from another store's replication. One permission covers both tags and locks.
	importable := func(handler request.Handler) request.Handler {
		return imported.Handlers{Service: g.objects}.WithImport("s3:ReplicateTags", handler)
	}

	return routesAt(request.Object, []route{
		// Tags.
		{method: "GET", subresource: "tagging", op: "GetObjectTagging", params: versionParam, auditAsRoutine: always,
			handle: withObject(o.GetObjectTagging)},
		{method: "PUT", subresource: "tagging", op: "PutObjectTagging", params: versionParam, auditAsRoutine: always,
			readProperties: objects.ReadObjectTags, handle: importable(o.PutObjectTagging)},
		{method: "DELETE", subresource: "tagging", op: "DeleteObjectTagging", params: versionParam,
			auditAsRoutine: always, handle: o.DeleteObjectTagging},

		// ACLs.
		{method: "GET", subresource: "acl", op: "GetObjectAcl", params: versionParam, auditAsRoutine: always,
			handle: withObject(o.GetObjectACL)},
		{method: "PUT", subresource: "acl", op: "PutObjectAcl", params: versionParam, auditAsRoutine: always,
			handle: o.PutObjectACL},

		// Read-only properties.
		{method: "GET", subresource: "attributes", op: "GetObjectAttributes", params: versionParam,
			auditAsRoutine: always, handle: o.GetObjectAttributes},
		{method: "GET", subresource: "annotation", op: "ListObjectAnnotations", auditAsRoutine: always,
			params: []string{"versionId", "annotation-prefix", "max-annotation-results", "continuation-token"},
			handle: o.ListObjectAnnotations},

		// Locks.
		{method: "GET", subresource: "retention", op: "GetObjectRetention", params: versionParam,
			auditAsRoutine: always, handle: o.GetObjectRetention},
		{method: "PUT", subresource: "retention", op: "PutObjectRetention", params: versionParam,
			auditAsRoutine: always, readProperties: objects.ReadRetention, handle: importable(o.PutObjectRetention)},
		{method: "GET", subresource: "legal-hold", op: "GetObjectLegalHold", params: versionParam,
			auditAsRoutine: always, handle: o.GetObjectLegalHold},
		{method: "PUT", subresource: "legal-hold", op: "PutObjectLegalHold", params: versionParam,
			auditAsRoutine: always, readProperties: objects.ReadLegalHold, handle: importable(o.SetLock)},
	})
}

// otherObjectRoutes returns the route for browsers' preflight requests to objects, and the routes of the operations on
// objects that are not implemented.
func (g *gateway) otherObjectRoutes() []route {
	return routesAt(request.Object, []route{
		{method: "OPTIONS", op: "CORSPreflight", public: true, auditAsRoutine: always, handle: g.buckets.Preflight},

		// A route without a handler responds with 501, so that its requests are not mistaken for another operation.
		{method: "PUT", subresource: "encryption", op: "UpdateObjectEncryption", params: versionParam},
		{method: "GET", subresource: "annotation", with: "annotationName", op: "GetObjectAnnotation"},
		{method: "PUT", subresource: "annotation", op: "PutObjectAnnotation"},
		{method: "DELETE", subresource: "annotation", op: "DeleteObjectAnnotation"},
		{method: "GET", subresource: "torrent", op: "GetObjectTorrent"},
		{method: "POST", subresource: "restore", op: "RestoreObject", params: versionParam},
		{method: "POST", subresource: "select", op: "SelectObjectContent", params: []string{"select-type"}},
	})
}

// bucketRoutes returns the routes that create, delete and list a bucket. It includes DeleteObjects and PostObject,
// whose URLs name only the bucket because the keys are in the body.
func (g *gateway) bucketRoutes() []route {
	a := g.access
	o := g.objects
	b := g.buckets
	return routesAt(request.Bucket, []route{
		{method: "GET", op: "ListObjects", params: listParams, action: "s3:ListBucket", auditAsRoutine: always,
			handle: o.ListObjects},
		{method: "GET", subresource: "list-type", op: "ListObjectsV2", params: listParams, auditAsRoutine: always,
			action: "s3:ListBucket", handle: o.ListObjectsV2},
		{method: "HEAD", op: "HeadBucket", action: "s3:ListBucket", auditAsRoutine: always,
			handle: a.WithBucket(b.HeadBucket)},
		{method: "PUT", op: "CreateBucket", readProperties: buckets.ReadNewBucket, handle: b.CreateBucket},
		{method: "DELETE", op: "DeleteBucket", handle: b.DeleteBucket},
		{method: "GET", subresource: "location", op: "GetBucketLocation", auditAsRoutine: always,
			handle: a.WithBucket(b.GetBucketLocation)},
		{method: "POST", subresource: "delete", op: "DeleteObjects", auditAsRoutine: always, action: "s3:DeleteObject",
			handlerAuthorizes: "each key needs its own decision", handle: o.DeleteObjects},
		{method: "GET", subresource: "uploads", op: "ListMultipartUploads", params: uploadParams,
			auditAsRoutine: always, action: "s3:ListBucketMultipartUploads", handle: o.ListMultipartUploads},
		{method: "GET", subresource: "versions", op: "ListObjectVersions", params: versionsParams,
			auditAsRoutine: always, action: "s3:ListBucketVersions", handle: o.ListObjectVersions},
		{method: "POST", op: "PostObject", auditAsRoutine: always, action: "s3:PutObject", identify: skipIdentify,
			handlerAuthorizes: "the form has the credentials", handle: o.PostObject},

		// Preflight requests of browsers.
		{method: "OPTIONS", op: "CORSPreflight", public: true, auditAsRoutine: always, handle: b.Preflight},
	})
}

// bucketAccessRoutes returns the routes for the settings that control who may use a bucket. Reads are routine for the
// audit log, whereas changes are logged at every log level. WithBucket adapts the handlers that take the looked-up
// bucket as an argument.
func (g *gateway) bucketAccessRoutes() []route {
	a := g.access
	b := g.buckets
	return routesAt(request.Bucket, []route{
		{method: "GET", subresource: "acl", op: "GetBucketAcl", auditAsRoutine: always,
			handle: a.WithBucket(b.GetBucketACL)},
		{method: "PUT", subresource: "acl", op: "PutBucketAcl", handle: b.PutBucketACL},
		{method: "GET", subresource: "policy", op: "GetBucketPolicy", auditAsRoutine: always,
			handle: b.GetDocument(client.DocumentPolicy, request.JSONType, s3err.NoSuchBucketPolicy)},
		{method: "PUT", subresource: "policy", op: "PutBucketPolicy", handle: b.PutBucketPolicy},
		{method: "DELETE", subresource: "policy", op: "DeleteBucketPolicy",
			handle: b.DeleteDocument(client.DocumentPolicy)},
		{method: "GET", subresource: "policyStatus", op: "GetBucketPolicyStatus", auditAsRoutine: always,
			handle: a.WithBucket(b.GetBucketPolicyStatus)},
		{method: "GET", subresource: "publicAccessBlock", op: "GetPublicAccessBlock", auditAsRoutine: always,
			handle: a.WithBucket(b.GetPublicAccessBlock)},
		{method: "PUT", subresource: "publicAccessBlock", op: "PutPublicAccessBlock", handle: b.PutPublicAccessBlock},
		{method: "DELETE", subresource: "publicAccessBlock", op: "DeletePublicAccessBlock",
			handle: b.DeletePublicAccessBlock},
		{method: "GET", subresource: "ownershipControls", op: "GetBucketOwnershipControls", auditAsRoutine: always,
			handle: a.WithBucket(b.GetOwnershipControls)},
		{method: "PUT", subresource: "ownershipControls", op: "PutBucketOwnershipControls",
			handle: b.PutOwnershipControls},
		{method: "DELETE", subresource: "ownershipControls", op: "DeleteBucketOwnershipControls",
			handle: b.DeleteOwnershipControls},
	})
}

// bucketSettingRoutes returns the routes for the settings of buckets, except those about access and replication. Reads
// are routine for the audit log, whereas changes are logged at every log level. WithBucket adapts the handlers that
// take the looked-up bucket as an argument.
func (g *gateway) bucketSettingRoutes() []route {
	a := g.access
	b := g.buckets
	return routesAt(request.Bucket, []route{
		{method: "GET", subresource: "encryption", op: "GetBucketEncryption", auditAsRoutine: always,
			handle: a.WithBucket(b.GetBucketEncryption)},
		{method: "PUT", subresource: "encryption", op: "PutBucketEncryption", handle: b.PutBucketEncryption},
		{method: "DELETE", subresource: "encryption", op: "DeleteBucketEncryption", handle: b.DeleteBucketEncryption},
		{method: "GET", subresource: "cors", op: "GetBucketCors", auditAsRoutine: always,
			handle: b.GetDocument(client.DocumentCORS, request.XMLType, s3err.NoSuchCORSConfiguration)},
		{method: "PUT", subresource: "cors", op: "PutBucketCors",
			handle: buckets.PutDocument(b, client.DocumentCORS, cors.MaxDocument, cors.Parse)},
		{method: "DELETE", subresource: "cors", op: "DeleteBucketCors", handle: b.DeleteDocument(client.DocumentCORS)},
		{method: "GET", subresource: "versioning", op: "GetBucketVersioning", auditAsRoutine: always,
			handle: a.WithBucket(b.GetBucketVersioning)},
		{method: "PUT", subresource: "versioning", op: "PutBucketVersioning", handle: b.PutBucketVersioning},
		{method: "GET", subresource: "object-lock", op: "GetObjectLockConfiguration", auditAsRoutine: always,
			handle: a.WithBucket(b.GetObjectLockConfiguration)},
		{method: "PUT", subresource: "object-lock", op: "PutObjectLockConfiguration",
			handle: b.PutObjectLockConfiguration},
		{method: "GET", subresource: "tagging", op: "GetBucketTagging", auditAsRoutine: always,
			handle: b.GetBucketTagging},
		{method: "PUT", subresource: "tagging", op: "PutBucketTagging", handle: b.PutBucketTagging},
		{method: "DELETE", subresource: "tagging", op: "DeleteBucketTagging",
			handle: b.DeleteDocument(client.DocumentTagging)},
		{method: "GET", subresource: "lifecycle", op: "GetBucketLifecycleConfiguration", auditAsRoutine: always,
			handle: b.GetBucketLifecycle},
		{method: "PUT", subresource: "lifecycle", op: "PutBucketLifecycleConfiguration", handle: b.PutBucketLifecycle},
		{method: "DELETE", subresource: "lifecycle", op: "DeleteBucketLifecycleConfiguration",
			handle: b.DeleteDocument(client.DocumentLifecycle)},
		{method: "GET", subresource: "website", op: "GetBucketWebsite", auditAsRoutine: always,
			handle: b.GetDocument(client.DocumentWebsite, request.XMLType, s3err.NoSuchWebsiteConfiguration)},
		{method: "PUT", subresource: "website", op: "PutBucketWebsite",
			handle: buckets.PutDocument(b, client.DocumentWebsite, website.MaxDocument, website.Parse)},
		{method: "DELETE", subresource: "website", op: "DeleteBucketWebsite",
			handle: b.DeleteDocument(client.DocumentWebsite)},
		{method: "GET", subresource: "notification", op: "GetBucketNotificationConfiguration", auditAsRoutine: always,
			handle: b.GetBucketNotification},
		{method: "PUT", subresource: "notification", op: "PutBucketNotificationConfiguration",
			handle: b.PutBucketNotification},
		{method: "GET", subresource: "logging", op: "GetBucketLogging", auditAsRoutine: always,
			handle: g.accessLogs.GetBucketLogging},
		{method: "PUT", subresource: "logging", op: "PutBucketLogging", handle: g.accessLogs.PutBucketLogging},
	})
}

// bucketExtensionRoutes returns the routes of the operations on buckets that AWS does not have.
func (g *gateway) bucketExtensionRoutes() []route {
	b := g.buckets
	c := g.consoleAPI
	h := g.history
	return routesAt(request.Bucket, []route{
		// MinIO's stream of events.
		{method: "GET", subresource: "events", op: "ListenBucketNotification",
			params: []string{"prefix", "suffix", "ping"}, action: "s3:ListenBucketNotification", auditAsRoutine: always,
			handle: b.ListenBucketNotification},

		// What the web console needs beyond S3, with JSON.
		{method: "GET", subresource: "ozone-public", op: "GetPublicAccess", params: []string{"prefix", "propose"},
			action: "s3:GetBucketPolicy", auditAsRoutine: always, handle: g.access.WithBucket(c.GetPublicAccess)},
		{method: "GET", subresource: "ozone-shares", op: "ListShares", params: []string{"prefix"},
			action: "s3:GetBucketPolicy", auditAsRoutine: always, handle: g.access.WithBucket(c.ListShares)},
		{method: "PUT", subresource: "ozone-shares", op: "PutShare", params: []string{"prefix", "user", "access"},
			action: "s3:PutBucketPolicy", handle: c.PutShare},
		{method: "DELETE", subresource: "ozone-shares", op: "DeleteShare", params: []string{"prefix", "user"},
			action: "s3:PutBucketPolicy", handle: c.DeleteShare},
		{method: "GET", subresource: "ozone-quota", op: "GetBucketUsage", auditAsRoutine: always,
			action: "s3:ListBucket", handle: c.GetBucketUsage},
		{method: "PUT", subresource: "ozone-quota", op: "SetBucketQuota", action: "admin:SetBucketQuota",
			handle: c.SetBucketQuota},
		{method: "GET", subresource: "ozone-replication", op: "GetReplicationConfig", auditAsRoutine: always,
			action: "s3:GetReplicationConfiguration", handle: c.GetReplicationConfig},
		{method: "PUT", subresource: "ozone-replication", op: "SetReplicationConfig", action: "admin:ConfigUpdate",
			handle: c.SetReplicationConfig},
		{method: "POST", subresource: "ozone-zip", op: "DownloadArchive", auditAsRoutine: always,
			action: "s3:GetObject", handlerAuthorizes: "each object needs its own decision", handle: c.DownloadArchive},

		// The history of a bucket, with JSON. History and snapshots take space that no quota counts, so only
		// administrators may configure them.
		{method: "GET", subresource: "ozone-history", op: "GetBucketHistory", auditAsRoutine: always,
			action: "s3:ListBucket", handle: h.GetBucketHistory},
		{method: "PUT", subresource: "ozone-history", op: "SetBucketHistory", action: "admin:SetBucketHistory",
			handle: h.SetBucketHistory},
		{method: "PUT", subresource: "ozone-snapshot", op: "CreateSnapshot", action: "admin:SetBucketHistory",
			handle: h.CreateSnapshot},
		{method: "DELETE", subresource: "ozone-snapshot", op: "DeleteSnapshot", action: "admin:SetBucketHistory",
			handle: h.DeleteSnapshot},
		{method: "GET", subresource: "ozone-accidents", op: "ListAccidents", params: []string{"prefix"},
			auditAsRoutine: always, action: "s3:ListBucket", handle: h.ListChangeSets},
		// s3:ListBucket is only the first check. The handler also requires ozone:Undo, and authorizes each object.
		{method: "POST", subresource: "ozone-undo", op: "UndoChanges",
			params: []string{
				"prefix", "by", "until", "exact", "all", "deleted", "deleted-by", "keep-settings",
				"after", "dry-run",
			},
			action: "s3:ListBucket", handle: h.UndoChanges},
		{method: "POST", subresource: "ozone-undelete", op: "UndeleteBucket", action: "s3:CreateBucket",
			handle: h.UndeleteBucket},
	})
}

// replicationRoutes returns the routes that manage the replication of a bucket to other stores. Reads are routine for
// the audit log, whereas changes are logged at every log level.
func (g *gateway) replicationRoutes() []route {
	a := g.access
	o := g.replicationAPI
	return routesAt(request.Bucket, []route{
		{method: "GET", subresource: "replication", op: "GetBucketReplication", auditAsRoutine: always,
			handle: o.GetBucketReplication(g.buckets.GetDocument(client.DocumentReplication, request.XMLType,
				s3err.ReplicationConfigurationNotFound))},
		{method: "PUT", subresource: "replication", op: "PutBucketReplication", handle: o.PutBucketReplication},
		{method: "DELETE", subresource: "replication", op: "DeleteBucketReplication",
			handle: a.WithBucket(o.DeleteBucketReplication)},

		// MinIO's operations. The handler Resync starts a resync on PUT, and only reports its status on GET.
		{method: "GET", subresource: "replication-metrics", op: "GetBucketReplicationMetrics", auditAsRoutine: always,
			action: "s3:GetReplicationConfiguration", handle: a.WithBucket(o.GetMetrics)},
		{method: "PUT", subresource: "replication-reset", op: "ResetBucketReplication",
			params: []string{"arn", "reset-id"}, action: "s3:PutReplicationConfiguration",
			handle: a.WithBucket(o.Resync)},
		{method: "GET", subresource: "replication-reset-status", op: "GetBucketResyncStatus", params: []string{"arn"},
			action: "s3:GetReplicationConfiguration", auditAsRoutine: always, handle: a.WithBucket(o.Resync)},

		// For the web console. Gateways connect to whatever address a target has, so targets are for administrators.
		{method: "GET", subresource: "ozone-targets", op: "ListBucketTargets", auditAsRoutine: always,
			action: "admin:GetBucketTarget", handle: a.WithBucket(o.ListTargets)},
		{method: "POST", subresource: "ozone-targets", op: "ChangeBucketTargets", action: "admin:SetBucketTarget",
			handle: o.ChangeTargets},
	})
}

// unsupportedSettingRoutes returns the routes for AWS's bucket settings that this store does not support. Two of the
// settings can be read, and always have the same value.
func (g *gateway) unsupportedSettingRoutes() []route {
	b := g.buckets
	return routesAt(request.Bucket, []route{
		{method: "GET", subresource: "requestPayment", op: "GetBucketRequestPayment", auditAsRoutine: always,
			handle: b.FixedConfiguration(&s3xml.RequestPaymentConfiguration{Payer: "BucketOwner"})},
		{method: "GET", subresource: "accelerate", op: "GetBucketAccelerateConfiguration", auditAsRoutine: always,
			action: "s3:GetAccelerateConfiguration", handle: b.FixedConfiguration(&s3xml.AccelerateConfiguration{})},

		// Operations that are not implemented.
		{method: "GET", subresource: "abac", op: "GetBucketAbac"},
		{method: "PUT", subresource: "abac", op: "PutBucketAbac"},
		{method: "PUT", subresource: "accelerate", op: "PutBucketAccelerateConfiguration"},
		{method: "GET", subresource: "analytics", op: "GetBucketAnalyticsConfiguration"},
		{method: "PUT", subresource: "analytics", op: "PutBucketAnalyticsConfiguration"},
		{method: "DELETE", subresource: "analytics", op: "DeleteBucketAnalyticsConfiguration"},
		{method: "GET", subresource: "default-storage-class", op: "GetBucketDefaultStorageClass"},
		{method: "PUT", subresource: "default-storage-class", op: "PutBucketDefaultStorageClass"},
		{method: "GET", subresource: "intelligent-tiering", op: "GetBucketIntelligentTieringConfiguration"},
		{method: "PUT", subresource: "intelligent-tiering", op: "PutBucketIntelligentTieringConfiguration"},
		{method: "DELETE", subresource: "intelligent-tiering", op: "DeleteBucketIntelligentTieringConfiguration"},
		{method: "GET", subresource: "inventory", op: "GetBucketInventoryConfiguration"},
		{method: "PUT", subresource: "inventory", op: "PutBucketInventoryConfiguration"},
		{method: "DELETE", subresource: "inventory", op: "DeleteBucketInventoryConfiguration"},
		{method: "GET", subresource: "metadataConfiguration", op: "GetBucketMetadataConfiguration"},
		{method: "DELETE", subresource: "metadataConfiguration", op: "DeleteBucketMetadataConfiguration"},
		{method: "GET", subresource: "metadataTable", op: "GetBucketMetadataTableConfiguration"},
		{method: "DELETE", subresource: "metadataTable", op: "DeleteBucketMetadataTableConfiguration"},
		{method: "GET", subresource: "metrics", op: "GetBucketMetricsConfiguration"},
		{method: "PUT", subresource: "metrics", op: "PutBucketMetricsConfiguration"},
		{method: "DELETE", subresource: "metrics", op: "DeleteBucketMetricsConfiguration"},
		{method: "PUT", subresource: "requestPayment", op: "PutBucketRequestPayment"},
		{method: "GET", subresource: "session", op: "CreateSession"},
		{method: "POST", subresource: "metadataConfiguration", op: "CreateBucketMetadataConfiguration"},
		{method: "POST", subresource: "metadataTable", op: "CreateBucketMetadataTableConfiguration"},
		{method: "PUT", subresource: "metadataAnnotationTable", op: "UpdateBucketMetadataAnnotationTableConfiguration"},
		{method: "PUT", subresource: "metadataInventoryTable", op: "UpdateBucketMetadataInventoryTableConfiguration"},
		{method: "PUT", subresource: "metadataJournalTable", op: "UpdateBucketMetadataJournalTableConfiguration"},
	})
}

// serviceRoutes returns the routes of the operations whose URL names no bucket. Those that change nothing are routine
// for the audit log, which means that the log level may hide them.
func (g *gateway) serviceRoutes() []route {
	b := g.buckets
	c := g.consoleAPI
	h := g.history
	return routesAt(request.Service, []route{
		// What the web console needs beyond S3, with JSON.
		{method: "GET", subresource: "ozone-status", op: "GetClusterStatus", auditAsRoutine: always,
			action: "admin:ServerInfo", handle: c.GetClusterStatus},
		{method: "POST", subresource: "ozone-disks", op: "ChangeDisks", params: []string{"add", "remove"},
			action: "admin:Decommission", handle: c.ChangeDisks},
		{method: "GET", subresource: "ozone-buckets", op: "DescribeBuckets", auditAsRoutine: always,
			params: []string{"actions", "prefix", "after"}, action: "s3:ListAllMyBuckets", handle: c.DescribeBuckets},
		{method: "GET", subresource: "ozone-rights", op: "ListOwnRights",
			params: []string{"bucket", "prefix", "actions"}, action: "s3:ListAllMyBuckets",
			handlerAuthorizes: "all users may know their own rights", auditAsRoutine: always, handle: c.ListOwnRights},
		{method: "GET", subresource: "ozone-shares", op: "ListOwnShares", params: []string{"bucket"},
			action: "s3:ListAllMyBuckets", handlerAuthorizes: "all users may know what is shared with them",
			auditAsRoutine: always, handle: c.ListOwnShares},
		{method: "GET", subresource: "ozone-deleted", op: "ListDeletedBuckets", auditAsRoutine: always,
			action: "s3:ListAllMyBuckets", handle: h.ListDeletedBuckets},
		{method: "GET", subresource: "ozone-explain", op: "ExplainAccess",
			params: []string{"user", "action", "resource"}, action: "admin:GetPolicy", auditAsRoutine: always,
			handle: c.ExplainAccess},
		{method: "GET", subresource: "ozone-signin", op: "ListSignInPages", public: true, auditAsRoutine: always,
			handle: c.ListSignInPages},
		{method: "POST", subresource: "ozone-signin", op: "RedeemSignIn", public: true, auditAsRoutine: always,
			handle: c.RedeemSignIn},

		{method: "GET", op: "ListBuckets", auditAsRoutine: always,
			params: []string{"max-buckets", "continuation-token", "prefix", "bucket-region"},
			action: "s3:ListAllMyBuckets", handle: b.ListBuckets},

		// Preflight requests of browsers.
		{method: "OPTIONS", op: "CORSPreflight", public: true, auditAsRoutine: always, handle: b.Preflight},

		// Operations that are not implemented.
		{method: "GET", subresource: "max-directory-buckets", op: "ListDirectoryBuckets",
			params: []string{"continuation-token"}},
	})
}

// endpointRoutes returns the routes of the other APIs that share the address of S3. With skipIdentify, the handler
// identifies the caller itself. auditAsRoutine selects the requests whose audit records the log level may hide.
func (g *gateway) endpointRoutes() []route {
	b := g.buckets
	return slices.Concat(
		routesAt(request.Control, []route{
			// Tags of buckets.
			{method: "GET", op: "ListTagsForResource", auditAsRoutine: always, handle: b.ListTagsForResource},
			{method: "POST", op: "TagResource", handle: b.TagResource},
			{method: "DELETE", op: "UntagResource", params: []string{"tagKeys"}, action: "s3:UntagResource",
				handle: b.UntagResource},
		}),
		routesAt(request.Site, []route{
			// Websites in buckets.
			{method: "GET HEAD", op: "GetWebsite", auditAsRoutine: always, action: "s3:GetObject",
				identify: skipIdentify, handlerAuthorizes: "only the handler knows which object it serves",
				handle: g.websites.Serve},

			// Preflight requests of browsers.
			{method: "OPTIONS", op: "CORSPreflight", public: true, auditAsRoutine: always, handle: b.Preflight},
		}),
		routesAt(request.IAM, []route{
			// IAM and STS, whose operations are in package iam.
			{method: "GET POST", op: "IAM", identify: skipIdentify,
				handlerAuthorizes: "the action is among the parameters", auditAsRoutine: changesNoIdentity,
				handle: g.serveIAM},
		}),
		routesAt(request.MinIOAdmin, []route{
			// MinIO's admin API, whose operations are in package admin.
			{method: "GET PUT POST DELETE", op: "MinIOAdmin", handlerAuthorizes: "each path has its own action",
				auditAsRoutine: readsWithoutExport, handle: g.minIO.Serve},
		}),
		routesAt(request.Scrape, []route{
			{method: "GET", op: "GetMetrics", auditAsRoutine: always, action: "admin:Prometheus",
				identify: g.minIO.IdentifyScraper, handle: g.minIO.GetMetrics},
		}),
	)
}
