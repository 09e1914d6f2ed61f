// Package s3g serves the S3 API. It has no state of its own and reaches the store through the
// interface Store, which *client.Client implements.
//
// A request passes through frontend (connection, limits), gateway.go (ServeHTTP), parse_url.go (URL),
// routes.go (the table of all operations), package access, and its handler in package objects or
// buckets, in a file with the name of what it handles, such as objects/get.go. DESIGN.md lists what
// the gateway guarantees.
package s3g

import (
	"cmp"
	"errors"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/tracing"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/access/guessing"
	"github.com/mini-ozone/mini-ozone/s3g/buckets"
	"github.com/mini-ozone/mini-ozone/s3g/console"
	"github.com/mini-ozone/mini-ozone/s3g/console/api"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/history"
	"github.com/mini-ozone/mini-ozone/s3g/objects"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// gateway is the S3 API as an http.Handler.
type gateway struct {
	cfg        Config
	store      storage.Store
	access     *access.Control
	encryption *encryption.Service
	buckets    *buckets.Service
	objects    *objects.Service
	consoleAPI *api.Service
	history    *history.Service
	log        zerolog.Logger
	auditLog   zerolog.Logger // log, unless the audit log has a destination of its own
	metrics    *metrics
	optional

	rows                 []row
	rowOf                map[string]*row // by operation
	selectors            map[string]bool
	auditedOnlyIfDecided map[string]bool // operations that the audit log records only if there was a decision
	router               *router
	endpoints            []request.Endpoint
	afterResponse        []func(*request.Outcome) // called after each response
	admission            *frontend.Admission
	health               *health
	console              *console.Console
	denialLogLimit       *frontend.FailureLog // requests of users
	strangerLogLimit     *frontend.FailureLog // unauthenticated requests

	proxyWarning sync.Once
}

// newGateway creates the services that handle requests, and the routes to them. It does not listen yet.
func newGateway(cfg Config, store storage.Store, m *metrics, log zerolog.Logger) (*gateway, error) {
	// Handlers get a wrapped store, which adds virtual keys: the folders below .snapshot/, and Veeam's documents.
	base := store
	store = &history.Store{Store: withOptionalObjects(base), Base: base}
	cfg.CacheBytes = cfg.Memory.Documents()
	control, err := access.New(cfg.Security, store, guessing.NewBrake(cfg.MaxDelayed(), log))
	if err != nil {
		return nil, err
	}
	g := &gateway{
		cfg: cfg, store: store, log: log, auditLog: log, metrics: m, access: control,
		encryption:       encryption.New(cfg.MasterKeys, store, control),
		admission:        frontend.NewAdmission(cfg.Config),
		health:           &health{},
		console:          console.New(cfg.Secure, cfg.Region, cfg.PublicURL),
		denialLogLimit:   &frontend.FailureLog{Kind: "denied"},
		strangerLogLimit: &frontend.FailureLog{Kind: "unauthenticated"},
	}
	g.buckets = buckets.New(cfg.Defaults, store, control, g.encryption, log)
	g.objects = &objects.Service{Store: store, Access: control, Encryption: g.encryption, Buckets: g.buckets,
		Aborted: objects.NewAbortedUploads(), Classes: cfg.Classes}
	g.consoleAPI = &api.Service{Store: store, Access: control, Encryption: g.encryption}
	g.history = &history.Service{Store: base, Access: control, DefaultOwnership: cfg.ObjectOwnership}
	g.optional = newOptional(g)
	g.buildRouteTable()
	g.endpoints = []request.Endpoint{
		g.websites.Endpoint(), g.bucketTagsAPI(), g.minIO.Endpoint(), g.minIO.MetricsEndpoint(), g.iamAPI(),
	}
	g.afterResponse = []func(*request.Outcome){
		g.count, endSpan, g.logRequest, g.accessLogs.AddRequest, g.audit, g.noteUse, g.minIO.AddRequest,
	}
	g.selectors = selectors(g.rows)
	g.router = newRouter(g.rows)
	return g, nil
}

// buildRouteTable creates the rows and their metrics, and settles how each operation identifies its caller.
func (g *gateway) buildRouteTable() {
	g.rows = g.routes()
	g.rowOf = map[string]*row{}
	g.auditedOnlyIfDecided = map[string]bool{}
	for i := range g.rows {
		row := &g.rows[i]
		g.metrics.add(row.op)
		g.rowOf[row.op] = row
		if row.level == request.Scrape && g.cfg.PublicMetrics {
			row.public = true
		}
		bySignature := !row.public && row.identify == nil
		// The audit log records all requests that are identified by their signature. It records the others only if they
		// get as far as a decision about permissions.
		g.auditedOnlyIfDecided[row.op] = !bySignature
		if bySignature {
			row.identify = g.access.Authenticate
		} else if row.public {
			row.identify = skipIdentify
		}
	}
}

// ServeHTTP responds to an S3 request, or to a request for the web console.
func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b := g.admission.NewBody(w, r)
	if page := g.consolePage(r); page != nil {
		page.ServeHTTP(w, r)
	} else if !g.serveHealth(w, r) {
		g.serveRequest(w, r, b)
	}
	b.Finish()
}

