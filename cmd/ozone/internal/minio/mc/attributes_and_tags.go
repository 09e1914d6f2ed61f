package mc

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/tags"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// attribute matches Name=value up to its semicolon. Quotes count only around a whole value, so O'Brien and {"a":1} are
// literal. The groups are the name, and the value if it is in quotes, or else if it is not.
var attribute = regexp.MustCompile(`([^=;]*)(?:=\s*(?:("[^"]*"|'[^']*')\s*|([^;]*)))?(?:;|$)`)

// parameters are what follows a semicolon within the value of a standard header, each after the name of that header.
var parameters = [...]string{
	"Content-Type;Charset", "Content-Type;Boundary", "Content-Type;Codecs",
	"Content-Disposition;Filename", "Content-Disposition;Filename*",
}

// parseAttributes reads texts of the form Name1=value1;Name2="a;b". The names become canonical, as in Cache-Control.
func parseAttributes(texts ...string) (map[string]string, error) {
	attributes := map[string]string{}
	for _, text := range texts {
		open := "" // the previous name, unless a quote has closed its value
		for _, match := range attribute.FindAllStringSubmatch(text, -1) {
			pair := strings.TrimSuffix(match[0], ";")
			name := http.CanonicalHeaderKey(unquote(match[1]))
			value := usertext.Trim(match[3])
			_, isRepeated := attributes[name]
			switch {
			case usertext.Trim(pair) == "":
				continue
			case !strings.Contains(pair, "="):
				return nil, fmt.Errorf("%q is not Name=value; put a value with a semicolon in quotes", pair)
			case slices.Contains(parameters[:], open+";"+name):
				attributes[open] += ";" + pair
				continue
			case name == "":
				return nil, errors.New("a name is missing before =")
			case strings.ContainsAny(name, `"'`):
				return nil, fmt.Errorf(`the name %s has a quote; put quotes only around a value: Name="a;b"`, name)
			case isRepeated:
				return nil, fmt.Errorf("%s has two values", name)
			case slices.Contains(headers[:], name) && strings.IndexAny(value, `"'`) == 0:
				return nil, fmt.Errorf(`a quote is not closed at the end of the value; write %s='a; b="c"'`, name)
			}
			open = name
			if quoted := match[2]; quoted != "" {
				value = quoted[1 : len(quoted)-1]
				open = ""
			}
			attributes[name] = value
		}
	}
	return attributes, nil
}

// parseTags reads key1=value1&key2=value2. Escapes such as %20 work as in a URL, but a + is itself, and spaces around
// keys and values do not count.
func parseTags(text string, isObject bool) (*tags.Tags, error) {
	var pairs []string
	for pair := range strings.SplitSeq(strings.ReplaceAll(text, "+", "%2B"), "&") {
		if key, value, _ := strings.Cut(pair, "="); usertext.Trim(pair) != "" {
			pairs = append(pairs, usertext.Trim(key)+"="+usertext.Trim(value))
		}
	}
	return tags.Parse(strings.Join(pairs, "&"), isObject)
}
