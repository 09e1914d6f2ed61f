package main

import (
	"context"
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"
)

const module = "github.com/mini-ozone/mini-ozone"

// suite is one run of "go test".
type suite struct {
	name string
	what string
	want string
	env  []string
	args []string // of "go test"
	late bool     // goroutines start late
	say  string   // a regular expression for the lines of the output that have figures; "": there are none
}

// testedPackages returns the folders of all packages with tests, in the form ./om/state.
func testedPackages(ctx context.Context) ([]string, error) {
	const format = "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}"
	out, err := exec.CommandContext(ctx, "go", "list", "-f", format, "work").Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	return strings.Fields(strings.ReplaceAll(string(out), module, ".")), nil
}

// fullSuites returns suites that run all tests of the packages, with the long ones and all random cases. Each package
// that runs a store is tested a second time, with goroutines that start late.
func fullSuites(packages []string) []suite {
	var all []suite
	unit := []string{"-p=3"} // many of these tests mostly wait
	for _, folder := range packages {
		name, args := path.Base(folder), []string{"-parallel=3", folder}
		switch folder {
		case "./release", "./internal/coderules", "./integration/search", "./integration/harness": // no stores
			all = append(all, full(name, args))
		case "./integration/backup", "./integration/cluster", "./integration/console", "./integration/containers",
			"./integration/disks", "./integration/guides", "./integration/programs":
			// Their stores are separate programs, which the race detector would not see.
			all = append(all, full(name, args), late(name, args))
		case "./integration/exhaustion": // measures memory
			all = append(all, full(name, args))
		case "./integration/sim", "./integration/chaos", "./integration/lin", "./integration/faults":
			all = append(all, full(name, args), withRace(late(name, args)))
		default:
			unit = append(unit, folder)
		}
	}
	return append(all, full("unit", unit), withRace(late("unit", unit)))
}

func full(name string, args []string) suite {
	return suite{name: name, what: "all tests", want: "no failure", args: slices.Concat([]string{"-timeout=90m"}, args)}
}

func late(name string, args []string) suite {
	s := full(name+"-late", args)
	s.what, s.late = "all tests, with goroutines that start late", true
	return s
}

func withRace(s suite) suite {
	s.what += ", under the race detector"
	s.args = slices.Concat([]string{"-race"}, s.args)
	s.env = []string{"CGO_ENABLED=1", "GORACE=atexit_sleep_ms=0"}
	return s
}
