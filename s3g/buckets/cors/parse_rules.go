// Package cors decides which web pages may access a bucket. It parses and checks the rules of
// PutBucketCors as AWS does, and evaluates them for a request.
package cors

import (
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// Limits of AWS.
const (
	MaxDocument = 64 << 10 // bytes of a configuration
	maxRules    = 100
	maxID       = 255 // characters
)

// Rules are the CORS rules of a bucket. The first matching rule applies.
type Rules []s3xml.CORSRule

// Parse parses and checks a CORSConfiguration. The errors are AWS's.
func Parse(doc []byte) (Rules, error) {
	var c s3xml.CORSConfiguration
	if err := s3xml.Unmarshal(doc, &c); err != nil {
		return nil, err
	}
	switch {
	case len(c.Rules) == 0:
		return nil, s3err.MalformedXML
	case len(c.Rules) > maxRules:
		return nil, s3err.InvalidRequest.With("The number of CORS rules should not exceed allowed limit of 100 rules.")
	}
	for i := range c.Rules {
		if err := check(&c.Rules[i]); err != nil {
			return nil, err
		}
	}
	return c.Rules, nil
}

// Open returns rules that allow everything to pages of these origins. Without origins, it returns
// nil.
func Open(origins []string) Rules {
	if len(origins) == 0 {
		return nil
	}
	return Rules{{
		AllowedOrigins: origins,
		AllowedMethods: []string{http.MethodGet, http.MethodPut, http.MethodHead, http.MethodPost, http.MethodDelete},
		AllowedHeaders: []string{"*"},
		ExposeHeaders:  []string{"ETag", "*"},
	}}
}

// Marshal returns the XML document of the rules.
func (rs Rules) Marshal() []byte { return s3xml.Marshal(&s3xml.CORSConfiguration{Rules: rs}) }

// check returns AWS's error for an invalid CORS rule.
func check(r *s3xml.CORSRule) error {
	if len(r.AllowedMethods) == 0 || len(r.AllowedOrigins) == 0 {
		return s3err.MalformedXML
	}
	if len([]rune(r.ID)) > maxID {
		return s3err.MalformedXML.WithLimit("%d characters in the ID of a rule", maxID)
	}
	if r.MaxAgeSeconds != nil && *r.MaxAgeSeconds < 0 {
		return s3err.MalformedXML
	}
	for _, m := range r.AllowedMethods {
		if !IsValidMethod(m) {
			return s3err.InvalidRequest.Withf("Found unsupported HTTP method in CORS config. Unsupported method is %s",
				m)
		}
	}
	if err := checkWildcards("AllowedOrigin", r.AllowedOrigins); err != nil {
		return err
	}
	if err := checkWildcards("AllowedHeader", r.AllowedHeaders); err != nil {
		return err
	}
	for _, v := range r.ExposeHeaders {
		if strings.Contains(v, "*") {
			return s3err.InvalidRequest.Withf(
				"ExposeHeader %q contains wildcard. We currently do not support wildcard for ExposeHeader.", v)
		}
	}
	return nil
}

func checkWildcards(element string, patterns []string) error {
	for _, pattern := range patterns {
		if strings.Count(pattern, "*") > 1 {
			return s3err.InvalidRequest.Withf("%s %q can not have more than one wildcard.", element, pattern)
		}
	}
	return nil
}

// IsValidMethod reports whether rules can allow the HTTP method.
func IsValidMethod(m string) bool {
	switch m {
	case http.MethodGet, http.MethodPut, http.MethodHead, http.MethodPost, http.MethodDelete:
		return true
	}
	return false
}
