package objects

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// GetObject handles GET of an object, or of a part of it. HEAD returns the same headers.
func (s *Service) GetObject(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	return s.SendObject(w, r, on, http.StatusOK)
}

// SendObject responds to a GET or HEAD with an object. status is 200, except for the error page of a website.
func (s *Service) SendObject(w http.ResponseWriter, r *request.Request, on *request.Resource, status int) error {
	o, v, err := s.openObject(w, r, on)
	if err != nil {
		return err
	}
	if status == http.StatusOK {
		status = v.status // 206 for a range
	}
	if v.n == 0 || r.Method == http.MethodHead {
		w.WriteHeader(status)
		return nil
	}
	// A large download gives back the request's memory, and waits for the memory of each piece instead.
	r.BeginDownload(v.n)
	body, err := s.Encryption.Read(r.Context(), o, v.key, v.off, v.n)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	// The status is sent only once reading has begun, so that an unreadable object is a 503 and not a broken 200.
	if err := body.Ready(); err != nil {
		return err
	}
	w.WriteHeader(status)
	_, err = body.WriteTo(w)
	return err
}

// view is the part of an object that a request reads.
type view struct {
	span
	status int                     // 200 or 206
	part   *client.Part            // selected by number
	key    *encryption.CustomerKey // that the object needs; nil for none
}

// openObject prepares the response to a GET or HEAD: it looks up the object, checks the conditions and sets the
// headers. The view says which bytes to send, and with which status.
func (s *Service) openObject(w http.ResponseWriter, r *request.Request,
	on *request.Resource) (client.Object, view, error) {
	isAnonymous := s.Access.Secure && r.Auth.Kind == sigv4.Anonymous
	if isAnonymous && overridesHeaders(r.Query) {
		return client.Object{}, view{}, s3err.InvalidRequest.With(
			"Request specific response headers cannot be used for anonymous GET requests.")
	}
	o, err := s.Access.Lookup(r, on)
	if err != nil {
		s.Buckets.FindCORS(r, on) // for the header Vary, because an error can be cached too
		return o, view{}, err
	}
	r.Record.Transferred(o.Size)
	key, err := s.Encryption.ReaderKey(r, request.CustomerPrefix, &o)
	if err != nil {
		return o, view{}, err
	}
	h := w.Header()
	setValidators(h, &o)
	conditions := request.ReadConditions(r.Header, "", r.Start)
	switch failed := request.FailedCondition(conditions, &o); failed {
	case "": // all conditions hold
	case "If-None-Match", "If-Modified-Since":
		// A 304 has no Content-Type. It is set only for frontend.Writer, which decides by the type whether browsers
		// need a sandbox, and then removes the header.
		h["Content-Type"] = []string{cmp.Or(r.Query.Get("response-content-type"), o.Meta.Headers["Content-Type"])}
		return o, view{}, s3err.NotModified
	default:
		return o, view{}, s3err.PreconditionFailed.WithField("Condition", failed)
	}
	v, err := selectView(r, &o)
	if err != nil {
		return o, v, err
	}
	v.key = key
	setObjectHeaders(h, &o)
	lockErr := s.setLockHeaders(h, r, on, &o)
	tagsErr := s.setTagsHeader(h, r, on, &o)
	if err := cmp.Or(lockErr, tagsErr); err != nil {
		return o, v, err
	}
	readsCurrentVersion := r.Query.Get("versionId") == "" && r.Folder.At.IsZero()
	if readsCurrentVersion {
		s.Buckets.SetExpiration(h, r, &o)
	}
	setRequestedChecksums(h, r, &o, v)
	h["Content-Length"] = []string{strconv.FormatInt(v.n, 10)}
	if v.status == http.StatusPartialContent {
		h["Content-Range"] = []string{v.contentRange(o.Size)}
	}
	if err := overrideHeaders(h, r); err != nil {
		return o, v, err
	}
	return o, v, nil
}

// setValidators sets the headers that a 304 response includes too.
func setValidators(h http.Header, o *client.Object) {
	if o.ETag != "" {
		h["Etag"] = []string{request.Quote(o.ETag)}
	}
	h["Last-Modified"] = []string{o.Modified.UTC().Format(http.TimeFormat)}
	request.SetVersionHeader(h, o)
	for _, name := range [...]string{"Cache-Control", "Expires"} { // RFC 9110 §15.4.5
		if v, ok := o.Meta.Headers[name]; ok {
			h[name] = []string{request.HeaderValue(v)}
		}
	}
}

var bytesUnit = []string{"bytes"}

// setObjectHeaders sets the headers that are stored with the object.
func setObjectHeaders(h http.Header, o *client.Object) {
	h["Accept-Ranges"] = bytesUnit
	for name, value := range o.Meta.Headers {
		h[name] = []string{request.HeaderValue(value)}
	}
	if h["Content-Type"] == nil {
		h["Content-Type"] = binaryType
	}
	for name, value := range o.Meta.Metadata {
		// In lower case, as S3 sends them: boto3 does not change the name.
		h["x-amz-meta-"+name] = []string{request.HeaderValue(value)}
	}
	if c := o.Meta.StorageClass; c != "" && c != request.DefaultStorageClass {
		h["X-Amz-Storage-Class"] = []string{c}
	}
	request.SetEncryptionHeaders(h, o.Encryption)
	if n := len(o.Meta.Tags); n > 0 {
		h["X-Amz-Tagging-Count"] = []string{strconv.Itoa(n)}
	}
	if o.Imported {
		h["X-Amz-Replication-Status"] = []string{"REPLICA"}
	} else if o.ReplicationStatus != "" {
		h["X-Amz-Replication-Status"] = []string{o.ReplicationStatus}
	}
	if n := o.Parts.Len(); n > 0 {
		h["X-Amz-Mp-Parts-Count"] = []string{strconv.Itoa(n)}
	}
}

// setTagsHeader sends the tags to a caller who asks as "mc mirror --preserve" does, and may read them.
func (s *Service) setTagsHeader(h http.Header, r *request.Request, on *request.Resource, o *client.Object) error {
	if len(o.Meta.Tags) == 0 || r.Header.Get("X-Amz-Tagging-Directive") != "ACCESS" {
		return nil
	}
	may, err := s.Access.MayRead(r, on, "s3:GetObjectTagging", o.Bucket, o)
	if err != nil || !may {
		return err
	}
	tags := url.Values{}
	for name, value := range o.Meta.Tags {
		tags.Set(name, value)
	}
	h["X-Amz-Tagging"] = []string{tags.Encode()}
	return nil
}

var binaryType = []string{request.DefaultContentType}

// override is a response-* parameter with the header that it replaces.
type override struct{ param, header string }

var overrides = [...]override{
	{"response-content-type", "Content-Type"},
	{"response-content-language", "Content-Language"},
	{"response-expires", "Expires"},
	{"response-cache-control", "Cache-Control"},
	{"response-content-disposition", "Content-Disposition"},
	{"response-content-encoding", "Content-Encoding"},
}

// overridesHeaders reports whether q replaces headers. Only signed requests may do so.
func overridesHeaders(q url.Values) bool {
	return slices.ContainsFunc(overrides[:], func(o override) bool { return q.Has(o.param) })
}

// overrideHeaders applies response-* parameters. It refuses values that are not valid in a
// header.
func overrideHeaders(h http.Header, r *request.Request) error {
	for _, o := range overrides {
		v := r.Query.Get(o.param)
		if v == "" {
			continue
		}
		if !request.HeaderText(v) {
			return s3err.Argument(o.param, v, "Header value cannot be represented.")
		}
		h[o.header] = []string{v}
	}
	return nil
}
