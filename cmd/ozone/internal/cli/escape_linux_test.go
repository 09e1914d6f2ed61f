package cli

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// newTerminal returns a new terminal, and what it shows.
func newTerminal(t *testing.T) (terminal *os.File, shows *bufio.Reader) {
	t.Helper()
	control, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = control.Close() })
	if err := unix.IoctlSetPointerInt(int(control.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(control.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = terminal.Close() })
	return terminal, bufio.NewReader(control)
}

// Whatever a command prints, names cannot control the terminal. The content of objects is unchanged, and
// so is everything in a file.
func TestText(t *testing.T) {
	terminal, shows := newTerminal(t)
	for _, c := range []struct {
		w    io.Writer
		want string
	}{
		{Text(terminal), escapeControls(evilName)}, {Text(Text(terminal)), escapeControls(evilName)},
		{Raw(Text(terminal)), evilName}, {Raw(terminal), evilName},
	} {
		if _, err := fmt.Fprintln(c.w, evilName); err != nil {
			t.Fatal(err)
		}
		if got, err := shows.ReadString('\n'); err != nil {
			t.Errorf("reading the terminal: got error %v, want none", err)
		} else if got != c.want+"\r\n" {
			t.Errorf("reading the terminal: got %q, want %q", got, c.want+"\r\n")
		}
	}
	file := new(bytes.Buffer)
	if got := Text(file); got != file {
		t.Errorf("Text: got a %T, want the file itself, which must get everything unchanged", got)
	}
	if got := Raw(file); got != file {
		t.Errorf("Raw: got a %T, want the file itself, which must get everything unchanged", got)
	}
}
