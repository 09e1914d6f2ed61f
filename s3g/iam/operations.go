package iam

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// Operations returns the names of the operations of IAM and STS.
func Operations() []string {
	return slices.AppendSeq(slices.Collect(maps.Keys(operations())), maps.Keys(stsOperations()))
}

// Lists reports whether an operation works on a list that can be long.
func Lists(name string) bool {
	return strings.HasPrefix(name, "List") ||
		slices.Contains([]string{"GetGroup", "GetAccountSummary", "SimulatePrincipalPolicy"}, name)
}

// operations returns the operations of IAM by name.
var operations = sync.OnceValue(func() map[string]operation {
	all := map[string]operation{
		"CreateUser": createUser, "GetUser": getUser, "UpdateUser": updateIdentity(User),
		"ListGroupsForUser": withIdentity(User, listGroupsForUser),

		"CreateAccessKey": createAccessKey, "UpdateAccessKey": updateAccessKey,
		"DeleteAccessKey": withIdentity(User, deleteAccessKey), "ListAccessKeys": withIdentity(User, listAccessKeys),
		"GetAccessKeyLastUsed": getAccessKeyLastUsed,

		"CreateGroup": createGroup, "UpdateGroup": updateIdentity(Group),
		"GetGroup":       withIdentity(Group, getGroup),
		"AddUserToGroup": changes(User, addUserToGroup), "RemoveUserFromGroup": changes(User, removeUserFromGroup),

		"CreateRole": createRole, "GetRole": withIdentity(Role, getRole), "UpdateRole": updateRole,
		"UpdateRoleDescription": updateRoleDescription, "UpdateAssumeRolePolicy": updateAssumeRolePolicy,

		"CreatePolicy": createPolicy, "DeletePolicy": deletePolicy,
		"GetPolicy": withPolicy(getPolicy), "ListPolicies": listPolicies,
		"CreatePolicyVersion": createPolicyVersion, "DeletePolicyVersion": deletePolicyVersion,
		"GetPolicyVersion": withPolicy(getPolicyVersion), "ListPolicyVersions": withPolicy(listPolicyVersions),
		"SetDefaultPolicyVersion": setDefaultPolicyVersion, "ListEntitiesForPolicy": withPolicy(listEntitiesForPolicy),
		"TagPolicy": setPolicyTags, "UntagPolicy": setPolicyTags, "ListPolicyTags": withPolicy(listPolicyTags),

		"CreateOpenIDConnectProvider": createProvider, "DeleteOpenIDConnectProvider": deleteProvider,
		"GetOpenIDConnectProvider": getProvider, "ListOpenIDConnectProviders": listProviders,
		"AddClientIDToOpenIDConnectProvider":      changeProvider(addClientID),
		"RemoveClientIDFromOpenIDConnectProvider": changeProvider(removeClientID),
		"UpdateOpenIDConnectProviderThumbprint":   changeProvider(updateThumbprints),
		"TagOpenIDConnectProvider":                changeProvider(setProviderTags),
		"UntagOpenIDConnectProvider":              changeProvider(setProviderTags),

		"SimulatePrincipalPolicy": simulatePrincipalPolicy,
		"GetAccountSummary":       getAccountSummary,

		// What never exists here. Clients request these before they delete a user or role, or in reports.
		"ListInstanceProfilesForRole": none("InstanceProfiles"), "ListInstanceProfiles": none("InstanceProfiles"),
		"ListMFADevices": none("MFADevices"), "ListVirtualMFADevices": none("VirtualMFADevices"),
		"ListSSHPublicKeys": none("SSHPublicKeys"), "ListSigningCertificates": none("Certificates"),
		"ListServiceSpecificCredentials": none("ServiceSpecificCredentials"),
		"ListServerCertificates":         none("ServerCertificateMetadataList"),
		"ListSAMLProviders":              none("SAMLProviderList"), "ListAccountAliases": none("AccountAliases"),
		"GetLoginProfile": noLoginProfile, "DeleteLoginProfile": noLoginProfile,
		"GetAccountPasswordPolicy": noPasswordPolicy,
	}
	for _, kind := range kinds {
		title := kind.title()
		all["List"+title+"s"] = listIdentities(kind)
		all["Delete"+title] = deleteIdentity(kind)
		all["Put"+title+"Policy"] = putInline(kind)
		all["Get"+title+"Policy"] = withIdentity(kind, getInline)
		all["Delete"+title+"Policy"] = changes(kind, deleteInline)
		all["List"+title+"Policies"] = withIdentity(kind, listInline)
		all["Attach"+title+"Policy"] = changes(kind, attachPolicy)
		all["Detach"+title+"Policy"] = changes(kind, detachPolicy)
		all["ListAttached"+title+"Policies"] = withIdentity(kind, listAttachedPolicies)
		if kind == Group { // has neither tags nor a boundary
			continue
		}
		all["Tag"+title] = changes(kind, setTags)
		all["Untag"+title] = changes(kind, setTags)
		all["List"+title+"Tags"] = withIdentity(kind, listTags)
		all["Put"+title+"PermissionsBoundary"] = changes(kind, putBoundary)
		all["Delete"+title+"PermissionsBoundary"] = changes(kind, deleteBoundary)
	}
	return all
})

