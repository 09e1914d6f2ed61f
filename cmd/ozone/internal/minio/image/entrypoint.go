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

// Healthcheck is the health check of the container image. It returns the exit code: 0 for healthy, and 1 otherwise. A
// container is healthy if its server is ready for requests. It is also healthy if it seems to run only clients: no
// process looks like a server, and /data is unused.
func Healthcheck(ctx context.Context) int {
	// The arguments of the container's main process say which server runs, and on which port. If they cannot be read,
	// storeIsReady tries the default port.
	cmdline, _ := os.ReadFile("/proc/1/cmdline")
	mainArgs := words(string(cmdline))

	// The container may run a single component of a cluster instead of a whole store. Each component has its own health
	// check. Its name is the first or second word of the command, as in "om" or "ozone om".
	for _, arg := range mainArgs[:min(2, len(mainArgs))] {
		if name := filepath.Base(arg); slices.Contains(servers, name) {
			execProgram([]string{name, "healthcheck"}) // replaces this process, and returns only if that fails
			return 1
		}
	}

	rootFS := os.DirFS("/")
	if storeIsReady(ctx, mainArgs) || isClientContainer(rootFS) {
		return 0
	}
	return 1
}

// storeIsReady reports whether a store in this container is ready for S3 requests. mainArgs is the command line of the
// container's main process.
func storeIsReady(ctx context.Context, mainArgs []string) bool {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()

	// A store normally publishes its address in a file.
	for _, store := range discovery.Find(discovery.Dirs(os.Getenv("HOME"))) {
		if ready(ctx, store.S3) {
			return true
		}
	}
	// The store may have no writable folder for that file, so also try the port from its arguments and environment.
	address := "localhost:" + port(mainArgs, os.Getenv)
	return ready(ctx, "http://"+address) || ready(ctx, "https://"+address)
}

// words splits a command line. A script is a single argument that contains the arguments of the server.
func words(cmdline string) []string {
	return strings.FieldsFunc(cmdline, func(r rune) bool { return r <= ' ' || strings.ContainsRune(`"';&`, r) })
}

// isClientContainer reports whether this container runs only mc or a script: no process looks like a server, and
// nothing was written to /data. root is the container's file system.
//
// People also use our image instead of minio/mc. Their containers must not turn unhealthy for lack of a server.
func isClientContainer(root fs.FS) bool {
	// Glob fails only for an invalid pattern.
	cmdlineFiles, _ := fs.Glob(root, "proc/[0-9]*/cmdline")
	dataFiles, _ := fs.Glob(root, "data/[^.]*") // skips hidden files, because the image comes with one
	canSeeProcesses := len(cmdlineFiles) > 0
	if !canSeeProcesses || len(dataFiles) > 0 {
		return false
	}

	// The dot in local.run matches the zero byte between two arguments, or the space in a script.
	serverCommand := regexp.MustCompile(`\b(server|local.run|om|datanode|s3g)\b`)
	for _, name := range cmdlineFiles {
		cmdline, _ := fs.ReadFile(root, name) // the process may have ended
		if serverCommand.Match(cmdline) {
			return false
		}
	}
	return true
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
	if _, port, ok := strings.CutLast(address, ":"); ok {
		return port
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
