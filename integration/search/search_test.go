package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestFailedSeedJoinsTheGateOnce(t *testing.T) {
	events := strings.ReplaceAll(`
		{"Action":"pass","Package":"M/om","Test":"TestGood"}
		{"Action":"fail","Package":"M/om","Test":"TestBad"}
		{"Action":"pass","Package":"M/sim","Test":"TestFaults/seed=7"}
		{"Action":"fail","Package":"M/sim","Test":"TestFaults/seed=8"}
		{"Action":"fail","Package":"M/sim","Test":"TestFaults"}`, "M/", module+"/")
	r, err := readEvents(strings.NewReader(events), io.Discard, "", 7)
	check(t, err)
	file := filepath.Join(t.TempDir(), "seeds")
	check(t, os.WriteFile(file, []byte("# a comment\n"), 0o644))
	for range 2 {
		check(t, recordFailedSeeds(file, r.failures))
	}
	got, err := readFailedSeeds(file)
	check(t, err)
	if r.passed != 1 {
		t.Errorf("%d passed, want 1: %v", r.passed, r)
	}
	if want := []failure{{"./om", "TestBad", 7}, {"./sim", "TestFaults", 8}}; !slices.Equal(got, want) {
		t.Errorf("the gate has %v, want %v", got, want)
	}
}

// The program counts how often each kind of goroutine starts more than a millisecond late.
func TestGoroutinesStartLate(t *testing.T) {
	const program = `package main

import ("fmt"; "sync"; "time")

func main() {
	var late [2]int
	var group sync.WaitGroup
	for range 200 {
		began := time.Now()
		count := func(kinds ...int) {
			if time.Since(began) > time.Millisecond {
				late[kinds[0]]++
			}
			group.Done()
		}
		group.Add(2)
		go count(0)
		group.Go(func() { count(1) })
		group.Wait()
	}
	fmt.Println(min(late[0], late[1]) > 30, late)
}
`
	delayed, err := delayGoroutines("program.go", []byte(program))
	check(t, err)
	dir := t.TempDir()
	check(t, os.WriteFile(dir+"/program.go", delayed, 0o644))
	check(t, os.WriteFile(dir+"/overlay", []byte(`{"Replace": {"program.go": "`+dir+`/program.go"}}`), 0o644))
	out, err := exec.CommandContext(t.Context(), "go", "run", "-overlay", dir+"/overlay", "program.go").CombinedOutput()
	if err != nil {
		t.Errorf("go run: got %v, want no error: %s", err, out)
	} else if !strings.HasPrefix(string(out), "true") {
		t.Errorf("the program printed %q, want the prefix %q", out, "true")
	}
}
