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
	ended    map[id]string   // pass, fail or skip
	messages map[id][]string // the last maxLines
}

// readResults reads a file with the output of "go test -json".
func readResults(file string) (results, error) {
	r := results{ended: map[id]string{}, messages: map[id][]string{}}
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
	all := slices.SortedFunc(maps.Keys(r.ended), func(a, b id) int { return strings.Compare(a.String(), b.String()) })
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
