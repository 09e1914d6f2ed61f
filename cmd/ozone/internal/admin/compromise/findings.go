package compromise

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

// Class says how urgent a Finding is.
type Class int

// The classes, in the order of the list.
const (
	ToRevert Class = iota // the revocation is not finished
	ToCheck               // only the operator can judge it, or no command reverts it
)

// Finding is a change of the thief that is still in effect.
type Finding struct {
	Class    Class
	Text     string
	Commands []string // lines for a shell
}

// toCheck returns a finding that the operator should look at, but that does not make the revocation fail.
func toCheck(format string, args ...any) Finding {
	return Finding{Class: ToCheck, Text: fmt.Sprintf(format, args...)}
}

// toResolve returns a finding that has no command, but that the operator must resolve to finish the revocation.
func toResolve(format string, args ...any) Finding {
	return Finding{Class: ToRevert, Text: fmt.Sprintf(format, args...)}
}

// finding returns a finding to revert, or one to check if there is no command.
func finding(text string, commands ...string) Finding {
	if len(commands) == 0 {
		return Finding{Class: ToCheck, Text: text}
	}
	return Finding{ToRevert, text, commands}
}

// changedSinceNote returns what a finding says if its command would also revert the work of others.
func changedSinceNote(changedSince bool) string {
	if changedSince {
		return "; somebody else has changed it since"
	}
	return ""
}

// withSubject puts a subject in front of the texts of findings.
func withSubject(subject string, findings []Finding) []Finding {
	for i := range findings {
		findings[i].Text = subject + ": " + findings[i].Text
	}
	return findings
}

// command returns a shell command that runs an operation of the AWS CLI, such as "aws iam create-policy". flags
// alternates between names and values. An attacker may have chosen the values, so they are quoted.
func command(operation string, flags ...string) string {
	words := []string{operation}
	jsonInput := map[string]string{}
	for flag := range slices.Chunk(flags, 2) {
		name := flag[0]
		value := flag[1]
		if looksLikeURL(value) {
			// In a flag, the AWS CLI would replace a value such as file:///etc/passwd with the content of that file. In
			// JSON input, it takes the value literally.
			jsonInput[parameterOf(name)] = value
		} else {
			words = append(words, "--"+name+"="+cli.ShellWord(value))
		}
	}
	if len(jsonInput) > 0 {
		words = append(words, "--cli-input-json", cli.ShellWord(string(encode(jsonInput))))
	}
	return strings.Join(words, " ")
}

// looksLikeURL reports whether value begins with a plain word and "://". A JSON policy that merely contains a URL does
// not qualify, because it has braces and quotes before the "://".
func looksLikeURL(value string) bool {
	scheme, _, hasSeparator := strings.Cut(value, "://")
	if !hasSeparator {
		return false
	}
	isPlainWord := cli.ShellWord(scheme) == scheme // ShellWord quotes any text with special characters
	return isPlainWord
}

// parameterOf returns the name that a flag of the AWS CLI has in the JSON input.
func parameterOf(flag string) (name string) {
	for part := range strings.SplitSeq(flag, "-") {
		name += strings.ToUpper(part[:1]) + part[1:]
	}
	return strings.NewReplacer("ClientId", "ClientID", "OpenId", "OpenID").Replace(name)
}
