// Command ozone is the command line of the store: the shell for volumes, buckets
// and keys, administration, load generators and the servers themselves. Names,
// URI forms, output and exit codes are Apache Ozone's.
//
// The package internal/root has the tree of commands. "ozone server" is in internal/server, and calls standalone.Start.
//
// The container image contains only this program and the servers. Its other programs, such as sh, curl
// and mc, are links to this one, which uses the name by which it is called.
package main

import (
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/image"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/root"
	"github.com/mini-ozone/mini-ozone/internal/security/publicroots"
)

// main picks the program to run by the name under which the binary was called, as BusyBox does. In the container image,
// tools such as sh, curl and mc are links to this binary. Any other name runs the ozone command line.
func main() {
	publicroots.Trust() // lets TLS work even on a system without CA certificates

	calledAs := filepath.Base(os.Args[0])
	args := os.Args[1:]
	if exitCode, isTool := image.Run(calledAs, args); isTool {
		os.Exit(exitCode)
	}
	os.Exit(root.Main(args))
}
