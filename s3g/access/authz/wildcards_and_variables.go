package authz

import (
	"cmp"
	"math/big"
	"strings"
	"unicode/utf8"
)

// The wildcards in an expanded pattern. These bytes never occur in UTF-8, so the value of a
// variable is never mistaken for a wildcard.
const (
	star         = "\xff" // *
	questionMark = "\xfe" // ?
)

var wildcards = strings.NewReplacer("*", star, "?", questionMark)

// pattern is text with wildcards and policy variables.
type pattern struct {
	source string     // as in the policy
	vars   []variable // each with the text before it
	end    string     // the text after the last variable; all of it if there is none
}

// fixedText returns the whole text of a pattern that has no variables, in the form that match expects.
func (p pattern) fixedText() string { return p.end }

// variable is ${name} or ${name, 'fallback'} in a pattern.
type variable struct {
	before, name, fallback string
	hasFallback            bool
}

// withWildcards is the argument of newPattern for which * and ? are wildcards.
const withWildcards = true

// newPattern splits source into literal text and variables of the form ${name} or ${name, 'fallback'}. If wild is set,
// * and ? are wildcards. Unless variables is set, ${…} is ordinary text, as in version 2008-10-17 of the policy
// language.
func newPattern(source string, wild, variables bool) pattern {
	p := pattern{source: source}
	// text collects the text since the last variable. Each variable stores the text that precedes it, and p.end stores
	// the remainder. So "home/${user}/docs" becomes one variable with before = "home/", and p.end = "/docs".
	text := strings.Builder{}
	write := func(s string) {
		if wild {
			s = wildcards.Replace(s) // turns * and ? into marker bytes, to tell them from the literal characters
		}
		text.WriteString(s)
	}
	for {
		before, afterOpening, _ := strings.Cut(source, "${")
		name, rest, closed := strings.Cut(afterOpening, "}")
		if !variables || !closed {
			write(source)
			p.end = text.String()
			return p
		}
		write(before)
		source = rest
		// ${*}, ${?} and ${$} are escapes for these characters, so they must not become wildcards.
		if name == "*" || name == "?" || name == "$" {
			text.WriteString(name)
			continue
		}
		v := variable{before: text.String()}
		v.name, v.fallback, v.hasFallback = strings.Cut(name, ",")
		v.name = strings.ToLower(strings.TrimSpace(v.name))
		v.fallback = strings.Trim(strings.TrimSpace(v.fallback), "'")
		p.vars = append(p.vars, v)
		text.Reset()
	}
}

// wildcardPattern returns a pattern with wildcards, but without variables.
func wildcardPattern(source string) pattern { return newPattern(source, true, false) }

// maxExpanded is longer than a policy (20 KiB) and the longest value in a request (32 KiB) together. What follows
// in an expanded pattern makes no difference, because it can no longer match.
const maxExpanded = 1 << 16

// expanded returns the pattern with its variables replaced by their values: "home/${aws:username}/*" becomes
// "home/alice/*". ok is false if a variable has no value.
//
// Many long values could make the result huge, so it stops growing at about maxExpanded bytes. That changes no
// decision: shortened or not, such a pattern is too long to match anything in a request.
func (p *pattern) expanded(keys ConditionKeys) (text string, ok bool) {
	if len(p.vars) == 0 {
		return p.fixedText(), true
	}

	var result strings.Builder
	for i := range p.vars {
		value, hasValue := p.vars[i].value(keys)
		if !hasValue {
			return "", false
		}
		if result.Len() >= maxExpanded {
			continue // only check that the remaining variables have values
		}
		result.WriteString(p.vars[i].before)
		result.WriteString(value)
	}
	result.WriteString(p.end) // the text after the last variable
	return result.String(), true
}

// value returns the text that replaces a policy variable, such as ${aws:username}, in a request. If the request has no
// value or several, the variable's fallback is used. The result is false if that is missing too.
//
// Patterns encode their wildcards as invalid UTF-8. Such bytes in a value are replaced, so they cannot act as
// wildcards.
func (v *variable) value(keys ConditionKeys) (string, bool) {
	var values []string
	if keys != nil {
		values = keys.Values(v.name)
	}
	switch {
	case len(values) != 1:
		return v.fallback, v.hasFallback
	case utf8.ValidString(values[0]): // faster than ToValidUTF8
		return values[0], true
	}
	return strings.ToValidUTF8(values[0], "\uFFFD"), true
}

