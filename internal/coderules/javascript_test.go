package coderules

import (
	"os"
	"os/exec"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestJavaScript type-checks and lints the console, with tsconfig.json and .eslintrc.json of s3g/console.
func TestJavaScript(t *testing.T) {
	testenv.Medium(t)
	for tool, args := range map[string][]string{"tsc": {"-p", "."}, "eslint": {"assets"}} {
		t.Run(tool, func(t *testing.T) {
			testenv.Need(t, tool)
			cmd := exec.CommandContext(t.Context(), tool, args...)
			cmd.Dir = "../../s3g/console"
			// Only Debian's own node finds Debian's modules by itself.
			cmd.Env = append(os.Environ(), "NODE_PATH=/usr/share/nodejs:/usr/lib/nodejs")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("in s3g/console: %v\n%s", err, out)
			}
		})
	}
}
