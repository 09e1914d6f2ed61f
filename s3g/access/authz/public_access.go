package authz

import (
	"slices"
	"strings"
)

// Rights are what callers without a signature may do with the objects below a prefix.
type Rights struct{ Read, List, Write bool }

// The actions of the rights, as MinIO's client writes them.
var (
	readActions  = []string{"s3:GetObject"}
	writeActions = []string{"s3:AbortMultipartUpload", "s3:DeleteObject", "s3:ListMultipartUploadParts", "s3:PutObject"}
)

const listBucket, listUploads, locateBucket = "s3:ListBucket", "s3:ListBucketMultipartUploads", "s3:GetBucketLocation"

// include reports whether an action is a part of the rights.
func (r Rights) include(action string) bool {
	switch {
	case slices.Contains(readActions, action):
		return r.Read
	case slices.Contains(writeActions, action):
		return r.Write
	case action == listUploads:
		return r.List || r.Write
	}
	return r.List && strings.HasPrefix(action, listBucket)
}

// PublicAccess says what is public below a prefix. The ACLs of single objects are not considered.
type PublicAccess struct {
	Prefix string
	Rights
	Delete      bool // anyone may delete objects, which Write usually includes
	ListUploads bool // anyone may see the names of unfinished uploads
	// More reports whether more than Rights is public: for some of the keys, under conditions, or by other actions.
	More bool
}

// Any reports whether anything is public.
func (p PublicAccess) Any() bool { return p.More || p.Rights != Rights{} }

// PublicAccess returns what callers without a signature may do below a prefix.
func (b Bucket) PublicAccess(prefix string, budget *Budget) PublicAccess {
	p := b.plainAccess(prefix, budget)
	// More is set if some action may be public although the rights Read, List and Write in p do not account for it.
	p.More = slices.ContainsFunc(slices.Concat(objectActions, bucketActions), func(action string) bool {
		// s3:GetBucketLocation does not count, because clients need it on the whole bucket for any public folder.
		if action == locateBucket || p.include(action) {
			return false
		}
		return Question{Action: action, Bucket: b, ConditionKeys: prefixKey{}, Budget: budget}.MayBeAllowed(prefix)
	})
	return p
}

// plainAccess returns what an anonymous request without special headers may do with an arbitrary key below prefix.
// Rules for single keys are not considered.
func (b Bucket) plainAccess(prefix string, budget *Budget) PublicAccess {
	allowed := func(action, key string, keys prefixKey) bool {
		q := Question{Action: action, Bucket: b, Key: key, Object: &Object{}, ConditionKeys: keys, Budget: budget}
		return q.Decide().Allowed
	}
	showsPrefix := func(listed string) bool { // the listing of a folder above also has the names below the prefix
		return strings.HasPrefix(prefix, listed) && allowed(listBucket, "", prefixKey{listed})
	}
	key := prefix + "\x00" // a key that only a wildcard matches
	return PublicAccess{
		Prefix: prefix,
		Rights: Rights{
			Read:  allowed("s3:GetObject", key, nil),
			List:  showsPrefix(prefix) || slices.ContainsFunc(b.Policy.publicPrefixes(b.Name), showsPrefix),
			Write: allowed("s3:PutObject", key, nil),
		},
		Delete:      allowed("s3:DeleteObject", key, nil),
		ListUploads: allowed(listUploads, "", nil),
	}
}

// HonorsPublicACLs reports whether an ACL can make the bucket or one of its objects public.
func (b Bucket) HonorsPublicACLs() bool {
	return !b.IgnorePublicACLs && b.Ownership != BucketOwnerEnforced
}

// PublicByACL reports whether the ACL of an object allows callers without a signature more than the bucket does.
func (b Bucket) PublicByACL(key string, o *Object, budget *Budget) bool {
	allowed := func(action string, o *Object) bool {
		q := Question{Action: action, Bucket: b, Key: key, Object: o, ConditionKeys: prefixKey{}, Budget: budget}
		q.someRequest = true // as in MayBeAllowed, a Deny counts only if it applies to all requests
		q.prefix = key
		return q.Decide().Allowed
	}
	actions := []string{"s3:GetObject", "s3:GetObjectAcl", "s3:PutObjectAcl"}
	return slices.ContainsFunc(actions, func(action string) bool {
		return allowed(action, o) && !allowed(action, &Object{})
	})
}

// PublicFolders returns the rights at each longer prefix that the policy names, if there are any rights.
func (b Bucket) PublicFolders(prefix string, budget *Budget) []PublicAccess {
	folders := []PublicAccess{}
	for _, name := range b.Policy.publicPrefixes(b.Name) {
		if name == prefix || !strings.HasPrefix(name, prefix) {
			continue
		}
		if folder := b.plainAccess(name, budget); folder.Any() {
			folders = append(folders, folder)
		}
	}
	return folders
}

// publicPrefixes returns the sorted prefixes in the resources and conditions of the public statements.
func (p *Policy) publicPrefixes(bucket string) (prefixes []string) {
	if p == nil {
		return nil
	}
	for _, s := range p.statements {
		if !s.public() {
			continue
		}
		for _, resource := range s.resources {
			if key, ok := strings.CutPrefix(resource.source, bucket+"/"); ok {
				prefixes = append(prefixes, strings.TrimRight(key, "*"))
			}
		}
		for _, c := range s.conditions {
			for _, value := range c.values {
				if c.key == "s3:prefix" {
					prefixes = append(prefixes, strings.TrimRight(value.source, "*"))
				}
			}
		}
	}
	slices.Sort(prefixes)
	return slices.Compact(prefixes)
}

// prefixKey holds the value of s3:prefix for a request that has no other condition keys.
type prefixKey []string

// Values implements ConditionKeys.
func (k prefixKey) Values(name string) []string {
	if strings.TrimPrefix(name, MinIOKey) == "s3:prefix" {
		return k
	}
	return nil
}
