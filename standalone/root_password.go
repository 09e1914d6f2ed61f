// A root password that an operator has replaced must not come back because a start lacks a setting, or because a
// machine was off during the change.

package standalone

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

const rootPasswordKey = "mini.s3g.root.secret.key"

func (c *Cluster) lookUpRootPassword(ctx context.Context) (iam.RootPasswordPast, error) {
	return iam.NewDirectory(c.client, time.Now).LookUpRootPassword(ctx, c.opts.Conf.String(rootPasswordKey))
}

// checkDefaultPassword returns an error if the default password would take the place of a chosen one.
func (c *Cluster) checkDefaultPassword(ctx context.Context) error {
	settings := c.opts.Conf
	if !c.Secure() || settings.IsSet(rootPasswordKey) || settings.String(rootPasswordKey) == "" {
		return nil
	}
	past, err := c.lookUpRootPassword(ctx)
	if err != nil || !past.IsChange {
		return err
	}
	return ozerr.New(ozerr.InvalidRequest, "this store has had a root password of its own, and the default "+
		"credentials would open it to everybody: set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, to old or new values")
}

// checkPasswordNotReplaced returns an error while a running gateway has a newer root password than this machine.
func (m *member) checkPasswordNotReplaced(ctx context.Context) error {
	gateways, err := m.c.client.RunningGateways(ctx)
	gateways = slices.DeleteFunc(gateways, func(g *ompb.AnnounceGateway) bool { return g.RootPasswordNs == 0 })
	if err != nil || len(gateways) == 0 {
		return err
	}
	past, err := m.c.lookUpRootPassword(ctx)
	for _, g := range gateways {
		if past.IsKnown && past.FirstUse.Before(time.Unix(0, g.RootPasswordNs)) {
			return fmt.Errorf("gateway %s has replaced the root password of %s: set the same "+
				"MINIO_ROOT_USER and MINIO_ROOT_PASSWORD on every machine", g.Title(), m.Self.Host)
		}
	}
	return err
}
