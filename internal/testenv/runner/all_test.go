package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// Each test of this repository notes its start in the file bin/started.
const sampleTests = `package sample

import ("os"; "testing"; "time")

func note(t *testing.T) {
	f, _ := os.OpenFile("../bin/started", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	f.WriteString(t.Name() + " ")
}

func TestFails(t *testing.T)  { note(t); t.Error("got 1, want 2") }
func TestPanics(t *testing.T) { note(t); panic("oh") }
func TestCrashes(t *testing.T) { note(t); go func() { panic("in a server") }(); time.Sleep(time.Minute) }
func TestSkips(t *testing.T)  { note(t); t.Skip("it needs a flag") }
func TestTools(t *testing.T)  { note(t); t.Run("real", func(t *testing.T) { t.Skip("it needs a tool") }) }
func TestWaits(t *testing.T) {
	_, isFirstRun := os.LookupEnv("WAIT")
	note(t)
	if isFirstRun {
		t.Log("still waiting")
		time.Sleep(time.Minute)
	}
}
func TestPasses(t *testing.T) { note(t) }
`

func TestFullRunGoesOnAfterFailuresAndInterruptions(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	t.Chdir(t.TempDir())
	t.Setenv("GOWORK", "off")
	for name, text := range map[string]string{
		"go.mod": "module " + module + "\ngo 1.27\n", ".gitignore": "bin", "sample/sample_test.go": sampleTests,
	} {
		check(t, os.MkdirAll(filepath.Dir(name), 0o755))
		check(t, os.WriteFile(name, []byte(text), 0o644))
	}
	check(t, exec.CommandContext(t.Context(), "git", "init").Run())
	started := func() string {
		text, _ := os.ReadFile("bin/started") // the first test creates the file
		return string(text)
	}

	t.Setenv("WAIT", "")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	ended := make(chan error, 1)
	go func() { ended <- runAll(ctx, &strings.Builder{}, nil) }()
	testenv.Eventually(t, "the log has TestWaits", func() bool {
		logs, _ := filepath.Glob("bin/test-all-*.json")
		text, _ := os.ReadFile(strings.Join(logs, ""))
		return strings.Contains(string(text), "still waiting")
	})
	interrupt()
	if err := <-ended; err == nil {
		t.Fatal("an interrupted run has passed")
	}

	check(t, os.Unsetenv("WAIT"))
	var out strings.Builder
	if err := runAll(t.Context(), &out, nil); err == nil {
		t.Error("the failures before the interruption are forgotten")
	}
	const wantStarted = "TestFails TestPanics TestCrashes TestSkips TestTools TestWaits TestWaits TestPasses "
	if got := started(); got != wantStarted {
		t.Errorf("these tests have started: %q, want %q", got, wantStarted)
	}
	for _, want := range []string{
		"Skipped: it needs a flag\n    ./sample TestSkips\n",
		"Skipped: it needs a tool\n    ./sample TestTools/real\n",
		"Interrupted, and run again: ./sample TestWaits\n",
		"still waiting",
		"got 1, want 2",
		"panic: in a server",
		"Failed: ./sample TestCrashes\nFailed: ./sample TestFails\nFailed: ./sample TestPanics\n" +
			"3 passed, 3 failed, 1 skipped\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
