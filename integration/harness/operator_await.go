package harness

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// HealedWithin is the time limit for restoring redundancy. Most of it is for the load of
// the machine.
const HealedWithin = 4 * time.Minute

// Await waits until done returns true.
func (o Operator) Await(what string, done func() bool) {
	o.T.Helper()
	began := time.Now()
	defer func() {
		if o.T.Failed() {
			for _, command := range []string{"admin status", "admin container report", "admin container list --all"} {
				o.T.Log(o.Try(command))
			}
		}
	}()
	testenv.EventuallyWithin(o.T, HealedWithin, what, func() (any, bool) { return nil, done() })
	o.T.Logf("%s after %v", what, time.Since(began).Round(time.Millisecond))
}

// AwaitOutput waits until a command prints the given texts.
func (o Operator) AwaitOutput(command string, want ...string) {
	o.T.Helper()
	o.Await(fmt.Sprintf("%q from %s", want, command), func() bool {
		out, _ := o.Try(command)
		return ContainsAll(out, want)
	})
}

// AwaitStatus waits until the status has the given texts.
func (o Operator) AwaitStatus(want ...string) {
	o.T.Helper()
	o.AwaitOutput("admin status", want...)
}

// ContainsAll reports whether the text has all parts.
func ContainsAll(text string, parts []string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

// AwaitPassedCheck waits until the check passes. Repairs may still be running, but nothing may contradict anything.
func (o Operator) AwaitPassedCheck() {
	o.T.Helper()
	o.Await("the check passes", func() bool {
		out, err := o.Try("admin check --read-data")
		if strings.Contains(out, "ERROR") {
			o.T.Fatalf("want no ERROR from the check, got:\n%v", out)
		}
		if strings.Contains(out, "MENDED") {
			o.T.Fatalf("want nothing MENDED by the check, got:\n%v", out)
		}
		return err == nil && !strings.Contains(out, "NOTE repairing")
	})
}
