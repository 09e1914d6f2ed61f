package authz

import "github.com/mini-ozone/mini-ozone/internal/s3rules/identity"

// cannedACLs defines the grants of AWS's canned ACLs, without the owner's FULL_CONTROL. The ID
// bucketOwnerPlaceholder stands for the owner of the bucket that the object is in.
var cannedACLs = map[string][]Grant{
	"private":            nil,
	"public-read":        {{URI: identity.AllUsers, Permission: Read}},
	"public-read-write":  {{URI: identity.AllUsers, Permission: Read}, {URI: identity.AllUsers, Permission: Write}},
	"authenticated-read": {{URI: identity.AuthenticatedUsers, Permission: Read}},
	"aws-exec-read":      {{ID: awsExec, Permission: Read}},
	"log-delivery-write": {{URI: identity.LogDelivery, Permission: Write},
		{URI: identity.LogDelivery, Permission: ReadACP}},
	"bucket-owner-read":         {{ID: bucketOwnerPlaceholder, Permission: Read}},
	"bucket-owner-full-control": {{ID: bucketOwnerPlaceholder, Permission: FullControl}},
}

const bucketOwnerPlaceholder = "bucket-owner"

// Canned returns the grants of a canned ACL, and false if the name is unknown. owner and bucketOwnerID are canonical
// ids. The latter is "" for the ACL of a bucket.
func Canned(name, owner, bucketOwnerID string) ([]Grant, bool) {
	more, ok := cannedACLs[name]
	if !ok {
		return nil, false
	}
	grants := []Grant{{ID: owner, Permission: FullControl}}
	for _, g := range more {
		// The bucket's owner needs no second grant if it also owns the resource.
		if g.ID == bucketOwnerPlaceholder {
			if bucketOwnerID == "" || bucketOwnerID == owner {
				continue
			}
			g.ID = bucketOwnerID
		}
		grants = append(grants, g)
	}
	return grants, true
}
