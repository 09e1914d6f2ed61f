package mc

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// wildcards returns a function that reports whether a whole name matches any of the patterns. In a pattern, ? stands
// for one character, and * for any text, including slashes. Both sides are compared in NFC, because macOS stores the
// ü that a user types as two characters.
func wildcards(patterns ...string) func(name string) bool {
	var alternatives []string
	for _, pattern := range patterns {
		valid := string([]rune(norm.NFC.String(pattern))) // a byte that is not UTF-8 becomes U+FFFD, as in names
		alternatives = append(alternatives, strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(valid)))
	}
	expression := regexp.MustCompile("(?s)^(" + strings.Join(alternatives, "|") + ")$")
	return func(name string) bool { return len(patterns) > 0 && expression.MatchString(norm.NFC.String(name)) }
}

// ambiguity returns a function that fails for a name which a pattern matches only in its looseReading. To act on such
// a file might upload or delete what the user means to protect. Other names are no error, so a pattern that matches
// nothing is none either.
func ambiguity(flag string, patterns ...string) func(name string) error {
	matches := wildcards(patterns...)
	var matchesLoosely []func(string) bool
	for _, pattern := range patterns {
		matchesLoosely = append(matchesLoosely, wildcards(looseReading(pattern)...))
	}
	return func(name string) error {
		i := slices.IndexFunc(matchesLoosely, func(match func(string) bool) bool { return match(name) })
		if i < 0 || matches(name) {
			return nil
		}
		var meant []string
		for _, pattern := range looseReading(patterns[i]) {
			meant = append(meant, fmt.Sprintf("%s %q", flag, pattern))
		}
		return fmt.Errorf("the pattern %q is literal except for * and ?, and so misses this name: write %s, "+
			"or ? in place of a character that is part of the names", patterns[i], strings.Join(meant, " "))
	}
}

// looseReading returns the patterns that a text would stand for in shells, rsync, Windows or a list. It is empty if
// the text has no other meaning.
func looseReading(text string) (patterns []string) {
	for _, alternative := range expandBraces(strings.ReplaceAll(unquote(text), `\`, "/")) {
		for _, part := range splitList(alternative) {
			written := unquote(part)
			part = strings.TrimPrefix(strings.TrimPrefix(written, "./"), "/")
			if part != "" && strings.Trim(part, "*/") == "" {
				return nil // nobody means everything by *,v or by */
			}
			if strings.HasSuffix(part, "/") {
				if part == written && part[0] != '*' { // rsync finds such a folder at any depth
					patterns = append(patterns, "*/"+part+"*")
				}
				part += "*"
			}
			if part != "" && part != text {
				patterns = append(patterns, part)
			}
		}
	}
	return patterns
}

// unquote removes the white space around a text, and then one pair of quotes.
func unquote(text string) string { return usertext.Unquote(usertext.Trim(text)) }

// braces matches a shell's alternatives, such as {tmp,log}.
var braces = regexp.MustCompile(`\{[^{}]*,[^{}]*\}`)

func expandBraces(text string) (expanded []string) {
	at := braces.FindStringIndex(text)
	if at == nil {
		return []string{text}
	}
	for choice := range strings.SplitSeq(text[at[0]+1:at[1]-1], ",") {
		expanded = append(expanded, expandBraces(text[:at[0]]+choice+text[at[1]:])...)
	}
	return expanded
}

// The usual entries of a list of patterns: *.tmp, and cache/ or cache/*.
var (
	extensionPattern = regexp.MustCompile(`^\*\.[^/]+$`)
	folderPattern    = regexp.MustCompile(`/\*?$`)
)

// splitList returns the parts of a text that looks like a list. Names often contain a space, also after a comma, as
// in "Smith, John/*". So a space separates only after *.EXTENSION, or between usual entries.
func splitList(text string) []string {
	isPunctuation := func(r rune) bool { return r == ',' || r == ';' }
	words := strings.FieldsFunc(text, func(r rune) bool { return isPunctuation(r) || unicode.IsSpace(r) })
	isUnusual := func(word string) bool {
		return !extensionPattern.MatchString(unquote(word)) && !folderPattern.MatchString(unquote(word))
	}
	switch {
	case !slices.ContainsFunc(words, isUnusual) || extensionPattern.MatchString(words[0]):
		return words
	case strings.Contains(text, ", ") || strings.Contains(text, "; "):
		return []string{text}
	}
	return strings.FieldsFunc(text, isPunctuation)
}
