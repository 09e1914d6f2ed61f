package mc

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
)

func (s *session) newAdminCommand() *cobra.Command {
	return group("admin", "Manage users, groups, policies and access keys",
		s.newInfoCommand(), s.newUserCommand(), s.newPolicyCommand(), s.newGroupCommand(),
		s.newClusterCommand(),
		group("accesskey", "Manage access keys", s.newKeyCommands("create")...),
		group("bucket", "Older form of quota", s.newBucketQuotaCommand()), s.newPrometheusCommand(),
		s.newTraceCommand())
}

// newDeleteCommand returns a command that deletes what its second argument names. The request carries the
// name in a parameter, and done is the format of the confirmation, with %s for the name.
func (s *session) newDeleteCommand(use, short, operation, parameter, done string) *cobra.Command {
	return s.adminCommand(use, short, func(ctx context.Context, a *adminAPI, args []string) error {
		_, err := a.send(ctx, http.MethodDelete, operation, url.Values{parameter: {args[0]}}, nil)
		return s.printIfOK(err, done, args[0])
	})
}

// newInfoCommand returns "admin info", which scripts also use to find out whether the keys are valid.
func (s *session) newInfoCommand() *cobra.Command {
	return s.adminCommand("info ALIAS", "Show the state of a store",
		func(ctx context.Context, a *adminAPI, _ []string) error {
			var info struct {
				Buckets, Objects struct{ Count int }
				Usage            struct{ Size uint64 }
				Servers          []struct {
					State, Endpoint, Version string
					Uptime                   time.Duration // in seconds
					Drives                   []struct{ State, Path string }
				}
			}
			var response json.RawMessage
			if err := a.get(ctx, "info", nil, plainResponse, &response); err != nil {
				return err
			}
			if err := json.Unmarshal(response, &info); err != nil {
				return err
			}
			var text strings.Builder
			for _, server := range info.Servers {
				fmt.Fprintf(&text, "%s: %s\n   Uptime: %s\n   Version: %s\n", server.Endpoint, server.State,
					server.Uptime*time.Second, server.Version)
				var offline []string
				for _, d := range server.Drives {
					if d.State != "ok" {
						offline = append(offline, fmt.Sprintf("   %s: %s\n", d.Path, d.State))
					}
				}
				fmt.Fprintf(&text, "   Drives: %d/%d OK\n%s", len(server.Drives)-len(offline), len(server.Drives),
					strings.Join(offline, ""))
			}
			return s.print(document{"info": response}, "%s\n%s used, %s, %s\n", text.String(),
				humanize.IBytes(info.Usage.Size),
				english.Plural(info.Buckets.Count, "bucket", ""), english.Plural(info.Objects.Count, "object", ""))
		})
}
