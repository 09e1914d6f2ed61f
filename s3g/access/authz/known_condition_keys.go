package authz

import (
	"slices"
	"strings"
)

// s3Keys are the condition keys of S3 that requests to this store can have, in lower case. Those that end with a slash
// are followed by the key of a tag.
var s3Keys = []string{
	"s3:authtype", "s3:delimiter", "s3:existingobjecttag/", "s3:if-match", "s3:if-none-match",
	"s3:locationconstraint", "s3:max-keys", "s3:object-lock-legal-hold", "s3:object-lock-mode",
	"s3:object-lock-remaining-retention-days", "s3:object-lock-retain-until-date", "s3:objectcreationoperation",
	"s3:prefix", "s3:requestobjecttag/", "s3:requestobjecttagkeys", "s3:resourceaccount", "s3:signatureage",
	"s3:signatureversion", "s3:tlsversion", "s3:versionid", "s3:x-amz-acl", "s3:x-amz-content-sha256",
	"s3:x-amz-copy-source", "s3:x-amz-grant-full-control", "s3:x-amz-grant-read", "s3:x-amz-grant-read-acp",
	"s3:x-amz-grant-write", "s3:x-amz-grant-write-acp", "s3:x-amz-metadata-directive", "s3:x-amz-object-ownership",
	"s3:x-amz-server-side-encryption", "s3:x-amz-server-side-encryption-aws-kms-key-id",
	"s3:x-amz-server-side-encryption-customer-algorithm", "s3:x-amz-storage-class",
	"s3:x-amz-website-redirect-location",
}

// absentS3Keys are the others that bucket policies can name. Access points, inventories and KMS bucket keys do not
// exist here, and the tags of buckets have no effect on permissions, as on AWS without PutBucketAbac.
var absentS3Keys = []string{
	"s3:bucketkeyenabled", "s3:buckettag/", "s3:dataaccesspointaccount", "s3:dataaccesspointarn",
	"s3:inventoryaccessibleoptionalfields",
}

// globalKeys are AWS's global condition keys that requests to this store can have, and MinIO's aws:groups.
var globalKeys = []string{
	"aws:currenttime", "aws:epochtime", "aws:federatedprovider", "aws:groups", "aws:multifactorauthpresent",
	"aws:principalaccount", "aws:principalarn", "aws:principalisawsservice", "aws:principaltag/",
	"aws:principaltype", "aws:referer", "aws:requestedregion", "aws:resourceaccount", "aws:securetransport",
	"aws:sourceaccount", "aws:sourcearn", "aws:sourceip", "aws:tokenissuetime", "aws:useragent", "aws:userid",
	"aws:username", "aws:viaawsservice",
}

// iamKeys are the condition keys that only requests to IAM and STS can have.
var iamKeys = []string{
	"aws:requesttag/", "aws:resourcetag/", "aws:tagkeys", "iam:permissionsboundary", "iam:policyarn",
	"iam:resourcetag/", "sts:durationseconds", "sts:externalid", "sts:rolesessionname",
}

// claimKeys are the condition keys for the claims that a session of single sign-on keeps. MinIO also has jwt:picture,
// which can be too large for a session token.
var claimKeys = []string{
	"jwt:address", "jwt:aud", "jwt:birthdate", "jwt:client_id", "jwt:email", "jwt:family_name", "jwt:gender",
	"jwt:given_name", "jwt:groups", "jwt:iss", "jwt:jti", "jwt:middle_name", "jwt:name", "jwt:nickname",
	"jwt:phone_number", "jwt:preferred_username", "jwt:profile", "jwt:scope", "jwt:sub", "jwt:upn", "jwt:website",
}

// IsClaimKey reports whether policies can use a claim of single sign-on under that name, such as jwt:email.
func IsClaimKey(key string) bool { return slices.Contains(claimKeys, key) }

