package console

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// signOnExample returns the first example in that language from the guide to single sign-on.
func signOnExample(t *testing.T, language string) string {
	page, err := os.ReadFile("../../docs/guides/single-sign-on.md")
	check(t, err)
	_, rest, _ := strings.Cut(string(page), "```"+language+"\n")
	example, _, _ := strings.Cut(rest, "```")
	return example
}

// startHomes starts a store with the policy of the guide, and the folders of two people.
func startHomes(t *testing.T) (signOnStore, *conformance.Provider) {
	s, company, _ := startSignOn(t, "display.name", "Company")
	company.Allow(s.endpoint + iam.CallbackPath)
	company.Person = map[string]any{"policy": "authors", "email": "ann@example.com"}
	policy := filepath.Join(t.TempDir(), "authors.json")
	check(t, os.WriteFile(policy, []byte(signOnExample(t, "json")), 0o600))
	s.expect(signOnRoot, "admin policy create s authors "+policy, true)
	s.expect(signOnRoot, "mb s/homes", true)
	s.expect(signOnRoot, "cp FILE s/homes/ann@example.com/diary", true)
	s.expect(signOnRoot, "cp FILE s/homes/bob@example.com/letter", true)
	return s, company
}

func TestHomeFolderInTheConsole(t *testing.T) {
	testenv.Long(t)
	b := newTab(t, startBrowser(t))
	s, _ := startHomes(t)
	b.open(s.endpoint + "/_console/?page=buckets")
	b.click("Sign in with Company")
	b.follows("document.title === 'Company'")
	b.click("Continue")
	b.follows("document.body.innerText.includes('homes')")
	b.click("homes")
	b.sees("bob@example.com")
	b.within("main").click("ann@example.com")
	b.sees("diary")
}

func TestHomeFolderForPrograms(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "aws")
	s, company := startHomes(t)
	token := company.Token("k1", company.Person)
	keys := s.signOn(token, "").keys()
	s.expect(keys, "cp FILE s/homes/ann@example.com/new", true)
	s.expect(keys, "ls -r s/homes", false)
	s.expect(keys, "ls s/homes/bob@example.com/", false)
	s.expect(keys, "cat s/homes/bob@example.com/letter", false)

	home := t.TempDir()
	check(t, os.WriteFile(filepath.Join(home, "token"), []byte(token), 0o600))
	script := strings.ReplaceAll(signOnExample(t, "sh"), "https://s3.example.com", s.endpoint)
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
	// The proxy keeps an old CLI from asking AWS.
	cmd.Env = []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "HTTPS_PROXY=http://127.0.0.1:1"}
	out, err := cmd.CombinedOutput()
	if strings.Contains(string(out), "connect to proxy") {
		t.Skip("this AWS CLI ignores AWS_ENDPOINT_URL")
	}
	if err != nil {
		t.Errorf("the AWS CLI: got error %v, want none\n%s", err, out)
	} else if !strings.Contains(string(out), "diary") {
		t.Errorf("the AWS CLI: output: got %q, want it to contain %q", out, "diary")
	}
}
