package guides

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// In the expected output, … stands for any text within a line.
const (
	shownAtStart = `Compiling Mini Ozone. The first time takes a few minutes.
Mini Ozone is ready, after … s.

  S3 endpoint   http://127.0.0.1:…
  om            127.0.0.1:…
  web console   http://127.0.0.1:…
  web pages     http://127.0.0.1:…
  data          …/.ozone/local
  datanodes     1, replication 1
`
	shownInOpenMode = shownAtStart + `
OPEN MODE: authentication is off. Anyone who can connect to these ports can read and
delete everything.

Try in another terminal:

  export AWS_ACCESS_KEY_ID=thisisakey AWS_SECRET_ACCESS_KEY=any AWS_DEFAULT_REGION=us-east-1
  aws --endpoint-url http://127.0.0.1:… s3 mb s3://bucket1
  …/bin/ozone sh bucket path bucket1 --om 127.0.0.1:…

Ctrl-C stops it.
`
	shownInSecureMode = shownAtStart + `  admin key     …/.ozone/local/admin.key

SECURE MODE: requests must be signed by a user. Create one in another terminal:

  eval "$(…/bin/ozone s3 getsecret -u demo… -e --om 127.0.0.1:…)"
  export AWS_DEFAULT_REGION=us-east-1
  aws --endpoint-url http://127.0.0.1:… s3 mb s3://demo…

Ctrl-C stops it.
`
)

// TestMakeRunOnATerminal checks every line that "make run" shows, from the first build to Ctrl-C. The steps use one
// data folder, as a developer does.
func TestMakeRunOnATerminal(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "aws")
	n := newNewcomerWithoutDocker(t)
	anonymous := s3raw.New(n.endpoint())
	const inOtherFolder = "cd /\n"

	terminal := n.makeRunOnTerminal("")
	n.shell(inOtherFolder + commandsOf(terminal.want(shownInOpenMode)))
	check(t, anonymous.Do(t.Context(), "PUT", "/bucket1/dog.jpg", nil).Expect(200))
	check(t, anonymous.Do(t.Context(), "HEAD", "/bucket1/cat.jpg", nil).Expect(404))
	check(t, anonymous.Do(t.Context(), "HEAD", "/misspelt", nil).Expect(404))
	check(t, anonymous.Do(t.Context(), "GET", "/bucket1?cors", nil, "X-Ozone-Console", "1").Expect(404))
	check(t, anonymous.Do(t.Context(), "HEAD", "/misspelt/cat.jpg", nil).Expect(404))
	terminal.want("404 HEAD /misspelt/cat.jpg NoSuchBucket: bucket misspelt does not exist (…)\n")
	check(t, anonymous.Do(t.Context(), "GET", "/bucket1/cat.jpg", nil).Expect(404))
	terminal.want("404 GET /bucket1/cat.jpg NoSuchKey: key … (GetObject, …:…:…, request …)\n")
	check(t, anonymous.Do(t.Context(), "PUT", "/bucket1/a%1B%5B2J%0Ab", nil).Expect(400))
	terminal.want(`400 PUT "/bucket1/a\x1b[2J\nb" InvalidURI: …` + "\n")
	terminal.interrupt()

	terminal = n.makeRunOnTerminal("--log-level debug")
	if shown := terminal.readThrough("Ctrl-C stops it."); !strings.Contains(shown, "leader is ready") {
		t.Errorf("--log-level debug does not show the whole log:\n%s", shown)
	}
	terminal.press(ctrlC)
	terminal.readToEnd()

	// With several disks, om is a child process, which gets the store's defaults as if a user had set them.
	terminal = n.makeRunOnTerminal("--data-dir $HOME/disk{1...4}")
	if shown := terminal.readThrough("Ctrl-C stops it."); strings.Contains(shown, "has no effect") {
		t.Errorf("got a warning about a setting that nobody has made:\n%s", shown)
	}
	terminal.press(ctrlC)
	terminal.readToEnd()

	stop := n.makeRun()
	check(t, anonymous.Do(t.Context(), "GET", "/bucket1/cat.jpg", nil).Expect(404))
	stop()
	wantJSONMessages(t, n.shell("grep '^{' ~/run.log"), "leader is ready", "request")

	for range 2 { // the second start finds the user of the first
		terminal = n.makeRunOnTerminal("-D ozone.security.enabled=true")
		commands := commandsOf(terminal.want(shownInSecureMode))
		n.shell(inOtherFolder + commands + "! aws --endpoint-url " + n.endpoint() + " s3api list-objects --bucket bucket1")
		terminal.want("403 GET /bucket1 AccessDenied: …ACL… (ListObjects, …)\n")
		terminal.interrupt()
	}
}

