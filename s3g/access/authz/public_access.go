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
	return (r.Read && slices.Contains(readActions, action)) ||
		(r.List && strings.HasPrefix(action, listBucket)) ||
		(r.Write && (slices.Contains(writeActions, action) || action == listUploads))
}

// PublicAccess says what is public below a prefix. The ACLs of single objects are not considered.
type PublicAccess struct {
	Prefix string
	Rights
	// More reports whether more than Rights is public: for some of the keys, under conditions, or by other actions.
	More bool
}

// Any reports whether anything is public.
func (p PublicAccess) Any() bool { return p.More || p.Rights != Rights{} }

// PublicAccess asks Decide what callers without a signature may do below a prefix.
func (b Bucket) PublicAccess(prefix string, budget *Budget) PublicAccess {
	p := PublicAccess{Prefix: prefix, Rights: b.publicRights(prefix, budget)}
	p.More = slices.ContainsFunc(slices.Concat(objectActions, bucketActions), func(action string) bool {
		// Clients need these two actions on the whole bucket for any public folder.
		if action == locateBucket || (action == listUploads && prefix != "") || p.include(action) {
			return false
		}
		return Question{Action: action, Bucket: b, ConditionKeys: prefixKey{}, Budget: budget}.MayBeAllowed(prefix)
	})
	return p
}

// publicRights returns what a plain request may do with a key for which the policy makes no exception.
func (b Bucket) publicRights(prefix string, budget *Budget) Rights {
	allowed := func(action, key string, keys prefixKey) bool {
		q := Question{Action: action, Bucket: b, Key: key, Object: &Object{}, ConditionKeys: keys, Budget: budget}
		return q.Decide().Allowed
	}
	key := prefix + "\x00"
	return Rights{
		Read:  allowed("s3:GetObject", key, nil),
		List:  allowed(listBucket, "", prefixKey{prefix}),
		Write: allowed("s3:PutObject", key, nil),
	}
}

// PublicFolders returns the rights at each longer prefix that the policy names, if there are any rights.
func (b Bucket) PublicFolders(prefix string, budget *Budget) []PublicAccess {
	folders := []PublicAccess{}
	for _, name := range b.Policy.publicPrefixes(b.Name) {
		if name == prefix || !strings.HasPrefix(name, prefix) {
			continue
		}
		if folder := (PublicAccess{Prefix: name, Rights: b.publicRights(name, budget)}); folder.Any() {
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
