package server

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

var (
	assignment = regexp.MustCompile(`(?s)^(?:export\s+)?([A-Za-z_][\w.-]*)\s*=\s*(.*)$`)
	// ambiguous matches what is part of an unquoted value for systemd and Docker, but not for a shell: a comment, a
	// second variable, or a continued line.
	ambiguous = regexp.MustCompile(`\s#|\s[A-Z][A-Z0-9]*_[A-Z0-9_]+=|\s\\$`)
)

// parseEnvironmentFile returns the variables in lines such as NAME=value. A value is literal, except for a pair of
// quotes around it. If a name is repeated, the last line counts. Errors never show a value, which may be a secret.
func parseEnvironmentFile(text string) (map[string]string, error) {
	variables := map[string]string{}
	for i, line := range strings.Split(text, "\n") {
		line = usertext.Trim(line)
		isComment := strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";")
		if line == "" || (isComment && !strings.Contains(line, "\r")) { // a lone CR would hide the following lines
			continue
		}
		name, value, err := parseAssignment(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		variables[name] = value
	}
	return variables, nil
}

func parseAssignment(line string) (name, value string, _ error) {
	match := assignment.FindStringSubmatch(line)
	switch {
	case !usertext.IsText(line):
		return "", "", usertext.ErrEncoding
	case strings.ContainsFunc(line, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }):
		return "", "", errors.New("there is a control character, such as a carriage return without a line feed")
	case match == nil || match[1] == "Environment": // a line of a systemd unit
		return "", "", errors.New("want NAME=value")
	}
	name, value = match[1], match[2]
	if inner := usertext.Unquote(value); inner != value {
		return name, inner, nil
	}
	first, _ := utf8.DecodeRuneInString(value)
	if unicode.Is(unicode.Quotation_Mark, first) || ambiguous.MatchString(value) {
		return "", "", fmt.Errorf(`%s needs one pair of plain quotes around its whole value, ' or ", which the value `+
			"does not contain; put comments and other variables on lines of their own", name)
	}
	return name, value, nil
}