// commandsOf returns the commands that a banner suggests.
func commandsOf(banner string) string {
	_, commands, _ := strings.Cut(banner, "another terminal:\n")
	commands, _, _ = strings.Cut(commands, "Ctrl-C")
	return commands
}

func wantJSONMessages(t *testing.T, log string, messages ...string) {
	t.Helper()
	logged := map[string]bool{}
	for line := range strings.Lines(log) {
		var entry struct{ Message string }
		check(t, json.Unmarshal([]byte(line), &entry))
		logged[entry.Message] = true
	}
	for _, message := range messages {
		if !logged[message] {
			t.Errorf("want the message %q in the log:\n%s", message, log)
		}
	}
}

// terminal is a pseudo-terminal in which a command runs.
type terminal struct {
	t        *testing.T
	keyboard io.Writer
	screen   *bufio.Reader
}

const ctrlC = "\x03"

// makeRunOnTerminal types "make run" in a new terminal, with further flags in RUN.
func (n *newcomer) makeRunOnTerminal(flags string) *terminal {
	cmd := exec.Command("bash", "-c", fmt.Sprintf(`exec make run RUN="$RUN %s"`, flags))
	cmd.Dir = n.clone
	cmd.Env = n.env
	control, err := pty.Start(cmd)
	check(n.t, err)

	kill := func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // make may have ended
	deadline := time.AfterFunc(15*time.Minute, kill)                       // ends the wait for a line that never comes
	n.t.Cleanup(func() {
		deadline.Stop()
		kill()
		_ = cmd.Wait() // make reports the signal as a failure
		_ = control.Close()
	})
	return &terminal{t: n.t, keyboard: control, screen: bufio.NewReader(control)}
}

func (term *terminal) press(keys string) {
	_, err := io.WriteString(term.keyboard, keys)
	check(term.t, err)
}

func (term *terminal) readLine() string {
	term.t.Helper()
	line, err := term.screen.ReadString('\n')
	if err != nil {
		term.t.Fatalf("the command has ended after %q: %v", line, err)
	}
	return strings.TrimSuffix(line, "\r\n") + "\n"
}

// readThrough returns the next lines, up to the first that has the text.
func (term *terminal) readThrough(text string) (shown string) {
	term.t.Helper()
	for !strings.Contains(shown, text) {
		shown += term.readLine()
	}
	return shown
}

// readToEnd waits until all processes have closed the terminal, and returns what they have still shown.
func (term *terminal) readToEnd() string {
	rest, _ := io.ReadAll(term.screen) // Linux reports the end as an error
	return string(rest)
}

// want checks the next lines against a pattern, and returns them.
func (term *terminal) want(pattern string) (shown string) {
	term.t.Helper()
	for wanted := range strings.Lines(pattern) {
		line := term.readLine()
		shown += line
		expression := strings.ReplaceAll(regexp.QuoteMeta(wanted), "…", `[[:print:]]+`)
		if !regexp.MustCompile("^" + expression + "$").MatchString(line) {
			term.t.Fatalf("got the line %q, want %q. The terminal shows:\n%s", line, wanted, shown)
		}
	}
	return shown
}

// interrupt presses Ctrl-C, and checks that only one more line appears.
func (term *terminal) interrupt() {
	term.t.Helper()
	term.press(ctrlC)
	// The terminal echoes the key, at about the same time.
	if rest := strings.Replace(term.readToEnd(), "^C", "", 1); rest != "Stopping.\r\n" {
		term.t.Errorf("after Ctrl-C: got %q, want only that the store is stopping", rest)
	}
}