// withoutTagName returns a condition key without the key of a tag.
func withoutTagName(key string) string {
	if i := strings.IndexByte(key, '/'); i >= 0 && i < len(key)-1 {
		return key[:i+1]
	}
	return key
}

// knownKey reports whether a bucket policy can have a condition on the key. AWS often adds global keys
// (aws:), and accepts unknown ones.
func knownKey(key string) bool {
	ok := slices.Contains(s3Keys, withoutTagName(key)) || slices.Contains(absentS3Keys, withoutTagName(key))
	ofS3 := ok && !strings.HasSuffix(key, "/") // the name of a tag must follow the slash
	return ofS3 || strings.HasPrefix(key, "aws:")
}

// CheckDenials returns an error if a Deny statement could never apply, for example because it tests a condition key
// that its actions never have. Call it before storing a policy, so that nobody relies on such a statement.
func (p *Policy) CheckDenials() error {
	for i := range p.statements {
		if p.statements[i].allow {
			continue
		}
		if err := p.statements[i].checkDenyCanApply(); err != nil {
			return err
		}
	}
	return nil
}

// checkDenyCanApply returns an error if the Deny s has a resource that names nothing, or a condition that no request
// can meet because the condition key never has a value.
func (s *statement) checkDenyCanApply() error {
	lacksBucketName := func(resource pattern) bool { return resource.source == s3ARNPrefix } // just "arn:aws:s3:::"
	if !s.notResource && slices.ContainsFunc(s.resources, lacksBucketName) {
		return malformed("The resource %s names nothing, so the Deny would have no effect", s3ARNPrefix)
	}

	for _, cond := range s.conditions {
		if s.canHaveKey(withoutTagName(cond.key)) {
			continue
		}
		// The key is always absent. Some operators, such as StringNotEquals, are met all the same.
		holdsWithoutKey := cond.holds(&Question{ConditionKeys: noKeys{}}, s.allow)
		if !holdsWithoutKey {
			return malformed("Requests for these actions never have a value for the condition key %s here, "+
				"so the Deny would have no effect", cond.key)
		}
	}
	return nil
}

// CheckIdentity returns an error if text is not a policy for users and sessions, or has a Deny without effect.
func CheckIdentity(text string) error {
	p, err := ParseIdentity([]byte(text))
	if err != nil {
		return err
	}
	return p.CheckDenials()
}

// noKeys are the condition keys of a request that has none.
type noKeys struct{}

// Values implements ConditionKeys.
func (noKeys) Values(string) []string { return nil }

// canHaveKey reports whether a request for one of the statement's actions can have a value for the condition key. A key
// for a tag must be passed without the name of the tag.
func (s *statement) canHaveKey(key string) bool {
	switch {
	case key == "s3:existingobjecttag/":
		// An object's tags are known only to actions that look up the object. As on AWS, writing and deleting do not.
		return slices.ContainsFunc(objectActions, func(action string) bool {
			return NeedsObject(action) && s.coversAction(&Question{Action: action})
		})
	case slices.Contains(s3Keys, key), slices.Contains(globalKeys, key), IsClaimKey(key):
		return true
	case slices.Contains(iamKeys, key): // only requests to IAM and STS have these keys
		return !s.coversOnlyS3()
	}

	// The lists above are complete for the store's own services. A key of any other service, such as an identity
	// provider, is assumed to exist.
	service, _, _ := strings.Cut(key, ":")
	ownServices := []string{"aws", "iam", "jwt", "s3", "sts"}
	return !slices.Contains(ownServices, service)
}

// coversOnlyS3 reports whether the statement can apply only to requests to S3, and not to those to IAM or STS.
func (s *statement) coversOnlyS3() bool {
	if !s.inIAMPolicy { // the statement is in a bucket policy
		return true
	}
	isS3Action := func(action string) bool { return strings.HasPrefix(action, "s3:") }
	return !s.notAction && trueForAll(s.actions, isS3Action)
}
