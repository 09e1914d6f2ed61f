package s3xml

import "unicode/utf8"

const replacement = "\uFFFD"

// appendEscaped writes s as element text: markup as named entities, and carriage returns as
// references. Characters that XML 1.0 does not allow become U+FFFD: control characters, U+FFFE,
// U+FFFF and bytes that are not UTF-8. (AWS writes references such as &#x1;, which XML does not
// allow either, so that parsers reject the whole document.)
func appendEscaped(b []byte, s string) []byte {
	done := 0 // up to here s is in b
	for i := 0; i < len(s); {
		// A shortcut for most characters: these two ranges have letters, digits and "-./_", but no markup.
		switch c := s[i]; {
		case c > '>' && c < utf8.RuneSelf,
			c >= '(' && c <= ';':
			i++
			continue
		}
		size, escaped := escape(s[i:])
		if escaped != "" {
			b = append(b, s[done:i]...)
			b = append(b, escaped...)
			done = i + size
		}
		i += size
	}
	return append(b, s[done:]...)
}

// escape returns the size of the first character of s, and what replaces it; "" if it is written
// as it is.
func escape(s string) (size int, escaped string) {
	switch c := s[0]; {
	case c >= utf8.RuneSelf:
		r, size := utf8.DecodeRuneInString(s)
		invalidUTF8 := r == utf8.RuneError && size == 1
		forbiddenInXML := r == 0xFFFE || r == 0xFFFF
		if invalidUTF8 || forbiddenInXML {
			return size, replacement
		}
		return size, ""
	case c > '>', c == '\t', c == '\n': // no ASCII character above '>' needs escaping
		return 1, ""
	case c == '&':
		return 1, "&amp;"
	case c == '<':
		return 1, "&lt;"
	case c == '>':
		return 1, "&gt;"
	case c == '"':
		return 1, "&quot;"
	case c == '\r': // parsers would turn a literal one into a line feed
		return 1, "&#xd;"
	case c < ' ': // XML 1.0 forbids the other control characters, even when escaped
		return 1, replacement
	}
	return 1, ""
}
