package admin

import (
	"net/http"
	"strings"
	"sync"
)

// operation is an operation of the API.
type operation struct {
	method string
	// needs are the actions that do the same in AWS's IAM, or MinIO's own. parse can add others that
	// depend on the request.
	needs []string
	alias string // of the needs: MinIO's name of the operation in policies
	// needsAnyOf is checked before parse decrypts the document: the caller must have one of these actions on some
	// resource. Only the document names the real resource.
	needsAnyOf []string
	// parse reads the parameters, sets the user, group or policy that they name in the form of IAM,
	// and returns the task. The task runs only if the caller has the permissions. parse runs again before each change
	// of IAM, so it must be quick and change nothing.
	parse     func(c *call) (task, error)
	encrypted bool // the response is encrypted
	status    int  // of the response; 0: 200
}

// usesIAMState reports whether the operation works on users, groups, policies or access keys. Such an operation either
// lists "iam:" actions, or lists none because they depend on the request. All other operations list an "admin:" action.
func (op *operation) usesIAMState() bool {
	return len(op.needs) == 0 || strings.HasPrefix(op.needs[0], "iam:")
}

// administration are the actions with which one can change all users and their rights.
var administration = []string{
	"iam:CreateUser", "iam:CreateAccessKey", "iam:UpdateAccessKey", "iam:CreateGroup", "iam:AddUserToGroup",
	"iam:CreatePolicy", "iam:CreatePolicyVersion", "iam:AttachUserPolicy", "iam:AttachGroupPolicy",
}

// operations returns the operations by path.
var operations = sync.OnceValue(func() map[string]operation {
	needs := func(actions ...string) []string { return actions }
	return map[string]operation{
		"info":             {method: "GET", needs: needs("admin:ServerInfo"), parse: ofStore(serverInfo)},
		"datausageinfo":    {method: "GET", needs: needs("admin:DataUsageInfo"), parse: ofStore(dataUsage)},
		"trace":            {method: "GET", needs: needs("admin:ServerTrace"), parse: ofStore(trace)},
		"get-bucket-quota": {method: "GET", needs: needs("admin:GetBucketQuota"), parse: getQuota},
		"set-bucket-quota": {method: "PUT", needs: needs("admin:SetBucketQuota"), parse: setQuota},

		"set-remote-target":   {method: "PUT", needs: needs("admin:SetBucketTarget"), parse: withTargets(setTarget)},
		"list-remote-targets": {method: "GET", needs: needs("admin:GetBucketTarget"), parse: withTargets(listTargets)},
		"remove-remote-target": {method: "DELETE", needs: needs("admin:SetBucketTarget"),
			parse: withTargets(removeTarget), status: http.StatusNoContent},
		"replication/mrf":  {method: "GET", needs: needs("admin:ReplicationDiff"), parse: withTargets(backlog(false))},
		"replication/diff": {method: "POST", needs: needs("admin:ReplicationDiff"), parse: withTargets(backlog(true))},

		"add-user": {method: "PUT", needs: needs("iam:CreateUser", "iam:CreateAccessKey", "iam:UpdateAccessKey"),
			alias: "admin:CreateUser", parse: addUser},
		"remove-user": {method: "DELETE", needs: needs("iam:DeleteUser", "iam:DeleteAccessKey"),
			alias: "admin:DeleteUser", parse: removeUser},
		"set-user-status": {method: "PUT", needs: needs("iam:UpdateAccessKey"), alias: "admin:EnableUser",
			parse: setUserStatus},
		"user-info": {method: "GET", needs: needs("iam:GetUser"), alias: "admin:GetUser", parse: userInfo},
		"list-users": {method: "GET", needs: needs("iam:ListUsers"), alias: "admin:ListUsers", parse: ofAll(listUsers),
			encrypted: true},

		"update-group-members": {method: "PUT", parse: updateGroup},
		"set-group-status":     {method: "PUT", parse: setGroupStatus},
		"group": {
			method: "GET", needs: needs("iam:GetGroup"), alias: "admin:GetGroup", parse: groupInfo,
		},
		"groups": {method: "GET", needs: needs("iam:ListGroups"), alias: "admin:ListGroups", parse: ofAll(listGroups)},

		"add-canned-policy": {method: "PUT", needs: needs("iam:CreatePolicy", "iam:CreatePolicyVersion"),
			alias: "admin:CreatePolicy", parse: addPolicy},
		"remove-canned-policy": {method: "DELETE", needs: needs("iam:DeletePolicy"), alias: "admin:DeletePolicy",
			parse: removePolicy},
		"info-canned-policy": {method: "GET", needs: needs("iam:GetPolicyVersion"), alias: "admin:GetPolicy",
			parse: policyInfo},
		"list-canned-policies": {method: "GET", needs: needs("iam:ListPolicies", "iam:GetPolicyVersion"),
			alias: "admin:ListUserPolicies", parse: ofAll(listPolicies)},
		"set-user-or-group-policy": {method: "PUT", parse: replacePolicies},
		"idp/builtin/policy/attach": {
			method:     "POST",
			needsAnyOf: needs("iam:AttachUserPolicy", "iam:AttachGroupPolicy"),
			parse:      attachPolicies,
			encrypted:  true,
		},
		"idp/builtin/policy/detach": {
			method:     "POST",
			needsAnyOf: needs("iam:DetachUserPolicy", "iam:DetachGroupPolicy"),
			parse:      detachPolicies,
			encrypted:  true,
		},
		"idp/builtin/policy-entities": {method: "GET", needs: needs("iam:ListEntitiesForPolicy"),
			alias: "admin:ListUserPolicies", parse: ofAll(policyEntities), encrypted: true},

		"import-bucket-metadata": {
			method: "PUT", needs: needs("admin:ImportBucketMetadata"), parse: ofStore(importBuckets),
		},
		"export-bucket-metadata": {
			method: "GET", needs: needs("admin:ExportBucketMetadata"), parse: ofStore(exportBuckets),
		},

		"export-iam": {method: "GET", needs: needs("iam:CreateUser", "iam:CreateAccessKey", "iam:AttachUserPolicy"),
			alias: "admin:ExportIAM", parse: exportIAM},
		"import-iam": {method: "PUT", needs: administration, alias: "admin:ImportIAM",
			parse: importIAM(iamImportV1)},
		"import-iam-v2": {method: "PUT", needs: administration, alias: "admin:ImportIAM",
			parse: importIAM(iamImportV2)},
		// Not an operation of MinIO.
		"import-iam-dry-run": {
			method: "PUT", needs: administration, alias: "admin:ImportIAM", parse: importIAM(iamImportDryRun),
		},

		"add-service-account": {
			method: "PUT", needsAnyOf: needs("iam:CreateAccessKey"), needs: needs("iam:CreateAccessKey"),
			alias: "admin:CreateServiceAccount", parse: addKey, encrypted: true,
		},
		"update-service-account": {method: "POST", needs: needs("iam:CreateAccessKey", "iam:UpdateAccessKey"),
			alias: "admin:UpdateServiceAccount", parse: updateKey, status: http.StatusNoContent},
		"delete-service-account": {
			method: "DELETE",
			needs:  needs("iam:DeleteAccessKey"),
			alias:  "admin:RemoveServiceAccount",
			parse:  removeKey,
			status: http.StatusNoContent,
		},
		"info-service-account": {method: "GET", needs: needs("iam:ListAccessKeys"), alias: "admin:ListServiceAccounts",
			parse: keyInfo, encrypted: true},
		"info-access-key": {method: "GET", needs: needs("iam:ListAccessKeys"), alias: "admin:ListServiceAccounts",
			parse: accessKeyInfo, encrypted: true},
		"list-service-accounts": {method: "GET", needs: needs("iam:ListAccessKeys"), alias: "admin:ListServiceAccounts",
			parse: listKeys, encrypted: true},
		"list-access-keys-bulk": {method: "GET", parse: listAllKeys, encrypted: true},
	}
})

