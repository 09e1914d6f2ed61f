// Command reasons reads a file with the output of "go test -json", and prints the last lines of each failed test,
// without the logs of servers. Those are so long that the end of a CI log would not show why a test failed.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// maxLines is how many lines of one test are printed.
const maxLines = 6

func main() {
	events, err := os.Open(os.Args[1])
	if err == nil {
		err = printReasons(os.Stdout, events)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// printReasons reads the events of "go test -json" from r, and writes the last messages of each failed test to w.
func printReasons(w io.Writer, r io.Reader) error {
	type test struct{ Package, Test string }
	output := map[test][]string{}
	events := json.NewDecoder(r)
	for {
		var e struct {
			test
			Action, Output string
		}
		if err := events.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		switch lines := output[e.test]; {
		case e.Action == "output" && isMessage(e.Output):
			output[e.test] = append(lines, e.Output)
		case e.Action == "fail" && e.Test != "":
			fmt.Fprintf(w, "%s failed:\n%s", e.Test, strings.Join(lines[max(0, len(lines)-maxLines):], ""))
		}
	}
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
