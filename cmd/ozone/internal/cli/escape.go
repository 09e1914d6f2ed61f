package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
)

// screen is a terminal that receives text only. Control characters are escaped, because those in the name
// or the metadata of an object could change what the terminal shows, or its settings.
type screen struct{ terminal *os.File }

func (s screen) Write(b []byte) (int, error) {
	if _, err := io.WriteString(s.terminal, escapeControls(string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Text returns a writer that escapes control characters if w is a terminal. Files and pipes get everything
// unchanged.
func Text(w io.Writer) io.Writer {
	if !daemon.IsTerminal(w) {
		return w
	}
	return screen{w.(*os.File)}
}

// Raw returns the writer from which Text made w. It is for the content of objects, logs in colour and
// progress bars.
func Raw(w io.Writer) io.Writer {
	if s, ok := w.(screen); ok {
		return s.terminal
	}
	return w
}

// escapeControls writes control characters and invalid UTF-8 as \xNN or \uNNNN.
func escapeControls(text string) string {
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == '\n' || r == '\t':
			b.WriteRune(r)
		case r == unicode.ReplacementChar && !strings.HasPrefix(text[i:], string(unicode.ReplacementChar)):
			// The loop yields the replacement character for a byte that is not valid UTF-8.
			fmt.Fprintf(&b, `\x%02x`, text[i])
		case r < ' ' || r == 0x7f: // the control characters of ASCII
			fmt.Fprintf(&b, `\x%02x`, r)
		case unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// OneLine escapes all control characters, also line breaks. It is for names within messages: otherwise the writer of
// an object could forge a line of the message.
func OneLine(text string) string { return strings.ReplaceAll(escapeControls(text), "\n", `\n`) }

// ShellQuote quotes text as one word on one line for a POSIX shell.
func ShellQuote(text string) string {
	if hasControls := OneLine(text) != text; hasControls { // only the form $'…' has escapes
		return "$'" + escapeBytes(strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(text)) + "'"
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// escapeBytes escapes control characters as OneLine does, but writes their UTF-8 bytes as \xNN where OneLine writes
// \uNNNN. A shell reads \uNNNN only if its locale has that character.
func escapeBytes(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		_, size := utf8.DecodeRuneInString(text)
		character := text[:size]
		text = text[size:]
		escaped := OneLine(character)
		if !strings.HasPrefix(escaped, `\u`) {
			b.WriteString(escaped)
			continue
		}
		for _, c := range []byte(character) {
			fmt.Fprintf(&b, `\x%02x`, c)
		}
	}
	return b.String()
}

// ShellWord quotes text for a shell if that is necessary.
func ShellWord(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:"
	if text != "" && strings.Trim(text, plain) == "" {
		return text
	}
	return ShellQuote(text)
}
