// Package website serves static websites from buckets. This file parses the configuration of
// PutBucketWebsite as AWS does, and determines which key a request is for and where it is
// redirected. serve.go sends the pages.
package website

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// Limits of AWS.
const (
	MaxDocument = 128 << 10 // bytes of a configuration
	maxRules    = 50
)

// Config is the website of a bucket.
type Config struct{ doc s3xml.WebsiteConfiguration }

// Parse parses and checks a WebsiteConfiguration. The errors are AWS's.
func Parse(doc []byte) (*Config, error) {
	c := new(Config)
	if err := s3xml.Unmarshal(doc, &c.doc); err != nil {
		return nil, err
	}
	return c, check(&c.doc)
}

// Marshal returns the XML document of the configuration.
func (c *Config) Marshal() []byte { return s3xml.Marshal(&c.doc) }

// check returns AWS's error for an invalid website configuration. A valid one either redirects all requests, or has an
// index document.
func check(d *s3xml.WebsiteConfiguration) error {
	if all := d.RedirectAllRequestsTo; all != nil {
		switch {
		case d.IndexDocument != nil, d.ErrorDocument != nil, d.RoutingRules != nil:
			return s3err.Argument("RedirectAllRequestsTo", "not null",
				"RedirectAllRequestsTo cannot be provided in conjunction with other Routing Rules.")
		case all.HostName == "" || !validInLocation(all.HostName):
			return s3err.MalformedXML
		}
		return checkProtocol(all.Protocol)
	}
	switch {
	case d.IndexDocument == nil:
		return s3err.Argument("IndexDocument", "null",
			"A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty")
	case d.IndexDocument.Suffix == "" || strings.Contains(d.IndexDocument.Suffix, "/"):
		return s3err.Argument("IndexDocument", d.IndexDocument.Suffix, "The IndexDocument Suffix is not well formed")
	case d.ErrorDocument != nil && d.ErrorDocument.Key == "":
		return s3err.MalformedXML
	case d.RoutingRules == nil:
		return nil
	case len(d.RoutingRules.Rules) == 0:
		return s3err.MalformedXML
	case len(d.RoutingRules.Rules) > maxRules:
		return s3err.InvalidRequest.Withf(
			"%d routing rules provided, the number of routing rules in a website configuration is limited to %d.",
			len(d.RoutingRules.Rules), maxRules)
	}
	for i := range d.RoutingRules.Rules {
		if err := checkRule(&d.RoutingRules.Rules[i]); err != nil {
			return err
		}
	}
	return nil
}

// checkRule returns AWS's error for an invalid routing rule.
func checkRule(r *s3xml.RoutingRule) error {
	to := r.Redirect
	if to == nil {
		return s3err.MalformedXML
	}
	if c := r.Condition; c != nil {
		if c.KeyPrefixEquals == nil && c.HTTPErrorCodeReturnedEquals == nil {
			return s3err.InvalidRequest.With("Condition cannot be empty. " +
				"To redirect all requests without a condition, the condition element shouldn't be present.")
		}
		if code := c.HTTPErrorCodeReturnedEquals; code != nil && !isErrorStatus(*code) {
			return s3err.InvalidRequest.Withf(
				"The provided HTTP error code (%d) is not valid. Valid codes are 4XX or 5XX.", *code)
		}
	}
	if code := to.HTTPRedirectCode; code != nil && !isRedirectStatus(*code) {
		return s3err.InvalidRequest.Withf(
			"The provided HTTP redirect code (%d) is not valid. Valid codes are 3XX except 300.", *code)
	}
	if to.ReplaceKeyPrefixWith != nil && to.ReplaceKeyWith != nil {
		return s3err.InvalidRequest.With("You can only define ReplaceKeyPrefix or ReplaceKey but not both.")
	}
	for _, text := range []string{to.HostName, value(to.ReplaceKeyWith), value(to.ReplaceKeyPrefixWith)} {
		if !validInLocation(text) {
			return s3err.MalformedXML
		}
	}
	return checkProtocol(to.Protocol)
}

func isErrorStatus(code int) bool { return code >= 400 && code <= 599 }

func isRedirectStatus(code int) bool { return code >= 301 && code <= 399 }

