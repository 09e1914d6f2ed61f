// Package compattest lists the commands that users of Apache Ozone, MinIO and AWS type out of habit. Tests run
// them: each works here as it does there, or fails with an error that says what to do instead.
package compattest

import (
	"embed"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

//go:embed commands.txt
var commands string

//go:embed files
var files embed.FS

// Server starts a store with the administrator that the commands of mc and aws use.
func Server(t *testing.T) *ozonetest.Cluster {
	return ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "minioadmin"),
		ozonetest.Set("mini.s3g.root.secret.key", "secret-password"),
		ozonetest.Set("mini.om.notification.targets", "PRIMARY=minio:file:"+t.TempDir()+"/events"))
}

// Result is the output and the exit code of a command.
type Result struct {
	Out, Err string
	Code     int
}

// Run runs the commands of a program in the order of commands.txt, and checks their results. run gets a folder
// with the files that they use, and the words that follow the name of the program.
func Run(t *testing.T, program string, store *ozonetest.Cluster, run func(work string, args []string) Result) {
	work, works, instead := t.TempDir(), 0, 0
	source, err := fs.Sub(files, "files")
	if err == nil {
		err = os.CopyFS(work, source)
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.NewReplacer("WORK", work, "ENDPOINT", store.Endpoint()).Replace(commands)
	for line := range strings.Lines(lines) {
		kind, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		command, want, _ := strings.Cut(strings.TrimSpace(rest), " => ")
		words := strings.Fields(command)
		if kind == "" || kind == "#" || words[0] != program {
			continue
		}
		r := run(work, words[1:])
		switch {
		case kind == "works" && r.Code == 0 && strings.Contains(r.Out, want):
			works++
		case kind == "instead" && r.Code != 0 && want != "" && strings.Contains(r.Err, want):
			instead++
		default:
			t.Errorf("%s\nexit code %d\n%s%s", strings.TrimSpace(line), r.Code, r.Out, r.Err)
		}
	}
	if works == 0 {
		t.Fatalf("no command of %s works", program)
	}
	t.Logf("%s: %d commands work, %d say what to do instead", program, works, instead)
}