// serveRequest does what all requests have in common: route, respond, log. b is nil for
// a request without a body.
func (g *gateway) serveRequest(hw http.ResponseWriter, hr *http.Request, b *frontend.Body) {
	id := frontend.NewRequestID()
	w := g.admission.NewWriter(hw, hr, id)
	outcome := &request.Outcome{Response: w}
	r := &request.Request{
		Request: hr, Received: hr, ID: id, Start: time.Now(), Incoming: b, Writer: w, Record: outcome,
		Client: g.cfg.Proxies.Client(hr), Region: g.cfg.Region, Budget: new(authz.Budget),
	}
	outcome.Request = r
	// At the address of the console, a stored HTML page could act with the console's credentials. So browsers must open
	// responses from there in a sandbox.
	w.Isolate = g.cfg.Secure && g.hasConsole(hr.Context(), r.Client.Host)
	defer g.finish(outcome)
	g.metrics.inFlight.Inc()
	defer g.metrics.inFlight.Dec()
	defer w.ReleaseMemory()
	ctx, span := tracing.Begin(rpc.WithRequestID(hr.Context(), r.ID), g.cfg.Traces, hr.Header)
	outcome.Span = span
	r.Request = hr.WithContext(ctx)
	r.Host = r.Client.Host // behind a proxy, the host that the client has addressed
	if b != nil {
		r.Body = b
	}
	if err := g.serve(w, r, new(request.Resource)); err != nil {
		g.sendError(w, r, err)
	}
}

// serve finds the operation of a request, and performs it. on collects what is looked up on the way.
func (g *gateway) serve(w *frontend.Writer, r *request.Request, on *request.Resource) error {
	err := g.locate(r)
	g.buckets.AllowOrigin(w, r, on) // also for errors
	if err != nil {
		return err
	}
	if err := g.checkBrowser(w, r, on); err != nil {
		return err
	}
	row, err := g.router.find(r)
	if err != nil {
		// Wrong credentials are reported before an unknown operation.
		if authErr := g.access.Authenticate(r); authErr != nil {
			return authErr
		}
		return err
	}
	r.Op = row.op
	r.Action = row.action
	return g.perform(w, r, row, on)
}

