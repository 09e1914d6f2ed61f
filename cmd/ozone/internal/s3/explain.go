package s3

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

func newExplainCommand(s *cli.Session) *cobra.Command {
	var user, action, resource string
	cmd := &cobra.Command{
		Use:   "explain --action <action>",
		Short: "Show whether a user may perform an action, and why",
		Long: `Show whether a user may perform an action in secure mode, and which statement of a policy,
grant or ownership decides. Conditions on the request, such as its IP address, count as not
met. Without --user the request is anonymous. A role is given by its ARN.

  ozone s3 explain --user alice --action s3:GetObject --resource bucket1/key1`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			d, err := access.Explain(ctx, c, user, action, strings.TrimPrefix(resource, "s3://"))
			if iam.HasCode(err, "NoSuchEntity") {
				return ozerr.New(ozerr.UserNotFound, "user %s does not exist", user)
			}
			if err != nil {
				return err
			}
			verdict := "denied"
			if d.Allowed {
				verdict = "allowed"
			}
			return s.Printf("%s: %s\n", verdict, d.Reason)
		}),
	}
	cmd.Flags().StringVarP(&user, "user", "u", "", "the `user`, or the ARN of a role")
	cmd.Flags().StringVar(&action, "action", "", "the `action`, such as s3:GetObject")
	cmd.Flags().StringVar(&resource, "resource", "", "the `bucket`, or bucket/key")
	return cmd
}
