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

func main() {
	publicroots.Trust()
	code, ok := image.Run(filepath.Base(os.Args[0]), os.Args[1:])
	if !ok {
		code = root.Main(os.Args[1:])
	}
	os.Exit(code)
}
