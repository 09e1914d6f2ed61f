package root

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// A pipe can be read only once.
func TestBackupCommandsTakeKeysFromAPipe(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	key, repository := "piped:"+strings.Repeat("A", 43)+"=", t.TempDir()
	store := ozonetest.Start(t, ozonetest.Set("ozone.s3g.sse.keys", key))
	for _, put := range []struct{ path, body string }{{"/docs", ""}, {"/docs/encrypted", "content"}} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, store.Endpoint()+put.path,
			strings.NewReader(put.body))
		req.Header.Set("X-Amz-Server-Side-Encryption", "AES256")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if err := resp.Body.Close(); err != nil {
			t.Fatal(err)
		}
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("PUT %s: got %s, want 200", put.path, resp.Status)
		}
	}
	const password = "-Dmini.backup.password=a-long-password-for-tests"
	must(t, store.OMAddress(), "backup", "run", "--new", "--without-keys", repository, password)
	for command, flags := range map[string][]string{
		"verify": nil, "restore": {"--bucket", "docs", "--endpoint", ozonetest.Start(t).Endpoint()},
	} {
		t.Run(command, func(t *testing.T) {
			file := "-Dozone.s3g.sse.key.file=" + pipeWith(t, key)
			must(t, store.OMAddress(), append([]string{"backup", command, repository, password, file}, flags...)...)
		})
	}
}

// pipeWith returns the path of a pipe that holds a line.
func pipeWith(t *testing.T, line string) string {
	pipe, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pipe.Close() })
	_, err = fmt.Fprintln(writer, line)
	if err := errors.Join(err, writer.Close()); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("/dev/fd/", pipe.Fd())
}
