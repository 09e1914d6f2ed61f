package sh

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// aclJSON is an entry of an access control list, with Ozone's field names.
type aclJSON struct {
	Type     string   `json:"type"`
	Name     string   `json:"name"`
	ACLScope string   `json:"aclScope"`
	ACLList  []string `json:"aclList"`
}

// rights lists Ozone's names for the permissions of S3.
func rights(permission string) []string {
	switch permission {
	case "READ":
		return []string{"READ", "LIST"}
	case "WRITE":
		return []string{"WRITE", "CREATE", "DELETE"}
	case "READ_ACP":
		return []string{"READ_ACL"}
	case "WRITE_ACP":
		return []string{"WRITE_ACL"}
	}
	return []string{"ALL"}
}

// newACLCommand returns the command getacl. kind is "volume", "bucket" or "key", and example is a URI for the help. get
// returns the owner and the ACL, which is nil if there is none.
func newACLCommand(s *cli.Session, kind, example string, parse func(string) (cli.URI, error),
	get func(context.Context, cli.URI, cli.Cluster) (string, *client.ACL, error),
) *cobra.Command {
	return &cobra.Command{
		Use:   "getacl <" + kind + "-uri>",
		Short: "Show the owner and the ACL of a " + kind,
		Long: `Show the owner and the access control list (ACL) of a ` + kind + ` as a JSON array. Policies, which
can allow and deny more, are not part of it.

  ozone sh ` + kind + ` getacl ` + example,
		RunE: s.OnURI(parse, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			owner, acl, err := get(ctx, a, c)
			if err != nil {
				return err
			}
			list, err := aclOf(ctx, owner, acl, c)
			if err != nil {
				return err
			}
			return cli.PrintJSON(s.Out, list)
		}),
	}
}

// aclOf returns Ozone's form of an ACL. The owner has all rights.
func aclOf(ctx context.Context, owner string, acl *client.ACL, c cli.Cluster) ([]aclJSON, error) {
	list := []aclJSON{{Type: "USER", Name: owner, ACLScope: "ACCESS", ACLList: []string{"ALL"}}}
	if acl == nil {
		return list, nil
	}
	for _, g := range acl.Grants {
		if g.ID == identity.CanonicalID(owner) { // the first entry already
			continue
		}
		// In S3, a grant names a group by its URI, or a user by its ID. The group of all users is Ozone's WORLD.
		entry := aclJSON{Type: "WORLD", ACLScope: "ACCESS", ACLList: rights(g.Permission)}
		if g.URI != "" && g.URI != identity.AllUsers {
			entry.Type = "GROUP"
			entry.Name = g.URI
		}
		if g.ID != "" {
			u, err := c.GetUser(ctx, client.UserQuery{CanonicalID: g.ID})
			if err != nil && !errors.Is(err, ozerr.UserNotFound) { // a deleted user, or an id that only IAM knows
				return nil, err
			}
			entry.Type = "USER"
			entry.Name = cmp.Or(u.Name, g.ID)
		}
		list = append(list, entry)
	}
	return list, nil
}

func volumeACL(ctx context.Context, a cli.URI, c cli.Cluster) (string, *client.ACL, error) {
	v, err := c.GetVolume(ctx, a.Volume)
	return v.Owner, nil, err
}

func bucketACL(ctx context.Context, a cli.URI, c cli.Cluster) (string, *client.ACL, error) {
	b, err := c.GetBucket(ctx, a.BucketRef(), "")
	return b.Owner, b.ACL, err
}

func keyACL(ctx context.Context, a cli.URI, c cli.Cluster) (string, *client.ACL, error) {
	k, err := c.GetObject(ctx, a.KeyRef(), "")
	return k.Owner, k.ACL, err
}
