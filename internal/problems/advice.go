package problems

import (
	"fmt"
	"slices"
	"strings"
)

// Advice is a text that says what to do.
type Advice struct {
	Text string
	// Commands are those in Text that are safe to paste into a shell, in their order. The console offers them for
	// copying.
	Commands []string
}

// Say formats advice like fmt.Sprintf, and collects the commands of the arguments that are Advice themselves.
func Say(format string, args ...any) Advice {
	advice := Advice{Text: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		if part, ok := arg.(Advice); ok {
			advice.Commands = append(advice.Commands, part.Commands...)
		}
	}
	return advice
}

// Command returns advice that is one command. line has only our own words. What others may have chosen goes into
// names, which follow it: unless each is a plain word, the command is mere text.
func Command(line string, names ...string) Advice {
	return Advice{Text: line, Commands: []string{line}}.withNames(names)
}

// String returns the text.
func (a Advice) String() string { return a.Text }

// Add appends what Say returns.
func (a *Advice) Add(format string, args ...any) { *a = Say("%s%s", *a, Say(format, args...)) }

// WithFlags appends words of our own to advice that ends with a command.
func (a Advice) WithFlags(flags ...string) Advice {
	for _, flag := range flags {
		a = a.withWord(flag, true /* isSafe */)
	}
	return a
}

// withNames appends arguments to advice that ends with a command.
func (a Advice) withNames(names []string) Advice {
	for _, name := range names {
		a = a.withWord(name, isPlainWord(name))
	}
	return a
}

func (a Advice) withWord(word string, isSafe bool) Advice {
	longer := Advice{Text: a.Text + " " + word, Commands: slices.Clone(a.Commands)}
	last := len(a.Commands) - 1
	switch {
	case last < 0 || !strings.HasSuffix(a.Text, a.Commands[last]): // an earlier word was not safe
	case isSafe:
		longer.Commands[last] += " " + word
	default:
		longer.Commands = longer.Commands[:last]
	}
	return longer
}

// isPlainWord reports whether a shell passes name on as one argument, which is not taken for a flag.
func isPlainWord(name string) bool {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./:=,@-"
	isSpecial := func(r rune) bool { return !strings.ContainsRune(plain, r) }
	return name != "" && name[0] != '-' && !strings.ContainsFunc(name, isSpecial)
}
