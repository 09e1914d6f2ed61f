package s3xml

import "encoding/xml"

// WebsiteConfiguration is the body of the website operations, in requests and responses. Pointers are
// nil if the element is missing.
type WebsiteConfiguration struct {
	XMLName               xml.Name               `xml:"http://s3.amazonaws.com/doc/2006-03-01/ WebsiteConfiguration"`
	RedirectAllRequestsTo *RedirectAllRequestsTo `xml:"RedirectAllRequestsTo"`
	IndexDocument         *IndexDocument         `xml:"IndexDocument"`
	ErrorDocument         *ErrorDocument         `xml:"ErrorDocument"`
	RoutingRules          *RoutingRules          `xml:"RoutingRules"`
}

// RedirectAllRequestsTo sends all requests to another host.
type RedirectAllRequestsTo struct {
	HostName string `xml:"HostName"`
	Protocol string `xml:"Protocol,omitempty"`
}

// IndexDocument names the page of a folder.
type IndexDocument struct {
	Suffix string `xml:"Suffix"`
}

// ErrorDocument names the page for client errors.
type ErrorDocument struct {
	Key string `xml:"Key"`
}

// RoutingRules is the list of rules. The first one that applies is used.
type RoutingRules struct {
	Rules []RoutingRule `xml:"RoutingRule"`
}

// RoutingRule redirects the requests that meet the condition.
type RoutingRule struct {
	Condition *RoutingCondition `xml:"Condition"`
	Redirect  *RoutingRedirect  `xml:"Redirect"`
}

// RoutingCondition contains one or two conditions, which must both be met.
type RoutingCondition struct {
	KeyPrefixEquals             *string `xml:"KeyPrefixEquals"`
	HTTPErrorCodeReturnedEquals *int    `xml:"HttpErrorCodeReturnedEquals"`
}

// RoutingRedirect holds the parts of the URL that change.
type RoutingRedirect struct {
	Protocol             string  `xml:"Protocol,omitempty"`
	HostName             string  `xml:"HostName,omitempty"`
	ReplaceKeyPrefixWith *string `xml:"ReplaceKeyPrefixWith"`
	ReplaceKeyWith       *string `xml:"ReplaceKeyWith"`
	HTTPRedirectCode     *int    `xml:"HttpRedirectCode"`
}
