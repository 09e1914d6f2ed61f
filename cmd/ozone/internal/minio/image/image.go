// Package image contains the programs of our container image besides ozone and the servers: its entry point and health
// check, and sh, curl, mc and the small programs that the compose files for MinIO's images use. They are links to
// ozone.
package image

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/image/coreutils"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/image/curl"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/image/shell"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/mc"
	"github.com/mini-ozone/mini-ozone/internal/memory"
)

// Run runs the program with that name and returns its exit code. ok is false if there is no such program.
func Run(name string, args []string) (code int, ok bool) {
	if name == "entrypoint" {
		return execProgram(Command(args)), true
	}
	// These tools run before signals are caught, so that a signal simply kills them.
	if code, ok := coreutils.Run(name, args); ok {
		return code, true
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	switch {
	case name == "healthcheck":
		return Healthcheck(ctx), true
	case name == "sh" || name == "bash":
		return shell.Main(ctx, args), true
	case name == "curl":
		return curl.Main(ctx, args, os.Stdout, os.Stderr), true
	case name == "mc":
		defer memory.LimitCommand(ctx)()
		return mc.Main(ctx, args, os.Stdin, os.Stdout, os.Stderr, os.Getenv), true
	case shell.HasTool(name):
		return shell.RunTool(ctx, name, args), true
	}
	return 0, false
}
