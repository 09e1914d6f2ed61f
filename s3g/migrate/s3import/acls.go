// ACLs are not copied, because they name the users of another store. The check reports the grants that are lost.

package s3import

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// reportBucketACL reports the grants that only the source's bucket has. It also finds out whether the objects there
// can have any.
func (b *bucketImport) reportBucketACL(ctx context.Context) error {
	if !b.checking || slices.Contains(b.Except, "acl") || b.sourceIsMinIO {
		return nil
	}
	// Without the right to read this setting, the ACLs tell the same, with a request for each object.
	ownership, _ := b.from.setting(ctx, b.name, "ownershipControls")
	if areDisabled := strings.Contains(string(ownership), ">BucketOwnerEnforced<"); areDisabled {
		return nil
	}

	bucket := version{Bucket: b.name}
	acl, lost, err := b.lostGrants(ctx, bucket, bucket)
	b.sourceACL = acl
	if lost != "" {
		b.reportUnfixable(Difference{Kind: Unsupported, Subject: "ACL of " + b.name, Bucket: b.name, Reason: lost})
	}
	return b.reportOrStop(ctx, Difference{Subject: "ACLs of " + b.name, Bucket: b.name}, err)
}

// lostGrants reads the ACL of a version or a bucket at the source. It describes the grants in it that are not for an
// owner, and that the ACL at the destination lacks.
func (b *bucketImport) lostGrants(ctx context.Context,
	atSource, atDestination version) (acl *accessControlPolicy, description string, err error) {
	var lost []string
	err = b.Retry(ctx, func() (err error) {
		if acl, err = b.from.acl(ctx, atSource); acl == nil {
			return err
		}
		// Garage has no ACLs, and answers with the rights of the key that asks.
		lost = acl.grantsExceptTo(acl.Owner, cmp.Or(b.sourceACL, acl).Owner, b.From.AccessKey)
		if lost == nil {
			return nil
		}
		here, err := b.to.acl(ctx, atDestination)
		kept := cmp.Or(here, new(accessControlPolicy)).grantsExceptTo()
		lost = slices.DeleteFunc(lost, func(grant string) bool { return slices.Contains(kept, grant) })
		return err
	})
	if err != nil || len(lost) == 0 {
		return acl, "", err
	}
	return acl, "only the source grants " + strings.Join(lost, ", "), nil
}

// accessControlPolicy is the document of an ACL.
type accessControlPolicy struct {
	XMLName xml.Name
	Owner   string `xml:"Owner>ID"`
	Grants  []struct {
		Grantee    struct{ ID, URI, EmailAddress string }
		Permission string
	} `xml:"AccessControlList>Grant"`
}

// grantsExceptTo describes the grants to others than these users, such as "READ to AllUsers".
func (p *accessControlPolicy) grantsExceptTo(ids ...string) (grants []string) {
	for _, g := range p.Grants {
		grantee := cmp.Or(g.Grantee.ID, g.Grantee.EmailAddress)
		if g.Grantee.URI != "" {
			grantee = path.Base(g.Grantee.URI)
		}
		if !slices.Contains(ids, grantee) {
			grants = append(grants, Printable(g.Permission+" to "+grantee))
		}
	}
	return grants
}

// isPublic reports whether an ACL, which may be nil, grants anything to everybody.
func (p *accessControlPolicy) isPublic() bool {
	return p != nil && slices.ContainsFunc(p.grantsExceptTo(), func(g string) bool {
		return strings.HasSuffix(g, " to AllUsers")
	})
}

// acl returns the ACL of a version, or of a bucket if v has no key. It is nil if the store lacks that, or has no ACLs.
func (s *store) acl(ctx context.Context, v version) (*accessControlPolicy, error) {
	resp, err := s.Do(ctx, v.Request(http.MethodGet, "acl"))
	switch s3client.Status(err) {
	case http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	doc, err := io.ReadAll(io.LimitReader(resp.Body, s3client.MaxSetting))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	// A store that does not know the parameter sends a listing, or the object.
	acl := new(accessControlPolicy)
	if xml.Unmarshal(doc, acl) != nil || acl.XMLName.Local != "AccessControlPolicy" {
		return nil, nil
	}
	return acl, nil
}