// perform runs the operation of a route: it authenticates the caller, waits for memory, authorizes the request, and
// calls the handler.
func (g *gateway) perform(w http.ResponseWriter, r *request.Request, row *row, on *request.Resource) error {
	if err := row.identify(r); err != nil {
		return err
	}
	if row.handle == nil { // the operation is not implemented
		if g.cfg.Secure && r.Auth.Kind == sigv4.Anonymous {
			return s3err.AccessDenied
		}
		return request.NotImplemented(row.op, row.sub)
	}
	if err := cmp.Or(row.checkParams(r.Query, r.Request), request.CheckHeaders(r)); err != nil {
		return err
	}
	// For a short request to IAM or STS, serveIAM takes these two steps, because the caller is known only after the
	// body has been read.
	if !isShortIAMRequest(r) {
		leave, err := g.takeConnectionShare(r)
		if err != nil {
			return err
		}
		defer leave()
		if err := g.reserveMemory(r); err != nil {
			return err
		}
	}
	// A path below .snapshot/ becomes the real key and a point in time, which is what policies must see.
	if err := g.history.Locate(r); err != nil {
		return err
	}
	// The caller's rights are checked again while a slow body arrives. authorize reads some bodies before it decides,
	// so these checks must know whether there is a decision to repeat.
	decided := false
	if g.cfg.Secure {
		r.Confirm = func(r *request.Request) error { return g.access.Confirm(r, on, decided) }
		r.Revoked = func(r *request.Request) error { return g.access.Revoked(*r, *on, decided) }
	}
	if err := g.authorize(r, row, on); err != nil {
		return err
	}
	decided = row.authorizedByGateway()
	err := row.handle(w, r, on)
	if errors.Is(err, ozerr.EncryptionRequired) {
		// The cache of buckets without default encryption is out of date. The client's next attempt is encrypted.
		g.encryption.Plain.Remove(r.Bucket)
	}
	return err
}

// authorize returns an error if the caller may not use the operation of row on the resource.
func (g *gateway) authorize(r *request.Request, row *row, on *request.Resource) error {
	if !row.authorizedByGateway() {
		return nil
	}
	// Policies can have conditions on what the request's document sets, such as tags, so the document is read first.
	var documentErr error
	if row.gives != nil {
		on.Gives, documentErr = row.gives(r)
	}
	if g.cfg.Secure {
		if err := g.access.AllowOperation(r, on); err != nil {
			return err
		}
	}
	return documentErr // only an authorized caller learns that the document is invalid
}

// authorizedByGateway reports whether the gateway checks the caller's permission before it calls the handler.
// Otherwise the operation is public, or its handler checks the permission.
func (row *row) authorizedByGateway() bool { return !row.public && row.decides == "" }

// finish ends a request: it turns a panic into a 500 response, and updates metrics and logs. It must be deferred.
func (g *gateway) finish(o *request.Outcome) {
	r := o.Request
	w := o.Response
	broken := false
	if p := recover(); p != nil {
		broken = w.Status != 0 // the response has begun, and must not look complete
		// ErrAbortHandler is net/http's way to end a request on purpose, and no bug to log.
		if p != http.ErrAbortHandler { //nolint:errorlint // the value net/http compares
			g.log.Error().Str("request_id", r.ID).Str("op", r.Operation()).Interface("panic", p).
				Bytes("stack", debug.Stack()).Msg("panic in a request handler")
			g.sendError(w, r, s3err.InternalError)
		}
	}
	o.Took = time.Since(r.Start)
	for _, note := range g.afterResponse {
		note(o)
	}
	if broken || w.Abort {
		r.Incoming.Abort() // breaks the connection
	}
}

// sendError sends the error response. If part of another response has been sent already, it breaks
// the connection instead.
func (g *gateway) sendError(w *frontend.Writer, r *request.Request, err error) {
	r.Record.Failed(err)
	if w.Status != 0 { // a status has been sent
		w.Abort = true
		return
	}
	var known *s3err.Error
	if r.Context().Err() != nil && !errors.As(err, &known) { // the request failed because the client has gone
		w.Abort = true
		return
	}
	r.Incoming.Refuse(w.Header()) // tells the client to stop sending a large body
	request.WriteError(w, r, err)
}
