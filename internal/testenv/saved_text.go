package testenv

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf16"
)

// AsSaved returns files with the lines of text, as editors and shells save them, by a description of each. They differ
// in the encoding, the ends of lines, and the white space that the seed puts around lines.
func AsSaved(t testing.TB, text string) map[string][]byte {
	random := rand.New(rand.NewPCG(Seed(t), 0))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	wide := func(order binary.AppendByteOrder, s string) (content []byte) {
		for _, unit := range utf16.Encode([]rune("\uFEFF" + s)) {
			content = order.AppendUint16(content, unit)
		}
		return content
	}
	files := map[string][]byte{}
	for _, end := range []string{"\n", "\r\n", " \r\n"} { // the last one is from "echo" in cmd.exe
		var lines []string
		for line := range strings.Lines(text) {
			lines = append(lines, strings.TrimSuffix(line, "\n")+pick("", "", " ", "\t"))
		}
		for _, last := range []string{"", end, end + end} {
			s := strings.Join(lines, end) + last
			name := fmt.Sprintf(" with %q after lines and %q at the end", end, last)
			files["UTF-8"+name] = []byte(s)
			files["marked UTF-8"+name] = []byte("\uFEFF" + s)
			files["UTF-16LE"+name] = wide(binary.LittleEndian, s)
			files["UTF-16BE"+name] = wide(binary.BigEndian, s)
		}
	}
	return files
}
