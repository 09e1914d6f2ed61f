package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
)

const (
	module = "github.com/mini-ozone/mini-ozone"

	// maxLines is how many lines of a failed test are printed. The logs of its servers are so long that the end of a
	// CI log would not show why the test has failed.
	maxLines = 6
)

// An id names a test or a subtest. Without a name, it stands for the package.
type id struct{ folder, name string }

func (i id) String() string { return strings.TrimSpace(i.folder + " " + i.name) }

func (i id) compare(other id) int { return strings.Compare(i.String(), other.String()) }

func (i id) isTopLevel() bool { return i.name != "" && !strings.Contains(i.name, "/") }

// event is a line of "go test -json".
type event struct {
	Action, Package, Test, Output string
	ImportPath                    string  // instead of Package, in the output of a build
	Elapsed                       float64 // seconds
}

func (e event) id() id {
	path, _, _ := strings.Cut(e.Package+e.ImportPath, " ")
	return id{strings.Replace(path, module, ".", 1), e.Test}
}

// results has what one or more runs of "go test -json" have reported.
type results struct {
	running     map[id]bool       // begun, and neither paused nor ended
	ended       map[id]string     // pass, fail or skip
	messages    map[id][]string   // the last maxLines
	crashes     map[string]string // by folder: the first line of its last panic
	interrupted map[id][]string   // the messages of the tests that an interruption has cut off
}

// readResults reads a file with the output of "go test -json".
func readResults(file string) (results, error) {
	r := results{
		running:     map[id]bool{},
		ended:       map[id]string{},
		messages:    map[id][]string{},
		crashes:     map[string]string{},
		interrupted: map[id][]string{},
	}
	text, err := os.ReadFile(file)
	for line := range bytes.Lines(text) {
		r.add(line)
	}
	return r, err
}

// add records a line of "go test -json", and returns its event. A test that has failed once stays failed.
func (r results) add(line []byte) (e event) {
	if json.Unmarshal(line, &e) != nil {
		return event{} // an interruption has cut the line
	}
	r.trackRunning(e)
	test := e.id()
	if r.ended[test] == "fail" {
		return e
	}
	switch e.Action {
	case "output", "build-output":
		if isMessage(e.Output) {
			lines := append(r.messages[test], e.Output)
			r.messages[test] = lines[max(0, len(lines)-maxLines):]
		}
	case "pass", "fail", "skip":
		r.ended[test] = e.Action
	}
	return e
}

// trackRunning finds the tests for which go test reports no result, because their process has ended. If the process has
// crashed or timed out, its running tests have failed: nobody can tell which of them is to blame.
func (r results) trackRunning(e event) {
	source := e.id()
	switch {
	case strings.HasPrefix(e.Output, "panic: ") || strings.HasPrefix(e.Output, "fatal error: "):
		r.crashes[source.folder] = e.Output
	case e.Action == "run" || e.Action == "cont":
		r.running[source] = true
	case source.name != "" && slices.Contains([]string{"pause", "pass", "fail", "skip"}, e.Action):
		delete(r.running, source)
	case e.Action == "fail":
		for _, test := range r.takeRunning(source.folder) {
			r.ended[test] = "fail"
			r.messages[test] = append(r.messages[test], "    its package ended while it ran\n",
				r.crashes[source.folder])
		}
	case e.Action == "start":
		delete(r.crashes, source.folder)
		for _, test := range r.takeRunning(source.folder) {
			r.interrupted[test] = r.messages[test]
		}
	}
}

// takeRunning returns the running tests of a folder, and forgets that they run.
func (r results) takeRunning(folder string) (tests []id) {
	for test := range r.running {
		if test.folder == folder {
			tests = append(tests, test)
			delete(r.running, test)
		}
	}
	return tests
}

// isMessage reports whether the test has written a line itself, rather than a server or the test runner.
func isMessage(line string) bool {
	line = strings.TrimSpace(line)
	if line == "" {
		return false
	}
	fromRunner := strings.HasPrefix(line, "=== ") || strings.HasPrefix(line, "--- ")
	fromServer := strings.HasSuffix(line, `"}`) || strings.HasSuffix(line, "end of the log:") // servers log JSON
	return !fromRunner && !fromServer
}

// with returns the tests, subtests and packages that have ended with an action, in order.
func (r results) with(action string) []id {
	all := slices.SortedFunc(maps.Keys(r.ended), id.compare)
	return slices.DeleteFunc(all, func(test id) bool { return r.ended[test] != action })
}

// printReasons prints the last messages of each failed test.
func (r results) printReasons(w io.Writer) {
	for _, test := range r.with("fail") {
		if test.name != "" {
			fmt.Fprintf(w, "%s failed:\n%s", test, strings.Join(r.messages[test], ""))
		}
	}
}

// printInterrupted prints the tests that have begun twice. The first time, they may have hung or reported an error.
func (r results) printInterrupted(w io.Writer) {
	for _, test := range slices.SortedFunc(maps.Keys(r.interrupted), id.compare) {
		fmt.Fprintf(w, "Interrupted, and run again: %s\n%s", test, strings.Join(r.interrupted[test], ""))
	}
}

// printSkipped prints the skipped tests below their reasons. Of several subtests of a test, only the first is named.
func (r results) printSkipped(w io.Writer) {
	byReason := map[string][]id{}
	for _, test := range r.with("skip") {
		reason := "no reason is given"
		if lines := r.messages[test]; len(lines) > 0 {
			_, reason, _ = strings.Cut(strings.TrimSpace(lines[len(lines)-1]), ": ") // after the file and the line
		}
		byReason[reason] = append(byReason[reason], test)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		fmt.Fprintf(w, "Skipped: %s\n", reason)
		for tests := byReason[reason]; len(tests) > 0; {
			first := tests[0]
			parent, _, _ := strings.Cut(first.name, "/")
			n := 1
			for n < len(tests) && tests[n].folder == first.folder && strings.HasPrefix(tests[n].name, parent+"/") {
				n++
			}
			if n == 1 {
				fmt.Fprintf(w, "    %s\n", first)
			} else {
				fmt.Fprintf(w, "    %s, and %d more\n", first, n-1)
			}
			tests = tests[n:]
		}
	}
}
