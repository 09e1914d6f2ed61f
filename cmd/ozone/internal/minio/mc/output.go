package mc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// document is a result in JSON, with the names that MinIO's client has.
type document map[string]any

// print prints a result: as text, or with --json as a line of JSON.
func (s *session) print(d document, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if s.json {
		if d["status"] == nil {
			d["status"] = "success"
		}
		line, err := json.Marshal(d)
		if err != nil {
			return err
		}
		text = string(line) + "\n"
	}
	if s.status != nil {
		return s.status.Print(s.out, text)
	}
	_, err := io.WriteString(s.out, text)
	return err
}

// sideBySide runs the transfers that plan starts. A terminal shows their progress, for which count finds the totals.
func (s *session) sideBySide(ctx context.Context, progress *transfer.Progress, count cli.Counter,
	plan func(*transfer.Group) error) error {
	terminal := s.errs
	if s.quiet || s.json {
		terminal = io.Discard
	}
	s.status = cli.ShowTransfers(ctx, terminal, progress, count)
	defer func() {
		s.status.Close()
		s.status = nil
		s.group.Store(nil)
	}()
	return transfer.Run(ctx, progress, func(g *transfer.Group) error {
		s.group.Store(g)
		return plan(g)
	})
}

// printf prints a message about progress, which --quiet omits.
func (s *session) printf(format string, args ...any) error {
	if s.quiet {
		return nil
	}
	return s.print(document{"message": strings.TrimSpace(fmt.Sprintf(format, args...))}, format, args...)
}

// printIfOK is printf after a change whose result is err. It prints nothing if the change has failed.
func (s *session) printIfOK(err error, format string, args ...any) error {
	if err != nil {
		return err
	}
	return s.printf(format, args...)
}

func size(n int64) string { return strings.ReplaceAll(humanize.IBytes(uint64(n)), " ", "") }
