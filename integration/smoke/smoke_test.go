// Package smoke is the test of the real servers that every "make test" runs. It is a package of its own, because the
// libraries that the other integration tests import take longer to compile than this test takes to run.
package smoke

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// cluster is one om, three datanodes and a gateway.
type cluster interface {
	// gateway returns the host and port of S3, which a restart may change.
	gateway(t *testing.T) string
	// ozone runs the command line and returns its output.
	ozone(t *testing.T, args ...string) string
	// killAndRestart sends SIGKILL to all servers, starts them again, and waits until they are ready.
	killAndRestart(t *testing.T)
}

// TestServers stores objects, finds them with the command line, kills all servers, and reads the objects back.
func TestServers(t *testing.T) {
	bin, err := harness.BuildShared()
	check(t, err)
	t.Run("processes", func(t *testing.T) {
		t.Parallel()
		storeKillAndRead(t, processes{harness.Start(t, harness.Options{Kind: harness.Separate, Bin: bin}), bin})
	})
	t.Run("containers", func(t *testing.T) {
		t.Parallel()
		storeKillAndRead(t, startContainers(t, bin))
	})
}

const (
	bucket   = "smoke"
	partSize = 5 << 20
)

func storeKillAndRead(t *testing.T, c cluster) {
	s3 := connect(t, c)
	check(t, s3.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}))
	objects := map[string][]byte{}
	for key, size := range map[string]int{"small": 100, "medium": 1 << 20, "two-parts": partSize + 1} {
		objects[key] = put(t, s3, key, size)
	}
	listing := c.ozone(t, "sh", "key", "list", "/s3v/"+bucket)
	for key := range objects {
		if !strings.Contains(listing, `"`+key+`"`) {
			t.Errorf("the command line does not list %s:\n%s", key, listing)
		}
	}

	c.killAndRestart(t)
	s3 = connect(t, c)
	objects["after"] = put(t, s3, "after", 1<<20)
	for key, want := range objects {
		if !bytes.Equal(get(t, s3, key), want) {
			t.Errorf("%s has other content than was stored", key)
		}
	}
}

func connect(t *testing.T, c cluster) *minio.Client {
	t.Helper()
	s3, err := minio.New(c.gateway(t), &minio.Options{Creds: credentials.NewStaticV4("thisisakey", "any", "")})
	check(t, err)
	return s3
}

// put stores random bytes and returns them.
func put(t *testing.T, s3 *minio.Client, key string, size int) []byte {
	t.Helper()
	content := make([]byte, size)
	rand.Read(content)
	_, err := s3.PutObject(t.Context(), bucket, key, bytes.NewReader(content), int64(size),
		minio.PutObjectOptions{PartSize: partSize})
	check(t, err)
	return content
}

func get(t *testing.T, s3 *minio.Client, key string) []byte {
	t.Helper()
	object, err := s3.GetObject(t.Context(), bucket, key, minio.GetObjectOptions{})
	check(t, err)
	defer object.Close()
	content, err := io.ReadAll(object)
	check(t, err)
	return content
}

// processes is a cluster on the loopback interface.
type processes struct {
	*harness.Store
	bin string
}

func (p processes) gateway(*testing.T) string { return strings.TrimPrefix(p.Endpoint, "http://") }

func (p processes) ozone(t *testing.T, args ...string) string {
	return run(t, filepath.Join(p.bin, "ozone"), append(args, "--om", p.OMAddress)...)
}

func (p processes) killAndRestart(t *testing.T) {
	p.Kill()
	check(t, p.Start(t.Context()))
}

// run returns the output of a program. It also works in a cleanup, when the context of the test has ended.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
