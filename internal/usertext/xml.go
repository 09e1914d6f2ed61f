package usertext

import (
	"fmt"
	"regexp"

	"golang.org/x/text/encoding/htmlindex"
)

// declaredEncoding matches an XML declaration up to the end of the name of its encoding.
var declaredEncoding = regexp.MustCompile(`^(\s*<\?xml\s[^>]*?encoding\s*=\s*["'])([^"'>]*)`)

var comment = regexp.MustCompile(`(?s)<!--.*?-->`)

var readAsUTF8 = regexp.MustCompile(`(?i)^UTF|ASCII$`)

// ReadXML is ReadFile with DecodeXML.
func ReadXML(path string, limit int64) ([]byte, error) {
	content, err := ReadBytes(path, limit)
	if err != nil {
		return nil, err
	}
	text, err := DecodeXML(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// DecodeXML is Decode for a document that may declare its encoding. The result is UTF-8, and its declaration says so.
// A byte order mark counts more than the declaration, because editors do not update that.
func DecodeXML(content []byte) ([]byte, error) {
	// A file with a mark does not match. One that matches cannot be UTF-16, although .NET often declares that.
	declared := declaredEncoding.FindSubmatch(content)
	if declared != nil && !readAsUTF8.Match(declared[2]) {
		encoding, err := htmlindex.Get(string(declared[2]))
		if err != nil {
			return nil, fmt.Errorf("it declares the unknown encoding %.64q: save it as UTF-8", declared[2])
		}
		if content, err = encoding.NewDecoder().Bytes(content); err != nil {
			return nil, err
		}
	}
	text := Decode(content)
	if !IsText(string(comment.ReplaceAll(text, nil))) {
		return nil, ErrEncoding
	}
	return declaredEncoding.ReplaceAll(text, []byte("${1}UTF-8")), nil
}
