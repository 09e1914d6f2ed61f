package s3

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access/sharing"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// accessRemains is the code of a change that is stored, but leaves the user with more access than it says.
const accessRemains ozerr.Code = "ACCESS_REMAINS"

func newShareCommand(s *cli.Session) *cobra.Command {
	var user string
	var write, remove bool
	cmd := &cobra.Command{
		Use:   "share <bucket/folder>",
		Short: "Share a folder with a user, show who has access, or take it away",
		Long: `Let a user list and read one folder, and with --write also upload and delete in it. The user
sees no other key, and the uploads belong to the bucket's owner. A share is added to the bucket
policy, whose other statements stay as they are. Without --user, the command lists the shares.
It needs secure mode, and fails if another rule leaves the user with more or less access.

  ozone s3 share photos/reports --user bob
  ozone s3 share photos/reports --user bob --write
  ozone s3 share photos
  ozone s3 share photos/reports --user bob --remove`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		wanted := sharing.Read
		switch {
		case write && remove:
			return cli.Usagef("give either --write or --remove")
		case user == "" && (write || remove || cmd.Flags().Changed("user")):
			return cli.Usagef("name the user with --user")
		case write:
			wanted = sharing.Write
		case remove:
			wanted = sharing.None
		}
		name, folder, _ := strings.Cut(strings.TrimPrefix(args[0], "s3://"), "/")
		folder = sharing.Folder(folder)
		err := s.WithCluster(cmd.Context(), "", func(ctx context.Context, c cli.Cluster) error {
			// Only a store in open mode does not support the question for a secret.
			_, err := c.StoredSecret(ctx, "(nobody)")
			secure := ozerr.CodeOf(err) != ozerr.NotSupported
			bucket := sharing.Bucket{Name: name, Store: c, Users: iam.NewDirectory(c, time.Now), Secure: secure}
			if user == "" {
				return listShares(ctx, s, bucket, folder)
			}
			return setShare(ctx, s, c, bucket, sharing.Share{Folder: folder, User: user, Access: wanted})
		})
		if refusal, ok := errors.AsType[sharing.Refusal](err); ok {
			return ozerr.New(ozerr.InvalidRequest, "%s", string(refusal))
		}
		return err
	}
	cmd.Flags().StringVarP(&user, "user", "u", "", "the `user` whose access changes")
	cmd.Flags().BoolVar(&write, "write", false, "also allow uploads and deletions")
	cmd.Flags().BoolVar(&remove, "remove", false, "end the user's access")
	return cmd
}

func listShares(ctx context.Context, s *cli.Session, bucket sharing.Bucket, folder string) error {
	shares, err := bucket.List(ctx, folder)
	if err != nil || len(shares) == 0 {
		return s.PrintIfOK(err, "%s/%s has no shares.\n", bucket.Name, folder)
	}
	table := tabwriter.NewWriter(s.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "FOLDER\tUSER\tACCESS")
	for _, share := range shares {
		if share.Deleted {
			share.User += " (deleted)"
		}
		fmt.Fprintf(table, "%s/%s\t%s\t%s\n", bucket.Name, share.Folder, share.User, verbs(share.Access))
	}
	return table.Flush()
}

func setShare(ctx context.Context, s *cli.Session, c cli.Cluster, bucket sharing.Bucket, share sharing.Share) error {
	warning, err := bucket.Set(ctx, share.Folder, share.User, share.Access)
	path := bucket.Name + "/" + share.Folder
	switch {
	case err != nil:
		return err
	case warning != "":
		return ozerr.New(accessRemains, "%s", warning)
	case share.Access == sharing.None:
		return s.Printf("%s is no longer shared with %s.\n", path, share.User)
	}
	// An empty folder can be meant for uploads, but more often its name has a typing error.
	first, err := c.ListObjects(ctx, client.S3Bucket(bucket.Name), client.ListOptions{Prefix: share.Folder, Limit: 1})
	if err == nil && len(first.Objects) == 0 {
		fmt.Fprintf(s.Err, "Note: %s has no objects yet.\n", path)
	}
	return s.Printf("%s can %s s3://%s\n", share.User, verbs(share.Access), path)
}

func verbs(access sharing.Access) string {
	if access == sharing.Write {
		return "read and write"
	}
	return "read"
}
