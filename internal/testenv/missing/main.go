// Command missing prints what this machine lacks to run the tests of the gate, and the command that installs it.
// With -all it includes what only long tests need. With -packages it prints only the Debian packages, for scripts.
package main

import (
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func main() {
	packages := flag.Bool("packages", false, "print only the names of the missing Debian packages")
	all := flag.Bool("all", false, "include the tools that only long tests need")
	flag.Parse()
	names, debs := testenv.Missing(*all)
	if *packages {
		fmt.Println(strings.Join(debs, " "))
		return
	}
	if len(names) > 0 {
		fmt.Printf(
			"\nSome tests need these tools, which are missing: %s\nTo install them: sudo apt-get install -y %s\n",
			strings.Join(names, ", "), strings.Join(debs, " "))
	}
	if os.Geteuid() != 0 {
		fmt.Println("Tests that mount disks or cut networks were skipped: they must run as root.")
	}
}
