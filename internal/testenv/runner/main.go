// Command runner serves the Makefile's test targets, in the root of the repository. See docs/internals/testing.md.
//
//	runner folders SIZE...  prints the folders that have tests of these sizes
//	runner names SIZE       prints a pattern for "go test -run" that matches the tests of a size
//	runner reasons FILE     prints why the tests in this output of "go test -json" have failed
//	runner all [FLAG...]    runs every test once, with these flags of "go test"
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/mini-ozone/mini-ozone/internal/testenv/sizes"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return errors.New("usage: runner folders|names|reasons|all")
	}
	command, args := args[0], args[1:]
	switch command {
	case "all":
		return runAll(ctx, os.Stdout, args)
	case "reasons":
		r, err := readResults(strings.Join(args, " "))
		if err == nil {
			r.printReasons(os.Stdout)
		}
		return err
	case "folders", "names":
		tests, err := sizes.List(ctx, ".")
		if err != nil {
			return err
		}
		var folders, names []string
		for _, test := range tests {
			if slices.Contains(args, string(test.Size)) {
				folders = append(folders, test.Folder)
				names = append(names, test.Name)
			}
		}
		if command == "names" {
			fmt.Println(exactly(names))
		} else {
			fmt.Println(strings.Join(distinct(folders), "\n"))
		}
		return nil
	}
	return fmt.Errorf("there is no command %q", command)
}

// exactly returns a pattern for -run or -skip that matches only the tests with these names.
func exactly(names []string) string {
	return "^(" + strings.Join(distinct(names), "|") + ")$"
}

func distinct(words []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(words)))
}