// notImplemented are operations of AWS that this store does not have.
var notImplemented = []string{
	"CreateLoginProfile", "UpdateLoginProfile", "ChangePassword", "UpdateAccountPasswordPolicy",
	"DeleteAccountPasswordPolicy", "CreateInstanceProfile", "GetInstanceProfile", "DeleteInstanceProfile",
	"AddRoleToInstanceProfile", "RemoveRoleFromInstanceProfile", "CreateSAMLProvider", "GetSAMLProvider",
	"UpdateSAMLProvider", "DeleteSAMLProvider", "UploadServerCertificate", "GetServerCertificate",
	"DeleteServerCertificate", "UploadSigningCertificate", "DeleteSigningCertificate", "CreateVirtualMFADevice",
	"DeleteVirtualMFADevice", "EnableMFADevice", "DeactivateMFADevice", "ResyncMFADevice", "UploadSSHPublicKey",
	"GetSSHPublicKey", "DeleteSSHPublicKey", "CreateServiceSpecificCredential", "DeleteServiceSpecificCredential",
	"CreateServiceLinkedRole", "DeleteServiceLinkedRole", "CreateAccountAlias", "DeleteAccountAlias",
	"GenerateCredentialReport", "GetCredentialReport", "SimulateCustomPolicy", "GetAccountAuthorizationDetails",
	"GetContextKeysForPrincipalPolicy", "GenerateServiceLastAccessedDetails", "GetServiceLastAccessedDetails",
}

// none returns an operation that returns an empty list.
func none(element string) operation {
	return func(*call) (fields, error) { return fields{{element, list{}}, {"IsTruncated", false}}, nil }
}

func noLoginProfile(c *call) (fields, error) {
	return nil, noSuchEntity("Login Profile for User", c.Form.Get("UserName"))
}

func noPasswordPolicy(*call) (fields, error) {
	return nil, noSuchEntity("account policy", "PasswordPolicy")
}

func getAccountSummary(c *call) (fields, error) {
	users, err := c.dir.Users(c.ctx)
	if err != nil {
		return nil, err
	}
	summary := fields{
		{"Users", len(users)}, {"Groups", len(c.state.All(Group))}, {"Roles", len(c.state.All(Role))},
		{"Policies", len(c.state.policies)}, {"Providers", len(c.state.providers)}, {"UsersQuota", maxEntities},
		{"GroupsQuota", maxEntities}, {"RolesQuota", maxEntities}, {"PoliciesQuota", maxEntities},
		{"AccessKeysPerUserQuota", maxKeys}, {"GroupsPerUserQuota", maxGroups}, {"VersionsPerPolicyQuota", maxVersions},
	}
	var entries fields
	for _, e := range summary {
		entries = append(entries, field{"entry", fields{{"key", e.name}, {"value", e.value}}})
	}
	return fields{{"SummaryMap", entries}}, nil
}
