package objects

import (
	"cmp"
	"io"
	"net/http"
	"net/textproto"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/payload/form"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// PostObject handles POST of a bucket: an upload with an HTML form. The fields correspond to the
// headers of a PUT. The policy in the form is signed and says what its signer allows.
func (s *Service) PostObject(w http.ResponseWriter, r *request.Request, on *request.Resource) (err error) {
	if r.Kept.Form == nil {
		if r.Kept.Form, err = form.Read(r.Request); err != nil {
			return err
		}
	}
	f := r.Kept.Form
	if r.Key, err = formKey(f); err != nil {
		return err
	}
	if err := s.Access.AuthenticateForm(r, f); err != nil {
		return err
	}
	leave, err := s.AdmitSigner(r)
	if err != nil {
		return err
	}
	defer leave()
	limits := payload.Options{MaxSize: request.MaxObject, Algorithm: f.Value("x-amz-checksum-algorithm")}
	if limits.Algorithm != "" && payload.Algorithm(limits.Algorithm) == "" {
		return payload.UnknownAlgorithm()
	}
	if document := f.Value("policy"); document != "" {
		policy, err := form.ParsePolicy(document)
		if err != nil {
			return err
		}
		if err := policy.Check(f, r.Bucket, r.Start); err != nil {
			return err
		}
		limits.MinSize = policy.MinSize
		limits.MaxSize = min(limits.MaxSize, policy.MaxSize)
	}
	// From here on, the form is treated as the equivalent PUT request.
	put, err := formRequest(r, f)
	if err != nil {
		return err
	}
	if err := s.Access.Allow(put, on, put.Action, put.KeyRef()); err != nil {
		return err
	}
	o, err := s.storeObject(w.Header(), put, on, limits)
	if err != nil {
		return err
	}
	return s.respondToForm(w, r, f, o)
}

// formKey returns the object key from the field "key" of a form.
func formKey(f *form.Form) (string, error) {
	key := f.Value("key")
	switch {
	case !f.Has("key"):
		return "", s3err.Argument("key", "",
			"Bucket POST must contain a field named 'key'.  If it is specified, please check the order of the fields.")
	case key == "":
		return "", s3err.Argument("key", "", "User key must have a length greater than 0.")
	}
	return key, request.CheckKey(key)
}

// formRequest returns the PUT request that corresponds to a form.
func formRequest(r *request.Request, f *form.Form) (*request.Request, error) {
	h := http.Header{}
	for _, name := range f.Names() {
		header := formHeader(strings.ToLower(name))
		if header == "" {
			continue
		}
		value := f.Value(name)
		if !request.IsValidHeaderName(header) || !request.IsValidHeaderValue(value) {
			return nil, s3err.Argument(name, value, "Header value cannot be represented.")
		}
		h[header] = []string{value}
	}
	tags, err := formTags(f.Value("tagging"))
	if err != nil {
		return nil, err
	}
	if tags != "" {
		h["X-Amz-Tagging"] = []string{tags}
	}
	// These come from the POST itself. Policies can have conditions on Referer and User-Agent.
	for _, name := range [...]string{"X-Amz-Expected-Bucket-Owner", "Referer", "User-Agent"} {
		if v := r.Header[name]; v != nil {
			h[name] = v
		}
	}
	hr := r.WithContext(r.Context()) // a copy, so that r stays as it is
	hr.Header = h
	hr.Body = io.NopCloser(f.File)
	hr.ContentLength = -1 // a form does not state the size of its file
	put := *r
	put.Request = hr
	return &put, cmp.Or(request.CheckHeaders(&put), request.CheckWriteConditions(&put))
}

// formHeader returns the header that corresponds to a field, "" if there is none.
func formHeader(field string) string {
	switch field {
	case "acl":
		return "X-Amz-Acl"
	case "cache-control", "content-disposition", "content-encoding", "content-language", "content-md5", "content-type",
		"expires",
		"x-amz-sdk-checksum-algorithm", "x-amz-storage-class", "x-amz-website-redirect-location":
		return textproto.CanonicalMIMEHeaderKey(field)
	}
	for _, prefix := range []string{"x-amz-meta-", "x-amz-checksum-", "x-amz-object-lock-",
		"x-amz-server-side-encryption", "x-minio-fanout-", "if-"} {
		if strings.HasPrefix(field, prefix) {
			return textproto.CanonicalMIMEHeaderKey(field)
		}
	}
	return ""
}

// formTags converts the XML of the tagging field to the form of x-amz-tagging.
func formTags(doc string) (string, error) {
	if doc == "" {
		return "", nil
	}
	var set s3xml.Tagging
	if err := s3xml.Unmarshal([]byte(doc), &set); err != nil {
		return "", err
	}
	var pairs []string
	for _, tag := range set.TagSet {
		if tag.Value == nil {
			return "", s3err.MalformedXML
		}
		pairs = append(pairs, url.QueryEscape(tag.Key)+"="+url.QueryEscape(*tag.Value))
	}
	return strings.Join(pairs, "&"), nil
}

// respondToForm sends the response that the form specifies: a redirect or a status. Only 201 has a
// document.
func (s *Service) respondToForm(w http.ResponseWriter, r *request.Request, f *form.Form, o client.Object) error {
	h := w.Header()
	if to := formRedirect(r, f, o); to != "" {
		h["Location"] = []string{to}
		h["Content-Length"] = request.ZeroLength
		w.WriteHeader(http.StatusSeeOther)
		return nil
	}
	location := s.location(r)
	h["Location"] = []string{location}
	switch f.Value("success_action_status") {
	case "200":
		return request.WriteEmpty(w)
	case "201":
		doc := s3xml.Marshal(&s3xml.PostResponse{Location: location, Bucket: r.Bucket, Key: r.Key,
			ETag: request.Quote(o.ETag)})
		return request.WriteDocument(w, http.StatusCreated, request.XMLType, doc)
	}
	return request.WriteNoContent(w)
}

// formRedirect returns the URL to redirect the browser to, "" if the form has no valid one.
func formRedirect(r *request.Request, f *form.Form, o client.Object) string {
	// "redirect" is the old name of the field.
	u, err := url.Parse(cmp.Or(f.Value("success_action_redirect"), f.Value("redirect")))
	if err != nil || u.Host == "" {
		return ""
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return ""
	}
	if u.RawQuery != "" {
		u.RawQuery += "&"
	}
	u.RawQuery += "bucket=" + url.QueryEscape(r.Bucket) + "&key=" + url.QueryEscape(r.Key) + "&etag=" +
		url.QueryEscape(request.Quote(o.ETag))
	return u.String()
}
