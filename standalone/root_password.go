// A root password that an operator has replaced must not come back because a start lacks a setting, or because a
// machine was off during the change.

package standalone

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

const rootPasswordKey = "mini.s3g.root.secret.key"

func (c *Cluster) lookUpRootPassword(ctx context.Context) (iam.RootPasswordPast, error) {
	return iam.NewDirectory(c.client, time.Now).LookUpRootPassword(ctx, c.opts.Conf.String(rootPasswordKey))
}

// checkDefaultPassword returns an error if the default password would replace a chosen one.
func (c *Cluster) checkDefaultPassword(ctx context.Context) error {
	settings := c.opts.Conf
	usesDefault := !settings.IsSet(rootPasswordKey) && settings.String(rootPasswordKey) != ""
	if !c.Secure() || !usesDefault {
		return nil
	}
	past, err := c.lookUpRootPassword(ctx)
	if err != nil || !past.IsChange { // IsChange: the last start had another password
		return err
	}
	return ozerr.New(ozerr.InvalidRequest, "this store has had a root password of its own, and the default "+
		"credentials would open it to everybody: set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, to old or new values")
}

// checkPasswordNotReplaced returns an InvalidRequest while a minority of machines would return to an earlier root
// password. If a machine still serves with that password, the change is incomplete or a typing error, and the status
// says so.
func (m *clusterMember) checkPasswordNotReplaced(ctx context.Context) error {
	past, err := m.c.lookUpRootPassword(ctx)
	wasReplaced := past.HasSuccessor && past.IsChange
	if !wasReplaced || !m.greeter.HasOutvotedCredentials(ctx) {
		return err
	}
	return ozerr.New(ozerr.InvalidRequest, "the other machines have replaced the root password of %s: set the same "+
		"MINIO_ROOT_USER and MINIO_ROOT_PASSWORD on every machine", m.Self.Host)
}
