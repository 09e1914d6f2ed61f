package theft

import (
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/cli"
)

// Class says how urgent a Finding is.
type Class int

// The classes, in the order of the list.
const (
	Access  Class = iota // may give others access
	Harm                 // may cost objects, or hinder their use
	ToCheck              // no command closes it
)

// Finding is a change of the thief that is still in effect.
type Finding struct {
	Class    Class
	Text     string
	Commands []string // lines for a shell
}

func toCheck(format string, args ...any) Finding {
	return Finding{Class: ToCheck, Text: fmt.Sprintf(format, args...)}
}

func closable(class Class, text string, commands ...string) Finding {
	return Finding{class, text, commands}
}

// about puts a subject in front of the texts of findings.
func about(subject string, findings []Finding) []Finding {
	for i := range findings {
		findings[i].Text = subject + ": " + findings[i].Text
	}
	return findings
}

// command returns a line for a shell. flags are names and values in turn. The thief may have chosen the values.
func command(program string, flags ...string) string {
	for i := 0; i < len(flags); i += 2 {
		program += " --" + flags[i] + "=" + word(flags[i+1])
	}
	return program
}

// word quotes text for a shell if that is necessary.
func word(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:"
	if text != "" && strings.Trim(text, plain) == "" {
		return text
	}
	return cli.ShellQuote(text)
}
