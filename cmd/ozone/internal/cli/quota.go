package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// QuotaTarget is something that can have a quota, for NewQuotaCommands.
type QuotaTarget struct {
	Kind     string // volume, bucket, user
	Argument string // name of the argument in the usage
	Example  string // a command up to the argument, and the argument
	// Parse returns what an argument names, and the address of om, "" for the configured one.
	Parse func(arg string) (client.UsageScope, string, error)
}

// NewQuotaCommands returns the commands setquota and clrquota.
func NewQuotaCommands(s *Session, t QuotaTarget) []*cobra.Command {
	return []*cobra.Command{newSetQuotaCommand(s, t), newClearQuotaCommand(s, t)}
}

// change sets or removes the limits of the volume, bucket or user that arg names.
func (t QuotaTarget) change(ctx context.Context, s *Session, arg string, c client.QuotaChange) error {
	scope, host, err := t.Parse(arg)
	if err != nil {
		return err
	}
	return s.WithCluster(ctx, host, func(ctx context.Context, cluster Cluster) error {
		limitsBytes := c.Bytes != nil && *c.Bytes > 0 // 0 removes the limit
		limitsObjects := c.Objects != nil && *c.Objects > 0
		if limitsBytes || limitsObjects {
			if err := checkCanBeLimited(ctx, cluster, scope); err != nil {
				return err
			}
		}
		_, err := cluster.SetQuota(ctx, scope, c)
		return err
	})
}

// checkCanBeLimited returns an error for a quota that om would accept, but that would not have the intended effect:
// one on the volume s3v, or on a user who does not exist.
func checkCanBeLimited(ctx context.Context, cluster Cluster, scope client.UsageScope) error {
	if scope.Volume == S3Volume {
		return ozerr.New(ozerr.InvalidArgument,
			"%s shows the buckets of many volumes: limit a bucket or a user", S3Volume)
	}
	if scope.User == "" {
		return nil
	}
	// A user exists if it owns a bucket or has an account. In open mode, an owner needs no account.
	owned, _, err := cluster.ListBuckets(ctx, client.ListBucketsOptions{Owner: scope.User, Limit: 1})
	if err == nil && len(owned) == 0 {
		_, err = cluster.GetUser(ctx, client.UserQuery{Name: scope.User})
	}
	return err
}

func newSetQuotaCommand(s *Session, t QuotaTarget) *cobra.Command {
	var c client.QuotaChange
	cmd := &cobra.Command{
		Use:   fmt.Sprintf("setquota <%s>", t.Argument),
		Short: fmt.Sprintf("Limit the size of a %s", t.Kind),
		Long: fmt.Sprintf(`Limit the size of a %s. A write that would exceed a limit fails with QUOTA_EXCEEDED, and
stores nothing. All versions count, and the parts of unfinished uploads; replicas do not.

  ozone %s --space-quota 10GB --namespace-quota 100000`, t.Kind, fmt.Sprintf(t.Example, "setquota")),
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.Bytes == nil && c.Objects == nil {
				return Usagef("nothing to change: give --space-quota or --namespace-quota")
			}
			return t.change(cmd.Context(), s, args[0], c)
		},
	}
	QuotaFlags(cmd.Flags(), &c)
	return cmd
}

// QuotaFlags defines the flags --space-quota and --namespace-quota, which set the limits in c.
func QuotaFlags(f *pflag.FlagSet, c *client.QuotaChange) {
	setSpaceQuota := func(text string) error {
		n, err := conf.ParseSize(text)
		isWholeNumber := err == nil && !strings.Contains(text, ".")
		if !isWholeNumber || n <= 0 {
			return ozerr.New(ozerr.InvalidArgument,
				"%s is invalid: a space quota is a whole number with a unit, such as 512MB or 10GB", text)
		}
		c.Bytes = new(uint64(n))
		return nil
	}
	f.Func("space-quota", "largest total `size` of the objects, such as 10GB", setSpaceQuota)
	f.Func("quota", "the same as --space-quota", setSpaceQuota)
	_ = f.MarkHidden("quota") // fails only for an unknown flag
	f.Func("namespace-quota", "largest number of objects, `N`", func(text string) error {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil || n == 0 {
			return ozerr.New(ozerr.InvalidArgument,
				"%s is invalid: a namespace quota is a positive whole number; clrquota removes the limit", text)
		}
		c.Objects = &n
		return nil
	})
}

func newClearQuotaCommand(s *Session, t QuotaTarget) *cobra.Command {
	var space, objects bool
	cmd := &cobra.Command{
		Use:   fmt.Sprintf("clrquota <%s>", t.Argument),
		Short: fmt.Sprintf("Remove the limits of a %s", t.Kind),
		Long: fmt.Sprintf(`Remove limits of a %s: both, or the one that is given.

  ozone %s --space-quota`, t.Kind, fmt.Sprintf(t.Example, "clrquota")),
		RunE: func(cmd *cobra.Command, args []string) error {
			var c client.QuotaChange
			none := uint64(0)
			both := !space && !objects
			if space || both {
				c.Bytes = &none
			}
			if objects || both {
				c.Objects = &none
			}
			return t.change(cmd.Context(), s, args[0], c)
		},
	}
	cmd.Flags().BoolVar(&space, "space-quota", false, "remove the limit on bytes")
	cmd.Flags().BoolVar(&objects, "namespace-quota", false, "remove the limit on objects")
	return cmd
}

// QuotaJSON returns a limit as Ozone shows it: -1 is none.
func QuotaJSON(limit uint64) int64 {
	if limit == 0 {
		return -1
	}
	return int64(limit)
}