// match reports whether all of s matches the wildcard pattern p, whose policy variables are already expanded. It cuts
// the parts between the stars off s one by one. It never goes back to an earlier star, which a user's pattern could
// make very slow.
func match(p, s string) bool {
	start, rest, hasStar := strings.Cut(p, star)
	s, ok := cutStart(s, start)
	if !ok || !hasStar {
		return ok && s == ""
	}
	// In "a*b*c*d", a must be at the start and d at the end. For b and c, the first occurrence is always the best.
	middle := ""
	end := rest
	if lastStar := strings.LastIndex(rest, star); lastStar >= 0 {
		middle = rest[:lastStar]
		end = rest[lastStar+1:]
	}
	s, ok = cutEnd(s, end)
	for ok && middle != "" {
		var part string
		part, middle, _ = strings.Cut(middle, star)
		s, ok = cutThrough(s, part)
	}
	return ok
}

// cutStart matches the start of s against part, and returns the rest of s. part is a piece of a pattern without *.
func cutStart(s, part string) (string, bool) {
	for part != "" {
		literal, rest, hasQuestionMark := strings.Cut(part, questionMark)
		after, ok := strings.CutPrefix(s, literal)
		tooShort := hasQuestionMark && after == ""
		if !ok || tooShort {
			return s, false
		}
		s = after
		part = rest
		if hasQuestionMark { // it matches one character
			_, n := utf8.DecodeRuneInString(s)
			s = s[n:]
		}
	}
	return s, true
}

// cutEnd is like strings.CutSuffix, but a ? in part matches any one character. For example, ".?pg" cuts "cat.jpg" to
// "cat". part must not contain a *. The returned text is meaningful only after a match.
func cutEnd(s, part string) (string, bool) {
	if !strings.Contains(part, questionMark) {
		return strings.CutSuffix(s, part)
	}
	// A ? matches a character of any width, so the start of the suffix is found by counting characters.
	at := len(s)
	for range utf8.RuneCountInString(part) {
		_, n := utf8.DecodeLastRuneInString(s[:at])
		at -= n
	}
	rest, ok := cutStart(s[at:], part)
	return s[:at], ok && rest == ""
}

// cutThrough finds the first match of part in text, and returns the text after the match. part may have the wildcard ?,
// but no *. For example, text = "abcde" and part = "b?" give "de".
func cutThrough(text, part string) (after string, found bool) {
	if !strings.Contains(part, questionMark) {
		_, after, found = strings.Cut(text, part)
		return after, found
	}

	// The Shift-And algorithm reads the text once, and tracks all partial matches in one bit set. Bit n is set if the
	// text so far ends with the first n+1 characters of part. In the example, "a" sets no bit, "b" sets bit 0, and "c"
	// moves that bit to position 1, which completes the match.
	partialMatches := new(big.Int)
	positionsOf, partLength := positionMasks(part) // for each character, the positions in part that accept it
	wildcardPositions := positionsOf[questionMark]
	for text != "" {
		_, size := utf8.DecodeRuneInString(text)
		char := text[:size]
		text = text[size:]

		// A character that does not occur in part can only match a ?.
		acceptingPositions := cmp.Or(positionsOf[char], wildcardPositions)

		partialMatches.Lsh(partialMatches, 1)                  // advance every partial match
		partialMatches.SetBit(partialMatches, 0, 1)            // begin a new match at this character
		partialMatches.And(partialMatches, acceptingPositions) // keep the matches that accept the character
		if partialMatches.Bit(partLength-1) == 1 {
			return text, true
		}
	}
	return "", false
}

// positionMasks builds the lookup table for a Shift-And search for part, a piece of a pattern with at least one
// wildcard ?. For each character, the table has a bit mask of the positions in part that accept the character. In
// "a?b", a is accepted at the positions 0 and 1, and b at 1 and 2. length is the number of characters in part.
func positionMasks(part string) (masks map[string]*big.Int, length int) {
	masks = map[string]*big.Int{}
	position := 0
	for part != "" {
		_, size := utf8.DecodeRuneInString(part)
		char := part[:size]
		part = part[size:]

		mask := cmp.Or(masks[char], new(big.Int))
		masks[char] = mask.SetBit(mask, position, 1)
		position++
	}

	// The loop has treated the wildcard ? like any other character. Its positions accept all characters.
	wildcardPositions := masks[questionMark]
	for _, mask := range masks {
		mask.Or(mask, wildcardPositions)
	}
	return masks, position
}

// glob is match for a pattern without variables.
func glob(source, s string) bool {
	return match(wildcardPattern(source).end, s)
}
