package iam

import "testing"

// An administrator can limit which tags a user may set or remove, whatever the operation.
func TestConditionsSeeTheTagsOfEveryTaggingOperation(t *testing.T) {
	const existingProvider = "root" + newProvider
	setting := map[string]string{
		"CreateUser":                  " UserName=new",
		"CreateRole":                  " RoleName=new AssumeRolePolicyDocument=$trust",
		"CreatePolicy":                " PolicyName=new PolicyDocument=$all",
		"CreateOpenIDConnectProvider": " Url=https://new.example ClientIDList.member.1=app",
		"AssumeRole":                  " RoleArn=$:role/r RoleSessionName=job",
		"GetFederationToken":          " Name=job",
	}
	rows := map[string][]string{}
	for kind, target := range map[string]string{
		"User": " UserName=bob", "Role": " RoleName=r", "Policy": " PolicyArn=$:policy/p",
		"OpenIDConnectProvider": " OpenIDConnectProviderArn=$:oidc-provider/id.example",
	} {
		setting["Tag"+kind] = target
		rows["key in Untag"+kind] = []string{existingProvider, annMay + allowIf("aws:TagKeys", "Team"),
			"ann Untag" + kind + target + " TagKeys.member.1=<Other|Team>"}
	}
	for operation, parameters := range setting {
		request := "ann " + operation + parameters
		rows["value in "+operation] = []string{existingProvider, annMay + allowIf("aws:RequestTag/team", "a"),
			request + teamTag + "<b|a>"}
		rows["key in "+operation] = []string{existingProvider, annMay + allowIf("aws:TagKeys", "Team"),
			request + " Tags.member.1.Key=<Other|Team> Tags.member.1.Value=a"}
	}
	checkRefusals(t, "AccessDenied", rows)
}
