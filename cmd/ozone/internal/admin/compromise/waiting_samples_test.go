package compromise_test

import "strings"

func policyOf(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

const (
	guardedTag = " Tags.member.1.Key=guarded Tags.member.1.Value=yes"
	teamTag    = " Tags.member.1.Key=team Tags.member.1.Value=a"
	jobTag     = " Tags.member.1.Key=job Tags.member.1.Value=admin"
	samePass   = `{"secretKey":"` + password + `"}`
	newPass    = `{"secretKey":"another-password"}`
	thumbprint = " ThumbprintList.member.1=0123456789012345678901234567890123456789"
	signIn     = "AssumeRoleWithWebIdentity WebIdentityToken=$token"
)

func readPolicy() string {
	return policyOf(`{"Effect":"Allow","Action":["s3:GetObject"],"Resource":["arn:aws:s3:::b/*"]}`)
}

func trustPolicy() string {
	return policyOf(`{"Effect":"Allow","Principal":{"AWS":"$:root"},"Action":"sts:AssumeRole"}`,
		`{"Effect":"Allow","Principal":{"Federated":"$provider"},"Action":"sts:AssumeRoleWithWebIdentity"}`)
}

// setup returns the requests that create the senders and their targets. The senders are the user app and the role job.
// They may do everything in IAM, except with what has the path /guarded/ or the tag guarded.
func setup() []string {
	manage := policyOf(`{"Effect":"Allow","Action":["sts:*","s3:ListAllMyBuckets"],"Resource":"*"}`,
		`{"Effect":"Allow","Action":"iam:*","Resource":"*",`+
			`"Condition":{"StringEquals":{"aws:PrincipalTag/job":"admin"}}}`,
		`{"Effect":"Deny","Action":"iam:*","Resource":"arn:aws:iam::*:*/guarded/*"}`,
		`{"Effect":"Deny","Action":"iam:*","Resource":"*",`+
			`"Condition":{"StringEquals":{"iam:ResourceTag/guarded":"yes"}}}`)
	addKey := func(user string) string {
		return `PUT add-service-account {"targetUser":"` + user + `","accessKey":"` + user + `-key",` + samePass[1:]
	}
	steps := []string{
		"CreateOpenIDConnectProvider Url=$url ClientIDList.member.1=store" + teamTag,
		"CreatePolicy PolicyName=manage PolicyDocument=" + manage,
		"PUT add-user?accessKey=app " + samePass, addKey("app"), "TagUser UserName=app" + jobTag,
		"AttachUserPolicy UserName=app PolicyArn=$:policy/manage",
		"CreateRole RoleName=job AssumeRolePolicyDocument=" + trustPolicy() + jobTag,
		"AttachRolePolicy RoleName=job PolicyArn=$:policy/manage",

		// ann has one of everything, and bare has nothing that prevents a deletion.
		"CreatePolicy PolicyName=ann PolicyDocument=" + readPolicy() + teamTag,
		"CreatePolicyVersion PolicyArn=$:policy/ann PolicyDocument=" + readPolicy(),
		"CreatePolicy PolicyName=bare PolicyDocument=" + readPolicy(),
		"PUT add-user?accessKey=ann " + samePass, addKey("ann"), "CreateUser UserName=bare",
		"CreateGroup GroupName=ann", "CreateGroup GroupName=bare", "AddUserToGroup UserName=ann GroupName=ann",
		"CreateRole RoleName=ann AssumeRolePolicyDocument=" + trustPolicy(),
		"CreateRole RoleName=bare AssumeRolePolicyDocument=" + trustPolicy(),
	}
	for _, kind := range []string{"User", "Group", "Role"} {
		ann := " " + kind + "Name=ann"
		steps = append(steps, "Attach"+kind+"Policy PolicyArn=$:policy/ann"+ann,
			"Put"+kind+"Policy PolicyName=own PolicyDocument="+readPolicy()+ann)
		if kind != "Group" {
			steps = append(steps, "Tag"+kind+ann+teamTag,
				"Put"+kind+"PermissionsBoundary PermissionsBoundary=$:policy/ann"+ann)
		}
	}
	return steps
}

// A sample is a request that changes IAM.
type sample struct {
	do      string
	target  string // KIND/NAME; "": all of IAM
	typical bool   // gets more kinds of revocations, and is seen by the race detector
}

// operation returns the action of IAM, or the path in MinIO's admin API.
func (s sample) operation() string {
	words := strings.Fields(s.do)
	if words[0] != strings.ToUpper(words[0]) {
		return words[0]
	}
	path, _, _ := strings.Cut(words[1], "?")
	return path
}

func samples() []sample {
	trust := trustPolicy()
	document := " PolicyDocument=" + readPolicy()
	const provider = " OpenIDConnectProviderArn=$provider"
	export := ` policies={"new":` + readPolicy() + `}` +
		` groups={"new":{"status":"enabled","members":["new"]}} user_mappings={"ann":{"policy":"new"}}` +
		` users={"ann":` + newPass + `,"new":` + newPass + `}` +
		` svcaccts={"ann-key":{"parent":"new","status":"on",` + newPass[1:] + `}`
	all := []sample{
		{do: "CreateUser UserName=new", target: "user/new"},
		{do: "UpdateUser UserName=ann NewUserName=new", target: "user/ann", typical: true},
		{do: "DeleteUser UserName=plain", target: "user/plain", typical: true},
		{do: "CreateAccessKey UserName=ann", target: "user/ann"},
		{do: "CreateAccessKey", target: "user/app"},
		{do: "CreateAccessKey UserName=root"},
		{do: "UpdateAccessKey UserName=ann AccessKeyId=ann-key Status=Inactive", target: "user/ann"},
		{do: "DeleteAccessKey UserName=ann AccessKeyId=ann-key", target: "user/ann"},
		{do: "DeleteAccessKey UserName=ann AccessKeyId=$passwordOf-ann", target: "user/ann", typical: true},
		{do: "CreateGroup GroupName=new", target: "group/new"},
		{do: "UpdateGroup GroupName=ann NewGroupName=new", target: "group/ann"},
		{do: "AddUserToGroup GroupName=ann UserName=bare", target: "group/ann"},
		{do: "RemoveUserFromGroup GroupName=ann UserName=ann", target: "group/ann"},
		{do: "CreateRole RoleName=new AssumeRolePolicyDocument=" + trust, target: "role/new"},
		{do: "UpdateRole RoleName=ann MaxSessionDuration=7200", target: "role/ann"},
		{do: "UpdateRoleDescription RoleName=ann Description=new", target: "role/ann"},
		{do: "UpdateAssumeRolePolicy RoleName=ann PolicyDocument=" + trust, target: "role/ann"},
		{do: "CreatePolicy PolicyName=new" + document, target: "policy/new"},
		{do: "DeletePolicy PolicyArn=$:policy/bare", target: "policy/bare"},
		{do: "CreatePolicyVersion PolicyArn=$:policy/ann" + document, target: "policy/ann"},
		{do: "DeletePolicyVersion PolicyArn=$:policy/ann VersionId=v2", target: "policy/ann"},
		{do: "SetDefaultPolicyVersion PolicyArn=$:policy/ann VersionId=v2", target: "policy/ann"},
		{do: "TagPolicy PolicyArn=$:policy/ann" + jobTag, target: "policy/ann"},
		{do: "UntagPolicy PolicyArn=$:policy/ann TagKeys.member.1=team", target: "policy/ann"},
		{do: "CreateOpenIDConnectProvider Url=https://new.example ClientIDList.member.1=a", target: "provider/new"},
		{do: "DeleteOpenIDConnectProvider" + provider, target: "provider/ann"},
		{do: "AddClientIDToOpenIDConnectProvider ClientID=new" + provider, target: "provider/ann"},
		{do: "RemoveClientIDFromOpenIDConnectProvider ClientID=store" + provider, target: "provider/ann"},
		{do: "UpdateOpenIDConnectProviderThumbprint" + thumbprint + provider, target: "provider/ann"},
		{do: "TagOpenIDConnectProvider" + jobTag + provider, target: "provider/ann"},
		{do: "UntagOpenIDConnectProvider TagKeys.member.1=team" + provider, target: "provider/ann"},

		{do: "PUT add-user?accessKey=new " + newPass, target: "user/new", typical: true},
		{do: "PUT add-user?accessKey=ann " + newPass, target: "user/ann"},
		{do: ownPassword, target: "user/app", typical: true},
		{do: "DELETE remove-user?accessKey=ann", target: "user/ann", typical: true},
		{do: "DELETE remove-user?accessKey=plain", target: "user/plain"},
		{do: "PUT set-user-status?accessKey=app&status=enabled", target: "user/app"},
		{do: "PUT set-user-status?accessKey=pat&status=disabled"},
		{do: `PUT update-group-members {"group":"new","members":["ann"]}`, target: "group/new"},
		{do: `PUT update-group-members {"group":"ann","members":["ann"],"isRemove":true}`, target: "group/ann"},
		{do: `PUT update-group-members {"group":"bare","isRemove":true}`, target: "group/bare"},
		{do: "PUT set-group-status?group=ann&status=disabled", target: "group/ann"},
		{do: "PUT add-canned-policy?name=new " + readPolicy(), target: "policy/new"},
		{do: "PUT add-canned-policy?name=bare " + readPolicy(), target: "policy/bare", typical: true},
		{do: "DELETE remove-canned-policy?name=bare", target: "policy/bare"},
		{do: "PUT set-user-or-group-policy?userOrGroup=ann&policyName=bare", target: "user/ann"},
		{do: `POST idp/builtin/policy/attach {"user":"ann","policies":["bare"]}`, target: "user/ann"},
		{do: `POST idp/builtin/policy/detach {"group":"ann","policies":["ann"]}`, target: "group/ann"},
		{do: `PUT add-service-account {"targetUser":"ann"}`, target: "user/ann"},
		{do: `POST update-service-account?accessKey=app-key {"newSecretKey":"another-password"}`, target: "user/app"},
		{do: "DELETE delete-service-account?accessKey=ann-key", target: "user/ann"},
		{do: "GET export-iam"}, // records in IAM that the sender knows all secrets
		{do: `PUT import-iam users={"new":` + newPass + `}`, typical: true},
		{do: "PUT import-iam-v2?overwrite=true" + export},
	}
	for _, kind := range []string{"User", "Group", "Role"} {
		add := func(action, name string) {
			action = strings.Replace(action, "*", kind, 1)
			target := strings.ToLower(kind) + "/" + name
			all = append(all, sample{do: action + " " + kind + "Name=" + name, target: target})
		}
		add("Delete*", "bare")
		add("Put*Policy PolicyName=new"+document, "ann")
		add("Delete*Policy PolicyName=own", "ann")
		add("Attach*Policy PolicyArn=$:policy/bare", "ann")
		add("Detach*Policy PolicyArn=$:policy/ann", "ann")
		if kind != "Group" {
			add("Tag*"+jobTag, "ann")
			add("Untag* TagKeys.member.1=team", "ann")
			add("Put*PermissionsBoundary PermissionsBoundary=$:policy/bare", "ann")
			add("Delete*PermissionsBoundary", "ann")
		}
	}
	return all
}

const ownPassword = "PUT add-user?accessKey=app " + newPass

// A revocation takes a right from the sender of a request.
type revocation struct {
	name   string
	sender string   // an access key, or "session"
	steps  []string // of root
}

// revocationsFor returns the ways to take away the right for a sample.
func revocationsFor(s sample) []revocation {
	all := []revocation{
		{"disable", "app", []string{"PUT set-user-status?accessKey=app&status=disabled"}},
		{"delete the key", "app-key", []string{"DeleteAccessKey UserName=app AccessKeyId=app-key"}},
		{"detach the policy", "app", []string{"DetachUserPolicy UserName=app PolicyArn=$:policy/manage"}},
		{"revoke", "app", []string{"revoke app"}},
	}
	if s.typical {
		all = append(all,
			revocation{"delete the password", "app",
				[]string{"DeleteAccessKey UserName=app AccessKeyId=$passwordOf-app"}},
			revocation{"replace the password", "app",
				[]string{`PUT add-user?accessKey=app {"secretKey":"chosen-by-root"}`}},
			revocation{"remove the tag", "app", []string{"UntagUser UserName=app TagKeys.member.1=job"}},
			revocation{"end the session", "session", []string{"PUT set-user-status?accessKey=app&status=disabled"}})
	}
	for _, steps := range movesUnderDeny(s.target) {
		all = append(all, revocation{"move: " + steps[len(steps)-1], "app", steps})
	}
	return all
}

// movesUnderDeny returns the ways to bring a target under a Deny of the senders. A step that begins with "try" may
// fail, because the held request may have created or deleted the target already.
func movesUnderDeny(target string) [][]string {
	kind, name, _ := strings.Cut(target, "/")
	switch kind {
	case "user":
		create := "try CreateUser Path=/guarded/ UserName=" + name
		return [][]string{
			{create, "UpdateUser NewPath=/guarded/ UserName=" + name},
			{"try CreateUser UserName=" + name + guardedTag, "TagUser UserName=" + name + guardedTag},
		}
	case "group":
		create := "try CreateGroup Path=/guarded/ GroupName=" + name
		return [][]string{{create, "UpdateGroup NewPath=/guarded/ GroupName=" + name}}
	case "role":
		create := "try CreateRole RoleName=" + name + " AssumeRolePolicyDocument=" + trustPolicy()
		return [][]string{{create, "TagRole RoleName=" + name + guardedTag}}
	case "policy":
		create := "try CreatePolicy PolicyName=" + name + " PolicyDocument=" + readPolicy()
		moves := [][]string{{create, "TagPolicy PolicyArn=$:policy/" + name + guardedTag}}
		if name != "ann" { // a policy gets another path only by being created again, and ann is in use
			moves = append(moves, []string{"try DeletePolicy PolicyArn=$:policy/" + name,
				"CreatePolicy Path=/guarded/ PolicyName=" + name + " PolicyDocument=" + readPolicy()})
		}
		return moves
	case "provider":
		address, arn := "$url", "$provider"
		if name == "new" {
			address, arn = "https://new.example", "$:oidc-provider/new.example"
		}
		return [][]string{{"try CreateOpenIDConnectProvider ClientIDList.member.1=a Url=" + address,
			"TagOpenIDConnectProvider OpenIDConnectProviderArn=" + arn + guardedTag}}
	}
	return [][]string{{`PutUserPolicy UserName=app PolicyName=deny PolicyDocument=` +
		policyOf(`{"Effect":"Deny","Action":"iam:*","Resource":"$:user/*"}`)}}
}