// aliases are MinIO's names for the needs that parse adds.
var aliases = map[string]string{
	"iam:CreateUser": "admin:CreateUser", "iam:CreateGroup": "admin:AddUserToGroup",
	"iam:AddUserToGroup":      "admin:AddUserToGroup",
	"iam:RemoveUserFromGroup": "admin:AddUserToGroup", "iam:DeleteGroup": "admin:AddUserToGroup",
	"iam:AttachUserPolicy": "admin:AttachUserOrGroupPolicy", "iam:AttachGroupPolicy": "admin:AttachUserOrGroupPolicy",
	"iam:PutGroupPolicy":   "admin:AttachUserOrGroupPolicy",
	"iam:ListAccessKeys":   "admin:ListServiceAccounts",
	"iam:DetachUserPolicy": "admin:AttachUserOrGroupPolicy", "iam:DetachGroupPolicy": "admin:AttachUserOrGroupPolicy",
	"iam:DeleteGroupPolicy": "admin:AttachUserOrGroupPolicy",
}

// ofAll returns the parse function of an operation that is about all users, groups or policies.
func ofAll(run func(c *call) (any, error)) func(c *call) (task, error) {
	return func(c *call) (task, error) { return func() (any, error) { return run(c) }, nil }
}

// ofStore returns the parse function of an operation that is about the whole store, and not about a bucket or a user.
func ofStore(run func(c *call) (any, error)) func(c *call) (task, error) {
	return func(c *call) (task, error) {
		c.resource = "arn:aws:s3:::*"
		return func() (any, error) { return run(c) }, nil
	}
}

// Operations returns the method of each operation by its path.
func Operations() map[string]string {
	methods := map[string]string{}
	for path, op := range operations() {
		methods[path] = op.method
	}
	return methods
}
