// Package admin serves the part of MinIO's admin API that "mc admin" and scripts use for users,
// groups, policies, access keys and quotas. Users and policies are those of package iam, which also
// decides who may change them.
//
// It also serves the stream of requests (trace.go), and metrics at MinIO's paths (metrics.go).
//
// Parameters are in the URL and documents are JSON. Those with secrets are encrypted with the secret
// key of the caller.
package admin

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Options are the parts of a gateway that a Service uses.
type Options struct {
	Store   storage.Store
	Access  *access.Control
	S3      http.Handler // the whole gateway, for the requests that imports and exports send
	Metrics http.Handler // the page for Prometheus
	Region  string
	Domains []string // in which buckets have host names

	Replication *replication.Service

	Memory              memory.Budget // of the gateway
	LargeResponseMemory int64         // see frontend.Admission.ReportMemory
}

// Service serves the API.
type Service struct {
	Options
	iam       *iam.Service
	started   time.Time
	followers followers

	turns fairqueue.Queue // see acquireSpareMemory
}

// New returns the service of a gateway.
func New(o Options) *Service { return &Service{Options: o, iam: o.Access.IAM, started: time.Now()} }

// Endpoint is the endpoint of the API.
func (s *Service) Endpoint() request.Endpoint {
	return request.Endpoint{
		Level:      request.MinIOAdmin,
		Recognises: func(r *request.Request) (bool, error) { return s.path(r.Request) != "", nil },
		Document:   errorDocument,
	}
}

// path returns the path of a request to MinIO's admin API, such as v3/info, and "" for other requests.
func (s *Service) path(r *http.Request) string {
	path, ok := strings.CutPrefix(r.URL.Path, "/minio/admin/")
	// MinIO's KMS API counts as the unavailable operation "kms", whose error says what to do instead.
	if strings.HasPrefix(r.URL.Path, "/minio/kms/v1/") {
		path = "v3/kms"
		ok = true
	}
	if !ok {
		return ""
	}
	version, operation, _ := strings.Cut(path, "/")
	isVersion := len(version) == len("v3") && version[0] == 'v'
	if !isVersion || operation == "" {
		return ""
	}
	// The same URL could mean an object in a bucket named minio. Clients of the admin API sign for an empty region,
	// which few clients of S3 do.
	signedForEmptyRegion := strings.Contains(r.Header.Get("Authorization"), "//s3/aws4_request")
	if !signedForEmptyRegion || request.VirtualBucket(r.Context(), r.Host, s.Domains) != "" {
		return ""
	}
	return path
}

// Serve handles a request to MinIO's admin API: it receives the whole request, executes the operation that the path
// names, and sends the result.
func (s *Service) Serve(w http.ResponseWriter, r *request.Request, _ *request.Resource) error {
	path := s.path(r.Request) // such as "v3/add-user"
	opName := strings.TrimPrefix(path, "v3/")
	catchUp := s.Access.TryCatchUpCaller
	if op, known := operations()[opName]; known && op.usesIAMState() {
		catchUp = s.Access.CatchUp
	}
	if err := catchUp(r); err != nil {
		return err
	}
	body, err := s.readBody(r, opName)
	if err != nil {
		return err
	}

	op, err := findOperation(r.Method, path)
	if err != nil {
		return err
	}
	// A call captures the caller's rights. Create it only now, because they may have been revoked during a slow upload.
	c := s.newCall(r)
	c.Body = body
	// The body stays in memory while the response is sent, so it must go on counting against the memory budget.
	r.Writer.KeepMemory(int64(len(body)))

	result, err := c.execute(op)
	c.recordForAudit(opName)
	if err != nil {
		return c.minioError(err)
	}
	return c.respond(w, op, result)
}

// findOperation returns the operation for an HTTP method and a path such as "v3/add-user".
func findOperation(method, path string) (*operation, error) {
	name, isVersion3 := strings.CutPrefix(path, "v3/")
	if !isVersion3 {
		return nil, errVersion
	}
	op, known := operations()[name]
	if !known || op.method != method {
		return nil, unavailable(method, name)
	}
	return &op, nil
}

// readBody reads the body of a request, which must not exceed the size limit of the named operation.
func (s *Service) readBody(r *request.Request, opName string) ([]byte, error) {
	limit, err := s.newCall(r).maxBody(opName)
	if err != nil {
		return nil, err
	}
	return request.ReadBody(r, payload.Options{MaxSize: limit})
}

// recordForAudit tells the audit log whether the call was allowed, and which users, groups and policies it was about.
func (c *call) recordForAudit(opName string) {
	c.AddAuditName("Status", c.Query.Get("status")) // "enabled" or "disabled", if the request sets a status
	c.received.Record.Decided(request.Verdict{
		Action: c.Action, Resource: c.Resource, Decision: c.Decision, Op: opName, Names: c.Names(),
	})
}

// newCall returns the call for a request whose sender has been authenticated.
func (s *Service) newCall(r *request.Request) *call {
	q := s.Access.IAMRequest(r, url.Values{})
	return &call{Service: s, Request: q, received: r, Query: r.Query, ctx: r.Context()}
}

// Sizes of requests, in bytes.
const (
	maxDocument = 256 << 10
	maxImport   = 16 << 20
)

// maxBody returns the size limit for the body of the named operation, in bytes. Only imports may be large. It returns
// AccessDenied if the caller is certain to be denied an import, so that the large body is never read.
func (c *call) maxBody(opName string) (int64, error) {
	op, known := operations()[opName]
	if !known || !isImport(opName) {
		return maxDocument, nil
	}

	// An import needs all of its IAM actions, so a caller who lacks the first will be denied. The rest is checked
	// later.
	firstAction := op.needs[0]
	if !c.iam.Possible(c.Request, firstAction, op.alias) {
		return 0, s3err.AccessDenied
	}
	return maxImport, nil
}

// respond sends the result of a task in the format that the result's type calls for, by default JSON.
//
// Traces and downloads are streamed while they are produced. Any other response is built in memory, and can therefore
// be encrypted as a whole if the operation demands it.
func (c *call) respond(w http.ResponseWriter, op *operation, result any) (err error) {
	var body []byte
	contentType := "application/json"
	switch result := result.(type) {
	case nil: // the response has no document
	case traceStream:
		return c.streamTrace(w, op)
	case download:
		return c.sendDownload(w, result)
	case zipFile:
		body = result
		contentType = "application/zip"
	default:
		body, err = json.Marshal(result)
	}
	if err == nil && op.encrypted {
		body, err = c.withCallersSecret(api.Encrypt, body)
	}
	if err != nil {
		return err
	}
	w.Header()["Cache-Control"] = []string{"no-store"} // it may contain a secret
	return request.WriteDocument(w, cmp.Or(op.status, http.StatusOK), []string{contentType}, body)
}
