package request

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// AWS's limits on tags.
const (
	MaxTags     = 10
	maxTagKey   = 128 // characters
	maxTagValue = 256

	TooManyTags = "Object tags cannot be greater than 10"
)

// TagsFromHeader parses x-amz-tagging, which has the form of a query.
func TagsFromHeader(h http.Header) (map[string]string, error) {
	raw := h.Get("X-Amz-Tagging")
	if raw == "" {
		return nil, nil
	}
	tags := map[string]string{}
	for pair := range strings.SplitSeq(raw, "&") {
		if pair == "" {
			continue
		}
		name, value, _ := strings.Cut(pair, "=")
		k, nameErr := url.QueryUnescape(name)
		v, valueErr := url.QueryUnescape(value)
		badlyEscaped := nameErr != nil || valueErr != nil
		if badlyEscaped || name == "" {
			return nil, s3err.Argument("x-amz-tagging", Text(raw), "The header 'x-amz-tagging' shall be encoded as "+
				"UTF-8 then URLEncoded URL query parameters without tag name duplicates.")
		}
		if len(tags) == MaxTags {
			return nil, s3err.InvalidTag.With(TooManyTags) // too many tags in an XML body give BadRequest instead
		}
		if err := addTag(tags, k, v); err != nil {
			return nil, err
		}
	}
	return tags, nil
}

// addTag checks a tag and adds it to tags.
func addTag(tags map[string]string, key, value string) error {
	const invalidKey = "The TagKey you have provided is invalid"
	const invalidValue = "The TagValue you have provided is invalid"
	bad := func(msg string) *s3err.Error {
		return s3err.InvalidTag.With(msg).WithField("TagKey", strings.ToValidUTF8(key, "?"))
	}
	switch {
	case key == "", !isValidTagText(key):
		return bad(invalidKey)
	case utf8.RuneCountInString(key) > maxTagKey:
		return bad(invalidKey).WithLimit("%d characters", maxTagKey)
	case !isValidTagText(value):
		return bad(invalidValue).WithField("TagValue", strings.ToValidUTF8(value, "?"))
	case utf8.RuneCountInString(value) > maxTagValue:
		return bad(invalidValue).WithLimit("%d characters", maxTagValue).
			WithField("TagValue", strings.ToValidUTF8(value, "?"))
	case strings.HasPrefix(strings.ToLower(key), "aws:"):
		return bad("System tags cannot be added/updated by requester")
	}
	if _, twice := tags[key]; twice {
		return bad("Cannot provide multiple Tags with the same key")
	}
	tags[key] = value
	return nil
}

// TagMap checks the tags of a document and returns them as a map.
func TagMap(set []s3xml.Tag) (map[string]string, error) {
	tags := map[string]string{}
	for _, t := range set {
		if t.Value == nil {
			return nil, s3err.MalformedXML
		}
		if err := addTag(tags, t.Key, *t.Value); err != nil {
			return nil, err
		}
	}
	return tags, nil
}

// isValidTagText reports whether text consists only of characters that are allowed in the key or value of a tag.
func isValidTagText(text string) bool {
	if !utf8.ValidString(text) {
		return false
	}
	for _, char := range text {
		if !isAllowedInTag(char) {
			return false
		}
	}
	return true
}

// isAllowedInTag reports whether a tag may contain char. AWS allows letters, digits, white space and a few symbols.
func isAllowedInTag(char rune) bool {
	if unicode.IsLetter(char) || unicode.IsNumber(char) {
		return true
	}
	if char == '\v' || char == '\f' { // white space that XML cannot hold, so the tag would be read back changed
		return false
	}
	return unicode.IsSpace(char) || strings.ContainsRune("_.:/=+-@", char)
}

// ReadTagging reads the document of the tagging operations.
func ReadTagging(r *Request) ([]s3xml.Tag, error) {
	doc := new(s3xml.TaggingRequest)
	err := ReadXML(r, doc)
	if errors.Is(err, s3err.MalformedXML) && errors.Is(err, io.EOF) { // the document is empty
		return nil, s3err.MissingRequestBodyError
	}
	if err != nil {
		return nil, err
	}
	if doc.TagSet == nil {
		return nil, s3err.MalformedXML
	}
	return doc.TagSet.Tags, nil
}
