package harness

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// ClockFile is the environment variable that names the file with the offset of the clock
// of a program built with BuildWithClocks; see SetClock.
const ClockFile = "MINI_CLOCK_FILE"

// SetClock changes the clock of all programs that were started with this file by an offset in whole
// seconds. The clocks of running programs jump. Create the file with SetClock before the programs
// start.
func SetClock(file string, by time.Duration) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(binary.NativeEndian.AppendUint64(nil, uint64(by/time.Second)))
	return errors.Join(err, f.Close())
}

// clockEdits change Go's time.go so that Now adds the offset in ClockFile. The first call of Now maps
// the file into memory, so later calls are as fast as before. The edits change only the body of a
// function and keep all line numbers. With a new declaration the package would have other export data,
// and everything that imports it would have to be compiled again. So Now keeps its state in fields of
// utcLoc that are otherwise unused.
var clockEdits = [][2]string{
	{`	"math/bits"`, `	"math/bits"; "syscall"; "unsafe"`},
	{`	sec, nsec, mono := runtimeNow()`, strings.ReplaceAll(`	sec, nsec, mono := runtimeNow();
		if utcLoc.cacheStart == 0 {
			utcLoc.cacheStart = 1;
			if name, ok := syscall.Getenv("`+ClockFile+`"); ok {
				fd, err := syscall.Open(name, syscall.O_RDONLY|syscall.O_CLOEXEC, 0);
				if err != nil { panic(name + ": " + err.Error()) };
				page, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED);
				if err != nil { panic(name + ": " + err.Error()) };
				_ = syscall.Close(fd);
				utcLoc.cacheZone = (*zone)(unsafe.Pointer(&page[0]));
			};
		};
		if offset := (*int64)(unsafe.Pointer(utcLoc.cacheZone)); offset != nil { sec += *offset }`, "\n", " ")},
}

// BuildWithClocks is like Build, but the clock of each process can be set wrong. The source code of the
// programs is unchanged: they are linked with another version of Go's package time. As after a real
// jump of the clock, the monotonic clock (timers, deadlines, time.Since) continues.
func BuildWithClocks(ctx context.Context, dir string) error {
	clock, err := compileClock(ctx, dir)
	if err != nil {
		return err
	}
	for _, program := range servers {
		if err := linkWithClock(ctx, dir, program, clock); err != nil {
			return err
		}
	}
	return nil
}

// compileClock compiles package time with clockEdits and returns the file with the result.
func compileClock(ctx context.Context, dir string) (string, error) {
	root, err := GoCommand(ctx, "env", "GOROOT")
	if err != nil {
		return "", err
	}
	original := filepath.Join(strings.TrimSpace(root), "src", "time", "time.go")
	source, err := os.ReadFile(original)
	if err != nil {
		return "", err
	}
	for _, edit := range clockEdits {
		if bytes.Count(source, []byte(edit[0])) != 1 {
			return "", fmt.Errorf("package time of this Go has changed: adapt clockEdits: %q", edit[0])
		}
		source = bytes.Replace(source, []byte(edit[0]), []byte(edit[1]), 1)
	}
	edited, overlay := filepath.Join(dir, "time.go"), filepath.Join(dir, "overlay.json")
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{original: edited}})
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.WriteFile(edited, source, 0o644), os.WriteFile(overlay, replace, 0o644)); err != nil {
		return "", err
	}
	clock, err := GoCommand(ctx, "list", "-export", "-trimpath", "-overlay", overlay, "-f", "{{.Export}}", "time")
	return strings.TrimSpace(clock), err
}

// linkWithClock links a program as `go build` does, from the same compiled packages, but with
// the given one for package time.
func linkWithClock(ctx context.Context, dir, program, clock string) error {
	list, err := GoCommand(ctx, "list", "-export", "-trimpath", "-deps", "-f", "{{if .Export}}{{.Name}} {{.ImportPath}}={{.Export}}{{end}}", modulePath+"/cmd/"+program)
	if err != nil {
		return err
	}
	var main string
	var config strings.Builder
	for line := range strings.Lines(list) {
		name, file, _ := strings.Cut(line, " ")
		switch {
		case name == "main":
			_, main, _ = strings.Cut(strings.TrimSpace(file), "=")
		case strings.HasPrefix(file, "time="):
			fmt.Fprintf(&config, "packagefile time=%s\n", clock)
		default:
			fmt.Fprintf(&config, "packagefile %s", file)
		}
	}
	importcfg := filepath.Join(dir, program+".importcfg")
	if err := os.WriteFile(importcfg, []byte(config.String()), 0o644); err != nil {
		return err
	}
	_, err = GoCommand(ctx, "tool", "link", "-s", "-w", "-importcfg", importcfg, "-o", filepath.Join(dir, program), main)
	return err
}

// NextSecond waits for the start of the next second and returns it: the first time that shows all earlier changes.
// PointsInTime are whole seconds of the wall clock, so that clock is the condition. It may be slower than a timer.
func NextSecond() string {
	next := time.Now().Truncate(time.Second).Add(time.Second)
	for time.Now().Before(next) {
		time.Sleep(time.Until(next))
	}
	return next.UTC().Format(time.RFC3339)
}
