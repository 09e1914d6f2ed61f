// A root password that an operator has replaced must not come back because a machine was off during the change.

package standalone

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

const rootPasswordKey = "mini.s3g.root.secret.key"

// checkPasswordNotReplaced returns an InvalidRequest error if this machine has a root password that the rest of the
// cluster has replaced, for example while the machine was off. Its gateway would make the old password valid again.
func (m *clusterMember) checkPasswordNotReplaced(ctx context.Context) error {
	password := m.c.opts.Conf.String(rootPasswordKey)
	history, err := iam.NewDirectory(m.c.client, time.Now).LookUpRootPassword(ctx, password)
	if err != nil {
		return err
	}
	// A password that was once replaced by a newer one is not necessarily old, because the operator may have gone back
	// to it. In that case, the gateway that started most recently has used this password too.
	isUsedByLatestGateway := !history.DiffersFromLastStart
	isOldPassword := history.HasSuccessor && !isUsedByLatestGateway
	if !isOldPassword {
		return nil
	}

	// The change may still be under way, or be a typing error on one machine; "ozone admin status" reports both. It is
	// final once at least half of the running machines have another password, and none serves S3 with ours.
	if isChangeFinal := m.greeter.HasOutvotedCredentials(ctx); !isChangeFinal {
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "the other machines have replaced the root password of %s: set the same "+
		"MINIO_ROOT_USER and MINIO_ROOT_PASSWORD on every machine", m.Self.Host)
}
