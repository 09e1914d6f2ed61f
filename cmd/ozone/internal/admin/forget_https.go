package admin

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

func newForgetHTTPSCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "forget-https",
		Short: "Stop the warning about HTTPS that you have turned off",
		Long: `A store that has once served HTTPS warns when it starts without a certificate. This command says
that you want plain HTTP. It holds until a gateway starts with a certificate again.

  ozone admin forget-https`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			err := iam.NewDirectory(c, time.Now).ExpectHTTPS(ctx, false)
			return s.PrintIfOK(err, "The store does not expect HTTPS any more.\n")
		}),
	}
}
