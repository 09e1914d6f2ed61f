package image

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/image/curl"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/mc"
	"github.com/mini-ozone/mini-ozone/internal/discovery"
)

// servers are the servers that have their own programs.
var servers = []string{"om", "datanode", "s3g"}

// Command returns the command line for the arguments that a container was given. People use the image
// in place of MinIO's images, whose arguments do not include the name of the program. So the arguments of
// MinIO's server and of mc work, too. Without arguments the server starts.
func Command(args []string) []string {
	switch {
	case len(args) == 0:
		return []string{"ozone", "server"}
	case mc.HasCommand(args[0]):
		return append([]string{"mc"}, args...)
	}
	if _, err := exec.LookPath(args[0]); err == nil { // a program such as sh; anything else is a command of ozone
		return args
	}
	return append([]string{"ozone"}, args...)
}

// healthTimeout is shorter than that of the image's health check.
const healthTimeout = 4 * time.Second

// Healthcheck returns 0 if the server in this container can serve requests, or if it is not meant to have one, else 1.
func Healthcheck(ctx context.Context) int {
	cmdline, _ := os.ReadFile("/proc/1/cmdline") // without it, the server uses its usual port
	mainArgs := words(string(cmdline))
	// The separate servers have their own health checks. Their name is the first or second word: "om" or "ozone om".
	for _, arg := range mainArgs[:min(2, len(mainArgs))] {
		if name := filepath.Base(arg); slices.Contains(servers, name) {
			execProgram([]string{name, "healthcheck"}) // replaces this process, and returns only if that fails
			return 1
		}
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	for _, store := range discovery.Find(discovery.Dirs(os.Getenv("HOME"))) {
		if ready(ctx, store.S3) {
			return 0
		}
	}
	// A server that has no writable folder for its announcement is found by its arguments.
	address := "localhost:" + port(mainArgs, os.Getenv)
	isReady := ready(ctx, "http://"+address) || ready(ctx, "https://"+address)
	if isReady || onlyClients(os.DirFS("/")) {
		return 0
	}
	return 1
}

// words splits a command line. A script is a single argument that contains the arguments of the server.
func words(cmdline string) []string {
	return strings.FieldsFunc(cmdline, func(r rune) bool { return r <= ' ' || strings.ContainsRune(`"';&`, r) })
}

// onlyClients reports whether this container runs only mc or a script: no process names a server, and nothing was
// written to /data. Such a container replaces one of the image minio/mc, which has no health check to fail.
func onlyClients(root fs.FS) bool {
	processes, _ := fs.Glob(root, "proc/[0-9]*/cmdline") // the pattern is valid
	// The dot in local.run matches the zero byte between two arguments, or the space in a script.
	server := regexp.MustCompile(`\b(server|local.run|om|datanode|s3g)\b`)
	data, _ := fs.Glob(root, "data/[^.]*") // the image itself has a hidden file there
	if len(processes) == 0 || len(data) > 0 {
		return false
	}
	return !slices.ContainsFunc(processes, func(name string) bool {
		cmdline, _ := fs.ReadFile(root, name) // the process may have ended
		return server.Match(cmdline)
	})
}

// port returns the S3 port of "ozone server" with these arguments and variables.
func port(args []string, variable func(string) string) string {
	address := variable("MINIO_ADDRESS")
	if p := variable("MINIO_API_PORT_NUMBER"); address == "" && p != "" {
		address = ":" + p
	}
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, "--address="); ok {
			address = value
		} else if arg == "--address" && i+1 < len(args) {
			address = args[i+1]
		}
	}
	if i := strings.LastIndexByte(address, ':'); i >= 0 {
		return address[i+1:]
	}
	return "9000"
}

// ready asks the server at url. Its certificate need not be valid for localhost.
func ready(ctx context.Context, url string) bool {
	return curl.Main(ctx, []string{"--fail", "--insecure", url + "/minio/health/ready"}, io.Discard, io.Discard) == 0
}

// execProgram replaces this process with the program.
func execProgram(command []string) int {
	path, err := exec.LookPath(command[0])
	if err == nil {
		err = syscall.Exec(path, command, os.Environ())
	}
	fmt.Fprintln(os.Stderr, err)
	return 127 // as a shell does for a missing program
}
