package mc

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// tracedRequest is a request to the store, as "admin trace" receives it.
type tracedRequest struct {
	FuncName string        `json:"funcname"`
	Time     time.Time     `json:"time"`
	Path     string        `json:"path"`
	Duration time.Duration `json:"dur"`
	HTTP     struct {
		Request struct {
			Method   string      `json:"method"`
			RawQuery string      `json:"rawquery"`
			Headers  http.Header `json:"headers"`
			Client   string      `json:"client"`
		} `json:"request"`
		Response struct {
			Headers    http.Header `json:"headers"`
			StatusCode int         `json:"statuscode"`
		} `json:"response"`
		Stats struct {
			InputBytes  int64 `json:"inputbytes"`
			OutputBytes int64 `json:"outputbytes"`
		} `json:"stats"`
	} `json:"http"`
}

func (s *session) newTraceCommand() *cobra.Command {
	var verbose, onlyFailed bool
	var path string
	cmd := s.adminCommand("trace ALIAS", "Print the requests to a store as they complete, until it is stopped",
		func(ctx context.Context, a *adminAPI, _ []string) error {
			// The store streams one JSON value for each request to S3; with "err", only for the failed ones.
			query := url.Values{"s3": {"true"}, "err": {fmt.Sprint(onlyFailed)}}
			lines, err := a.Open(ctx, http.MethodGet, "trace", query, nil)
			if err != nil {
				return err
			}
			defer func() { _ = lines.Close() }()
			in := json.NewDecoder(lines)
			for {
				var r tracedRequest
				var text json.RawMessage // --json prints all fields, also those that tracedRequest lacks
				err := in.Decode(&text)
				if ctx.Err() != nil { // Ctrl-C is the normal end
					return nil
				}
				if err != nil {
					return fmt.Errorf("the store has ended the stream: %w", err)
				}
				if err := json.Unmarshal(text, &r); err != nil {
					return fmt.Errorf("the store has ended the stream: %w", err)
				}
				if path != "" && !wildcards(path)(strings.TrimPrefix(r.Path, "/")) {
					continue
				}
				if err := s.print(document{"trace": text}, "%s", r.format(verbose)); err != nil {
					return err
				}
			}
		})
	f := cmd.Flags()
	f.BoolVarP(&verbose, "verbose", "v", false, "print the headers too")
	f.BoolVarP(&onlyFailed, "errors", "e", false, "only failed requests")
	f.StringVar(&path, "path", "", "`pattern` of the paths, such as photos/*")
	f.BoolP("all", "a", false, "no effect: there are only requests to S3")
	return cmd
}

// format returns the request on one line or, if it is verbose, with its headers.
func (r *tracedRequest) format(verbose bool) string {
	in := &r.HTTP.Request
	out := &r.HTTP.Response
	query := ""
	if in.RawQuery != "" {
		query = "?" + in.RawQuery
	}
	line := fmt.Sprintf("%s [%d %s] %s %s %s%s %s %s received %s, sent %s\n",
		r.Time.Local().Format("2006-01-02T15:04:05.000"),
		out.StatusCode, http.StatusText(out.StatusCode), r.FuncName, in.Method, r.Path, query, in.Client,
		r.Duration.Round(10*time.Microsecond), size(r.HTTP.Stats.InputBytes), size(r.HTTP.Stats.OutputBytes))
	if !verbose {
		return line
	}
	return line + formatHeaders("> ", in.Headers) + formatHeaders("< ", out.Headers) + "\n"
}

// formatHeaders returns a line for each header, which begins with mark.
func formatHeaders(mark string, headers http.Header) (lines string) {
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		lines += mark + name + ": " + strings.Join(headers[name], ", ") + "\n"
	}
	return lines
}
