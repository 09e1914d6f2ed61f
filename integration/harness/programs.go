package harness

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"
)

// modulePath is the import path of this module. The programs are in folders below cmd.
const modulePath = "github.com/mini-ozone/mini-ozone"

// servers are the programs of a cluster.
var servers = []string{"om", "datanode", "s3g"}

// Build compiles om, datanode and s3g into dir as `make build` does, with further flags for the go
// command such as "-tags=failpoints".
func Build(ctx context.Context, dir string, flags ...string) error {
	return compile(ctx, dir, servers, flags...)
}

// compile builds programs without symbol tables, which links faster.
func compile(ctx context.Context, dir string, programs []string, flags ...string) error {
	args := append([]string{"build", "-ldflags", "-s -w", "-o", dir + string(filepath.Separator)}, flags...)
	for _, program := range programs {
		args = append(args, modulePath+"/cmd/"+program)
	}
	_, err := GoCommand(ctx, args...)
	return err
}

// Programs returns the folder with ozone, om, datanode and s3g. A test that calls it is medium or long.
func Programs(t testing.TB) string {
	t.Helper()
	dir, err := BuildShared()
	check(t, err)
	return dir
}

// BuildShared returns the folder that MINI_OZONE_BIN names, or else builds the programs in a folder below bin/test.
// The tests of all packages share that folder, so the go command links a program only after a change.
func BuildShared() (dir string, err error) { return buildShared() }

var buildShared = sync.OnceValues(func() (string, error) {
	if dir := os.Getenv("MINI_OZONE_BIN"); dir != "" {
		return dir, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	root, err := moduleRoot(ctx)
	if err != nil {
		return "", err
	}
	// Other flags give other programs, such as those of the search whose goroutines start late.
	dir := fmt.Sprintf("%s/bin/test/%08x", root, crc32.ChecksumIEEE([]byte(os.Getenv("GOFLAGS"))))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	unlock, err := lockFile(dir+".lock", syscall.LOCK_EX)
	if err != nil {
		return "", err
	}
	defer unlock()
	return dir, compile(ctx, dir, append([]string{"ozone"}, servers...), "-buildvcs=false")
})
