package mc

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

// document is a result in JSON, with the names that MinIO's client has.
type document map[string]any

// print prints a result: as text, or with --json as a line of JSON.
func (s *session) print(d document, format string, args ...any) error {
	if !s.json {
		_, err := fmt.Fprintf(s.out, format, args...)
		return err
	}
	if d["status"] == nil {
		d["status"] = "success"
	}
	return json.NewEncoder(s.out).Encode(d)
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
