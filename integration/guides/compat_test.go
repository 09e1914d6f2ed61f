package guides

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"testing"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/compattest"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// Commands of AWS work, or their errors say what to do instead.
func TestFamiliarCommands(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "aws")
	store := compattest.Server(t)
	compattest.Run(t, "aws", store, func(work string, args []string) compattest.Result {
		var out, errs bytes.Buffer
		cmd := exec.CommandContext(t.Context(), "aws", append([]string{"--endpoint-url", store.Endpoint()}, args...)...)
		cmd.Env = append(os.Environ(), "HOME="+work, "AWS_DEFAULT_REGION=us-east-1", "AWS_PAGER=",
			"AWS_ACCESS_KEY_ID=minioadmin", "AWS_SECRET_ACCESS_KEY=secret-password")
		cmd.Dir, cmd.Stdout, cmd.Stderr = work, &out, &errs
		var exit *exec.ExitError
		if err := cmd.Run(); err != nil && !errors.As(err, &exit) {
			t.Fatal(err)
		}
		return compattest.Result{Out: out.String(), Err: errs.String(), Code: cmd.ProcessState.ExitCode()}
	})
}
