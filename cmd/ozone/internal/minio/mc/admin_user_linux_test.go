package mc

import (
	"fmt"
	"io"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// typed returns a terminal at which a user has typed a text.
func typed(t *testing.T, text string) *os.File {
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
	terminal, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = terminal.Close() })
	if _, err := control.WriteString(text); err != nil {
		t.Fatal(err)
	}
	return terminal
}

func TestTerminalAsksTwiceForANewSecret(t *testing.T) {
	for again, want := range map[string]string{"password": "password", "pasword": ""} {
		s := &session{in: typed(t, "app\npassword\n"+again+"\n"), errs: io.Discard}
		if _, got, err := s.newKeys(nil); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q and error %v, want %q", again, got, err, want)
		}
	}
}
