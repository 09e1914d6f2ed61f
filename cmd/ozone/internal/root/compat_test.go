package root

import (
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/compattest"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// Commands of Apache Ozone and of MinIO's client work, or their errors have commands that exist.
func TestFamiliarCommands(t *testing.T) {
	testenv.Long(t)
	run := func(t *testing.T, program string, store *ozonetest.Cluster, first ...string) {
		compattest.Run(t, program, store, func(work string, args []string) compattest.Result {
			vars := []string{"HOME=" + work, "OZONE-SITE.XML_ozone.om.address=" + store.OMAddress()}
			r := runVariables(t, vars, append(first, args...))
			if r.code != 0 && !suggestionsExist(r.err) {
				t.Errorf("%s names a command that does not exist: %s", strings.Join(args, " "), r.err)
			}
			return compattest.Result{Out: r.out, Err: r.err, Code: r.code}
		})
	}
	t.Run("ozone", func(t *testing.T) { run(t, "ozone", ozonetest.Start(t)) })
	t.Run("mc", func(t *testing.T) { run(t, "mc", compattest.Server(t), "mc") })
}

// suggestionsExist reports whether every command of ozone in quotation marks exists.
func suggestionsExist(text string) bool {
	for _, f := range regexp.MustCompile(`"ozone ([^"]+)"`).FindAllStringSubmatch(text, -1) {
		cmd, rest, err := newRootCommand(&cli.Session{}).Find(strings.Fields(f[1]))
		if err != nil || cmd.Hidden || len(rest) > 0 && !cmd.DisableFlagParsing && !strings.HasPrefix(rest[0], "-") {
			return false
		}
	}
	return true
}
