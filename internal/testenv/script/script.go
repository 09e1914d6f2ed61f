// Package script runs tests that are written as text files. A file contains scenarios, and each of them starts with a
// new state:
//
//	== The name of a scenario
//	# Why the result is right.
//	command arguments => output
//
// A command without "=>" must have no output. A scenario ends at its first wrong output.
package script

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Interpreter runs a command of a scenario and returns its output.
type Interpreter func(command, arguments string) string

// Run runs each scenario in the files that match pattern as a subtest, with an interpreter of its own from start.
func Run(t *testing.T, pattern string, start func(*testing.T) Interpreter) {
	files, err := filepath.Glob(pattern)
	if len(files) == 0 {
		t.Fatalf("no files match %s: %v", pattern, err)
	}
	for _, file := range files {
		for _, s := range read(t, file) {
			t.Run(s.name, func(t *testing.T) {
				run := start(t)
				for _, step := range s.steps {
					command, arguments, _ := strings.Cut(step.input, " ")
					if got := run(command, arguments); got != step.output {
						t.Fatalf("%s:%d: %s\n got: %s\nwant: %s", file, step.line, step.input, got, step.output)
					}
				}
			})
		}
	}
}

type scenario struct {
	name  string
	steps []step
}

type step struct {
	line          int
	input, output string
}

// read parses the scenarios of a file.
func read(t *testing.T, file string) (scenarios []*scenario) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(string(text), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		name, heading := strings.CutPrefix(line, "== ")
		switch {
		case heading:
			scenarios = append(scenarios, &scenario{name: name})
		case len(scenarios) == 0:
			t.Fatalf("%s:%d: a command before the first scenario", file, i+1)
		default:
			input, output, _ := strings.Cut(line, "=>")
			s := scenarios[len(scenarios)-1]
			s.steps = append(s.steps, step{i + 1, strings.TrimSpace(input), strings.TrimSpace(output)})
		}
	}
	return scenarios
}
