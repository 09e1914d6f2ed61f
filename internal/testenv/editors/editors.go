// Package editors saves a text in the ways that editors and shells do.
package editors

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"unicode/utf16"
)

// Save returns the bytes of text with random line ends, in a random encoding: UTF-8 with or without a byte order mark,
// or UTF-16 with one.
func Save(random *rand.Rand, text string) []byte {
	text = strings.TrimSuffix(text, "\n") + strings.Repeat("\n", random.IntN(3))
	if random.IntN(2) == 0 {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	switch random.IntN(4) {
	case 0:
		return []byte("\uFEFF" + text)
	case 1:
		return UTF16(binary.LittleEndian, "\uFEFF"+text)
	case 2:
		return UTF16(binary.BigEndian, "\uFEFF"+text)
	}
	return []byte(text)
}

// UTF16 encodes text, and adds no byte order mark.
func UTF16(order binary.AppendByteOrder, text string) (content []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		content = order.AppendUint16(content, unit)
	}
	return content
}
