package ozonetest_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestFromAnotherModule runs the example in a module of its own, which gets the original badger.
func TestFromAnotherModule(t *testing.T) {
	testenv.Long(t)
	const script = `root=$(dirname "$PWD") module=github.com/mini-ozone/mini-ozone
		cp ../go.mod ../go.sum testdata/example/* "$0"
		cd "$0"
		go mod edit -module example -require $module@v0.0.0 -replace "$module=$root"
		go test -vet=off -ldflags=-s`
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, t.TempDir())
	cmd.Env = append(os.Environ(), "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("the example fails: %v\n%s", err, out)
	}
}
