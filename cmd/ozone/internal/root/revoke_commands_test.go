package root

import (
	"fmt"
	"os"
	"os/exec"
	"strings"

	"mvdan.cc/sh/v3/shell"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// closeAll runs a revocation that must print the texts, then the commands that it prints, and then the revocation
// again, which must succeed. It returns the last output.
func (a *attack) closeAll(revoke string, texts ...string) string {
	a.Helper()
	a.runPrinted(a.operator().ozone(revoke, "", 255, texts...))
	return a.operator().ozone(revoke, "", 0)
}

// runPrinted runs the commands in the output of a revocation, with the real AWS CLI.
func (a *attack) runPrinted(output string) {
	a.Helper()
	a.Log(output)
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, "      ") {
			continue
		}
		words, err := shell.Fields(line, nil)
		a.need(fmt.Sprint(line, err), err == nil)
		switch {
		case words[0] == "aws":
			a.aws(words[1:])
		case words[1] == "mc":
			a.need(a.mc(a.root, strings.Join(words[2:], " ")))
		default:
			r := runWith(a.operator().c, "yes\n", words[1:]...)
			a.need(line+r.out+r.err, r.code == 0)
		}
	}
}

func (a *attack) aws(args []string) {
	a.Helper()
	testenv.Need(a, "aws")
	cmd := exec.CommandContext(a.Context(), "aws", append([]string{"--endpoint-url", a.store.Endpoint()}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "AWS_CONFIG_FILE=" + os.DevNull,
		"AWS_ACCESS_KEY_ID=" + a.root.AccessKey, "AWS_SECRET_ACCESS_KEY=" + a.root.Secret, "AWS_DEFAULT_REGION=us-east-1"}
	out, err := cmd.CombinedOutput()
	a.need(fmt.Sprint(args, string(out), err), err == nil)
}
