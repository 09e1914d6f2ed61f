package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// workflow has what the tests read of a workflow. actionlint checks the rest.
type workflow struct {
	Jobs map[string]struct {
		Uses  string
		Steps []struct{ Uses, Run string }
	}
}

// TestWorkflows checks the workflows of GitHub Actions with actionlint, and that their steps are commands of this
// repository, so that they can also be run elsewhere.
func TestWorkflows(t *testing.T) {
	testenv.Long(t)
	files, err := filepath.Glob("../.github/workflows/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if len(files) != 3 {
		t.Fatalf("got the workflows %v, want 3", files)
	}
	actionlint := exec.CommandContext(t.Context(), "./tool", append([]string{"actionlint"}, files...)...)
	if out, err := actionlint.CombinedOutput(); err != nil {
		t.Errorf("actionlint: %v\n%s", err, out)
	}
	makefile, err := os.ReadFile("../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	script := regexp.MustCompile(`(^| )(make |\.ci/|release/)([a-z]+)`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var w workflow
		if err := yaml.Unmarshal(text, &w); err != nil {
			t.Fatal(err)
		}
		for name, job := range w.Jobs {
			if job.Uses == "" && len(job.Steps) < 2 {
				t.Errorf("%s: %s does nothing", file, name)
			}
			for _, step := range job.Steps {
				if step.Uses != "" && !regexp.MustCompile(`@(v\d|[0-9a-f]{40}$)`).MatchString(step.Uses) {
					t.Errorf("%s has no version", step.Uses)
				}
				if strings.Contains(step.Uses, "@v") && strings.HasSuffix(file, "release.yaml") {
					t.Errorf("%s signs releases, but its tag can be moved: name a commit", step.Uses)
				}
				switch m := script.FindStringSubmatch(step.Run); {
				case step.Run == "" || strings.HasPrefix(step.Run, "docker login ") || strings.HasPrefix(step.Run, "sudo ln "):
				case m == nil:
					t.Errorf("%s runs %q, which is not a command of this repository", name, step.Run)
				case m[2] == "make ":
					if !regexp.MustCompile(`(?m)^` + m[3] + `:`).Match(makefile) {
						t.Errorf("there is no target %s", m[3])
					}
				default:
					if info, err := os.Stat(filepath.Join("..", m[2]+m[3])); err != nil {
						t.Errorf("%v cannot be run: %v", m[2]+m[3], err)
					} else if info.Mode()&0o100 == 0 {
						t.Errorf("%v cannot be run: got the mode %v, want it executable", m[2]+m[3], info.Mode())
					}
				}
			}
		}
	}
}
