package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Operator runs the command ozone on one store. A command that begins with "aws" goes to the AWS CLI instead.
type Operator struct {
	T     *testing.T
	Flags []string // of ozone
	Env   []string // added to the environment
}

// NewOperator returns the operator of the store that the flags lead to.
func NewOperator(t *testing.T, flags ...string) Operator { return Operator{T: t, Flags: flags} }

// Admin returns the Operator of the store, with further flags.
func (s *Store) Admin(t *testing.T, flags ...string) Operator {
	return NewOperator(t, append(flagsOf(s.Settings), flags...)...)
}

func (o Operator) command(ctx context.Context, line string) *exec.Cmd {
	words := strings.Fields(line)
	if words[0] != "aws" {
		words = slices.Concat([]string{filepath.Join(Programs(o.T), "ozone")}, o.Flags, words)
	}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env = append(os.Environ(), o.Env...)
	return cmd
}

// Try runs a command, whose words are separated by spaces, and returns its standard output.
func (o Operator) Try(command string) (string, error) {
	ctx, cancel := context.WithTimeout(o.T.Context(), time.Minute)
	defer cancel()
	cmd := o.command(ctx, command)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("ozone %s: %w: %s", command, err, stderr.String())
	}
	return string(out), err
}

// Run runs a command that must succeed, and print the given texts.
func (o Operator) Run(command string, want ...string) string {
	o.T.Helper()
	out, err := o.Try(command)
	if err != nil {
		o.T.Fatalf("ozone %v: got error %v, want none\n%v", command, err, out)
	}
	if !ContainsAll(out, want) {
		o.T.Fatalf("ozone %v: want %q in the output, got:\n%v", command, want, out)
	}
	return out
}

// Read runs a command that prints JSON, and reports whether it succeeded.
func (o Operator) Read(command string, into any) bool {
	out, err := o.Try(command)
	return err == nil && json.Unmarshal([]byte(out), into) == nil
}

// Refuses runs a command that must fail, and print the reason on its standard error.
func (o Operator) Refuses(command, why string) {
	o.T.Helper()
	if out, err := o.Try(command); err == nil {
		o.T.Errorf("ozone %v: got no error, want one with %q\n%v", command, why, out)
	} else if !strings.Contains(err.Error(), why) {
		o.T.Errorf("ozone %v: got error %q, want it to contain %q\n%v", command, err, why, out)
	}
}

// Output runs a command without a time limit, and returns its standard output and error as a terminal shows them.
func (o Operator) Output(command string) (string, error) {
	out, err := o.command(o.T.Context(), command).CombinedOutput()
	return string(out), err
}

// Says runs a command that must succeed and have these texts in its Output, which it returns.
func (o Operator) Says(line string, texts ...string) string {
	o.T.Helper()
	out, err := o.Output(line)
	if err != nil {
		o.T.Fatalf("%s: %v\n%s", line, err, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			o.T.Errorf("%s does not say %q:\n%s", line, text, out)
		}
	}
	return out
}

// Fails is like Says, for a command that must fail.
func (o Operator) Fails(line, text string) {
	o.T.Helper()
	if out, err := o.Output(line); err == nil {
		o.T.Errorf("%v: got no error, want a failure with %q\n%v", line, text, out)
	} else if !strings.Contains(out, text) {
		o.T.Errorf("%v: got error %v, want %q in the output:\n%v", line, err, text, out)
	}
}

// SecretOf reads what `ozone s3 getsecret` printed.
func SecretOf(t *testing.T, out string) string {
	t.Helper()
	for line := range strings.Lines(out) {
		if secret, ok := strings.CutPrefix(strings.TrimSpace(line), "awsSecret="); ok {
			return secret
		}
	}
	t.Fatalf("no secret in\n%s", out)
	return ""
}
