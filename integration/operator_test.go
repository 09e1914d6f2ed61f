package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// operator runs the command ozone on one store.
type operator struct {
	t     *testing.T
	flags []string
}

// newOperator returns the operator of the store that the flags lead to.
func newOperator(t *testing.T, flags ...string) operator { return operator{t, flags} }

// operatorOf returns the operator of a cluster.
func operatorOf(t *testing.T, c *Cluster) operator {
	var flags []string
	for _, d := range c.Settings {
		flags = append(flags, "-D", d)
	}
	return newOperator(t, flags...)
}

// awaitPassedCheck waits until the check passes. Repairs may still be running, but nothing may contradict anything.
func (o operator) awaitPassedCheck() {
	o.t.Helper()
	o.await("the check passes", func() bool {
		out, err := o.try("admin check --read-data")
		if strings.Contains(out, "ERROR") || strings.Contains(out, "MENDED") {
			o.t.Fatalf("the check finds:\n%s", out)
		}
		return err == nil && !strings.Contains(out, "NOTE repairing")
	})
}

// try runs a command, whose words are separated by spaces, and returns its standard output.
func (o operator) try(command string) (string, error) {
	ctx, cancel := context.WithTimeout(o.t.Context(), requestTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(programs(o.t), "ozone"), slices.Concat(o.flags, strings.Fields(command))...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("ozone %s: %w: %s", command, err, stderr.String())
	}
	return string(out), err
}

// run runs a command that must succeed, and print the given texts.
func (o operator) run(command string, want ...string) string {
	o.t.Helper()
	out, err := o.try(command)
	if err != nil || !containsAll(out, want) {
		o.t.Fatalf("ozone %s: %v; want %q in\n%s", command, err, want, out)
	}
	return out
}

// read runs a command that prints JSON, and reports whether it succeeded.
func (o operator) read(command string, into any) bool {
	out, err := o.try(command)
	return err == nil && json.Unmarshal([]byte(out), into) == nil
}

// await waits until done returns true.
func (o operator) await(what string, done func() bool) {
	o.t.Helper()
	began := time.Now()
	defer func() {
		if o.t.Failed() {
			for _, command := range []string{"admin status", "admin container report", "admin container list --all"} {
				o.t.Log(o.try(command))
			}
		}
	}()
	testenv.EventuallyWithin(o.t, healedWithin, what, func() (any, bool) { return nil, done() })
	o.t.Logf("%s after %v", what, time.Since(began).Round(time.Millisecond))
}

// awaitOutput waits until a command prints the given texts.
func (o operator) awaitOutput(command string, want ...string) {
	o.t.Helper()
	o.await(fmt.Sprintf("%q from %s", want, command), func() bool {
		out, _ := o.try(command)
		return containsAll(out, want)
	})
}

func (o operator) awaitStatus(want ...string) {
	o.t.Helper()
	o.awaitOutput("admin status", want...)
}

func containsAll(text string, parts []string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}