func checkProtocol(p string) error {
	known := p == "http" || p == "https"
	if p != "" && !known {
		return s3err.InvalidRequest.With("Invalid protocol, protocol can be http or https. " +
			"If not defined the protocol will be selected automatically.")
	}
	return nil
}

// validInLocation reports whether a Location header can contain s.
func validInLocation(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f })
}

func value(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// Request holds the properties of a request that redirects depend on.
type Request struct {
	Scheme, Host string
	Key          string // the decoded path without its first slash
	Query        string // still escaped
}

// Redirect is a response without a page.
type Redirect struct {
	Status   int
	Location string
}

// Page returns the key of the object to serve for a requested key. For a folder, that is its index document.
func (c *Config) Page(key string) string {
	if isFolderKey(key) {
		return key + c.doc.IndexDocument.Suffix
	}
	return key
}

// isFolderKey reports whether a requested key stands for the root of the website or for a folder in it.
func isFolderKey(key string) bool { return key == "" || strings.HasSuffix(key, "/") }

// Folder returns the key of the index document if key is a folder without its last slash.
func (c *Config) Folder(key string) string { return c.Page(key + "/") }

// ErrorPage returns the key of the page for client errors, "" for none.
func (c *Config) ErrorPage() string {
	if c.doc.ErrorDocument == nil {
		return ""
	}
	return c.doc.ErrorDocument.Key
}

// beforeLookup stands for the error status of a page that has not been looked up yet.
const beforeLookup = 0

// Route returns the redirect that the website's configuration prescribes for req, if there is one.
//
// Some routing rules apply only if the page's lookup has failed with a certain HTTP status, such as 404. lookupStatus
// is that status. If the page has not been looked up yet, pass the constant beforeLookup.
func (c *Config) Route(req Request, lookupStatus int) (_ Redirect, found bool) {
	if destination := c.doc.RedirectAllRequestsTo; destination != nil {
		location := req.location(destination.Protocol, destination.HostName, escape(req.Key))
		return Redirect{Status: http.StatusMovedPermanently, Location: location}, true
	}
	if c.doc.RoutingRules == nil {
		return Redirect{}, false
	}
	for i := range c.doc.RoutingRules.Rules {
		rule := &c.doc.RoutingRules.Rules[i]
		if applies(rule.Condition, req.Key, lookupStatus) {
			return redirect(rule, req), true
		}
	}
	return Redirect{}, false
}

// applies reports whether a rule with condition c applies. Rules about errors apply after the page has been looked up,
// all others before that. failedStatus is the HTTP status of the failed lookup, or beforeLookup.
func applies(c *s3xml.RoutingCondition, key string, failedStatus int) bool {
	if c == nil {
		return failedStatus == beforeLookup
	}
	wanted := beforeLookup
	if c.HTTPErrorCodeReturnedEquals != nil {
		wanted = *c.HTTPErrorCodeReturnedEquals
	}
	return failedStatus == wanted && strings.HasPrefix(key, value(c.KeyPrefixEquals))
}

// redirect returns where the rule r sends the request q.
func redirect(r *s3xml.RoutingRule, q Request) Redirect {
	to := r.Redirect
	path := escape(q.Key)
	switch {
	case to.ReplaceKeyWith != nil:
		path = *to.ReplaceKeyWith
	case to.ReplaceKeyPrefixWith != nil:
		rest := q.Key
		if r.Condition != nil {
			rest = strings.TrimPrefix(rest, value(r.Condition.KeyPrefixEquals))
		}
		path = *to.ReplaceKeyPrefixWith + escape(rest)
	}
	status := http.StatusMovedPermanently
	if to.HTTPRedirectCode != nil {
		status = *to.HTTPRedirectCode
	}
	return Redirect{status, q.location(to.Protocol, to.HostName, path)}
}

// location returns the URL of a path, which can include a query or a fragment of its own: single-page
// applications redirect to "#!/".
func (q Request) location(scheme, host, path string) string {
	to := cmp.Or(scheme, q.Scheme) + "://" + cmp.Or(host, q.Host) + "/" + strings.TrimPrefix(path, "/")
	if q.Query != "" && !strings.ContainsAny(path, "?#") {
		to += "?" + q.Query
	}
	return to
}

// escape returns a key as the path of a URL.
func escape(key string) string {
	return strings.TrimPrefix((&url.URL{Path: "/" + key}).EscapedPath(), "/")
}
