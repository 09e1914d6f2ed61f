// Package shorttext fits texts of unknown length and encoding into messages, which protobuf refuses unless they are
// valid UTF-8.
package shorttext

import "strings"

// Cut returns text in at most limit bytes. If it cuts, these include the ending. Each run of invalid bytes becomes
// "?", and so does a character that is cut in two.
//
// om stores the results while it applies its log, so they must never change.
func Cut(text string, limit int, ending string) string {
	if len(text) > limit {
		text = text[:limit-len(ending)] + ending
	}
	return strings.ToValidUTF8(text, "?")
}
