package cli

import (
	"bytes"
	"context"
	"regexp"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

func TestTerminalShowsTransfers(t *testing.T) {
	terminal, shows := newTerminal(t)
	var progress transfer.Progress
	progress.Copied.Store(1)
	progress.CopiedBytes.Store(1 << 20)
	line := ShowTransfers(t.Context(), Text(terminal), &progress, func(_ context.Context, add func(int64)) error {
		add(1 << 20)
		add(9 << 20)
		return nil
	})
	first, err := shows.ReadString('f') // of "1 of 2"
	if err != nil {
		t.Fatal(err)
	}
	if err := line.Print(Text(terminal), "a line\n"); err != nil {
		t.Fatal(err)
	}
	line.Close()
	if _, err := terminal.WriteString("$"); err != nil {
		t.Fatal(err)
	}
	rest, err := shows.ReadString('$')
	const status = `(\r\x1b\[K)?1 of 2 objects, 1.0 MiB of 10 MiB, [\d.]+ \w+/s, \w+ left`
	want := `^(` + status + `)+\r\x1b\[Ka line\r\n(` + status + `)+\r\x1b\[K\$$`
	if !regexp.MustCompile(want).MatchString(first + rest) {
		t.Errorf("the terminal got %q (%v), want %s", first+rest, err, want)
	}
}

func TestScriptsSeeNoProgress(t *testing.T) {
	var out bytes.Buffer
	line := ShowTransfers(t.Context(), &out, new(transfer.Progress), func(context.Context, func(int64)) error {
		t.Error("the source was listed a second time, for nobody")
		return nil
	})
	err := line.Print(&out, "a line\n")
	line.Close()
	if err != nil || out.String() != "a line\n" {
		t.Errorf("got %q (%v), want only the line", out.String(), err)
	}
}
