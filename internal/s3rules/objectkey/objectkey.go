// Package objectkey has the rule for the characters of keys. The gateway and the client apply it, and om does not: its
// log may hold earlier keys that break the rule, and must replay with the same results.
package objectkey

import (
	"strings"
	"unicode/utf8"
)

// Rule explains Valid to users.
const Rule = "A key must be valid UTF-8. It cannot contain U+FFFE, U+FFFF, or control characters below U+0020 " +
	"other than tab, LF and CR, because the XML of a listing cannot contain them."

// Valid reports whether a key, or a part of one, is UTF-8 that XML 1.0 allows, as in Ozone.
func Valid(key string) bool {
	for i := range len(key) {
		if c := key[i]; c < ' ' && !strings.ContainsRune("\t\n\r", rune(c)) {
			return false
		}
	}
	hasNoncharacter := strings.Contains(key, "\uFFFE") || strings.Contains(key, "\uFFFF")
	return utf8.ValidString(key) && !hasNoncharacter
}
