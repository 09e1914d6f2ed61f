package features

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
)

const backupPassword = "a-long-backup-password"

// run runs a command line, which must succeed. Its words are separated by spaces, and may have the variables of
// expand. The store has the alias s.
func (t *trial) run(line string) error { return t.runFrom(nil, line) }

func (t *trial) runFrom(stdin io.Reader, line string) error {
	words := strings.Fields(line)
	for i, word := range words {
		words[i] = os.Expand(word, t.expand)
	}
	cmd := exec.CommandContext(t.ctx, cmp.Or(t.programs[words[0]], words[0]), words[1:]...)
	var stderr output
	t.printed = output{}
	cmd.Dir = t.scratch
	cmd.Env = t.environment()
	cmd.Stdin = stdin
	cmd.Stdout = &t.printed
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	peak := meter.WatchMemory(cmd.Process.Pid)
	err := cmd.Wait()
	t.commands.peak = max(t.commands.peak, peak())
	if err != nil {
		return fmt.Errorf("%s: %w: %.500s%.500s", line, err, stderr.beginning, t.printed.beginning)
	}
	t.commands.time += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return nil
}

// expand returns the value of a variable in a command line.
func (t *trial) expand(name string) string {
	switch name {
	case "bucket":
		return t.bucket
	case "object":
		return t.path(0)
	case "files":
		return t.files()
	case "file":
		return filepath.Join(t.files(), key(0))
	case "out":
		return t.out()
	case "scratch":
		return t.scratch
	case "endpoint":
		return t.store.Endpoint
	}
	return "$" + name
}

// environment has nothing of the user's, so that no command finds another store.
func (t *trial) environment() []string {
	env := []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + t.scratch, "USER=" + harness.RootUser,
		"AWS_ACCESS_KEY_ID=" + harness.RootUser, "AWS_SECRET_ACCESS_KEY=" + harness.RootPassword,
		"AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true",
		"OZONE_BACKUP_PASSWORD=" + backupPassword, "RESTIC_PASSWORD=" + backupPassword}
	if t.store == nil {
		return append(env, "HOME="+t.scratch)
	}
	return slices.Concat(env, t.store.commandEnv, t.env,
		[]string{"HOME=" + t.store.Dir, "MC_HOST_s=" + withKeys(t.store.Endpoint)})
}

// output counts what a command prints, which may be a large object.
type output struct {
	bytes, lines int
	beginning    []byte
}

func (o *output) Write(b []byte) (int, error) {
	o.bytes += len(b)
	o.lines += bytes.Count(b, []byte{'\n'})
	o.beginning = append(o.beginning, b[:min(len(b), 64<<10-len(o.beginning))]...)
	return len(b), nil
}

// command is a step that runs a command line.
func command(line string) step { return func(t *trial) error { return t.run(line) } }

// commands runs one line on our side, and another on the peer's.
func commands(ours, theirs string) step { return bySide(command(ours), command(theirs)) }

// mc runs "ozone mc" on our side, and MinIO's mc on the peer's.
func mc(arguments string) step { return commands("ozone mc "+arguments, "mc "+arguments) }

// prints checks that the last command has printed a text, which may have variables.
func prints(text string) step {
	return func(t *trial) error {
		if want := os.Expand(text, t.expand); !bytes.Contains(t.printed.beginning, []byte(want)) {
			return fmt.Errorf("the output lacks %q: %.500s", want, t.printed.beginning)
		}
		return nil
	}
}

// printsEachObject checks that the last command has printed at least a line for each object.
func printsEachObject(t *trial) error {
	return expect("lines for objects", min(t.printed.lines, t.n), t.n)
}

func printsCount(t *trial) error {
	if !slices.Contains(strings.Fields(string(t.printed.beginning)), fmt.Sprint(t.n)) {
		return fmt.Errorf("the output lacks the count %d: %.500s", t.n, t.printed.beginning)
	}
	return nil
}

func printsObject(t *trial) error { return expect("printed bytes", t.printed.bytes, t.objectSize()) }
