package shell

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestMain makes this test program the shell when it runs itself.
func TestMain(m *testing.M) {
	if os.Getenv("SHELL_TEST") == "" {
		os.Exit(m.Run())
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	os.Exit(Main(ctx, os.Args[1:]))
}

func command(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = []string{"SHELL_TEST=1", "PATH="}
	cmd.Dir = t.TempDir()
	return cmd
}

func TestScripts(t *testing.T) {
	file := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(file, []byte("echo $1 from a file"), 0o666); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		in   string
		code int
		out  string
	}{
		{args: []string{"-c", "mkdir -p a/b && ls a && test -d a/b && echo yes"}, out: "b\nyes\n"},
		{args: []string{"-c", "i=0; until [ $i = 3 ]; do i=$((i+1)); done; echo $i; exit 0"}, out: "3\n"},
		{args: []string{"-ec", "false; echo no"}, code: 1},
		{args: []string{"-e", "+e", "-c", "false; echo yes"}, out: "yes\n"},
		{args: []string{"-c", "no-such-program"}, code: 127, out: `"no-such-program": executable file not found in $PATH` + "\n"},
		{args: []string{"-o", "pipefail", "-c", "false | true"}, code: 1},
		{args: []string{"-c", "cat <<EOF\n$0 $1\nEOF", "name", "one"}, out: "name one\n"},
		{args: []string{"-c", "true & wait; echo done"}, out: "done\n"},
		{args: []string{file, "one"}, out: "one from a file\n"},
		{in: "echo from stdin", out: "from stdin\n"},
		{args: []string{"-c", "if"}, code: 2},
		{args: []string{"/no/such/file"}, code: 127},
	} {
		cmd := command(t, c.args...)
		cmd.Stdin = strings.NewReader(c.in)
		out, _ := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != c.code {
			t.Errorf("%q: exit code: got %v, want %v\n%s", c.args, cmd.ProcessState.ExitCode(), c.code, out)
		}
		if c.out != "" && string(out) != c.out {
			t.Errorf("%q: output: got %q, want %q", c.args, out, c.out)
		}
	}
}

// A container's first process gets the signal that stops the container. The shell passes it on
// and waits for the program.
func TestSignal(t *testing.T) {
	sh, err := exec.LookPath("sh")
	if err != nil {
		t.Skip(err)
	}
	cmd := command(t, "-c", sh+` -c 'trap "echo stopped; exit 0" INT; echo ready; while :; do :; done'`)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 100)
	n, _ := out.Read(buf)
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	m, _ := out.Read(buf[n:])
	_ = cmd.Wait()
	got := string(buf[:n+m])
	if got != "ready\nstopped\n" {
		t.Errorf("output: got %q, want %q", got, "ready\nstopped\n")
	}
	if cmd.ProcessState.ExitCode() != exitStopped {
		t.Errorf("exit code: got %v, want %v", cmd.ProcessState.ExitCode(), exitStopped)
	}
}

// The command of a trap runs when the container is stopped, with the variables and functions of the script.
func TestTrap(t *testing.T) {
	cmd := command(t, "-ec", `end() { echo $word; exit 7; }; trap end SIGTERM INT; word=bye; echo ready; while :; do :; done`)
	out, err := cmd.StdoutPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	_, _ = io.ReadFull(out, make([]byte, len("ready\n")))
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	rest, _ := io.ReadAll(out)
	_ = cmd.Wait()
	if string(rest) != "bye\n" {
		t.Errorf("output: got %q, want %q", rest, "bye\n")
	}
	if cmd.ProcessState.ExitCode() != 7 {
		t.Errorf("exit code: got %v, want 7", cmd.ProcessState.ExitCode())
	}
}

// Health checks open a port as a file, and loops wait for that.
func TestTCP(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	path := "/dev/tcp/" + strings.Replace(l.Addr().String(), ":", "/", 1)
	for _, want := range []string{"open\nopen\nopen\n", "closed\nclosed\nclosed\n"} {
		out, err := command(t, "-c", `try() { if eval "$1"; then echo open; else echo closed; fi; }
			try ":> `+path+`"; try "echo > `+path+`"; try ": < `+path+`"`).Output()
		_ = l.Close()
		if string(out) != want {
			t.Errorf("output: got %q, want %q", out, want)
		}
		if err != nil {
			t.Errorf("the script: got error %v, want none", err)
		}
	}
}

func TestTool(t *testing.T) {
	for name, want := range map[string]int{"true": 0, "false": 1, "ls": 0} {
		if !HasTool(name) {
			t.Errorf("no %s", name)
		}
		if got := RunTool(context.Background(), name, nil); got != want {
			t.Errorf("%s: %d", name, got)
		}
	}
}
