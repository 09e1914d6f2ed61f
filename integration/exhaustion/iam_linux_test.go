package exhaustion

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

const maxForm = 256 << 10 // of IAM, and of a document of the admin API

// identities is less than a page, because the time to create them grows faster than their number.
const identities = 250

// policy returns an identity policy of nearly size bytes.
func policy(size int) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],` +
		`"Resource":["arn:aws:s3:::other*","arn:aws:s3:::` + fill(size-200) + `"]}]}`
}

func trustPolicy() string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"*"},` +
		`"Condition":{"StringNotEquals":{"aws:UserAgent":"` + strings.Repeat("&", 3800) + `"}}}]}`
}

// arn returns the ARN of a resource of IAM.
func (s *server) arn(resource string) string {
	account := s.once("account", func() string {
		return element(s.must(query(url.Values{"Action": {"GetCallerIdentity"}})), "Account")
	})
	return "arn:aws:iam::" + account + ":" + resource
}

func query(form url.Values) call {
	return call{method: "POST", path: "/", body: form.Encode(), service: "iam"}
}

// iam returns a request about the user, group, role, policy and provider of this test. Operations ignore the parameters
// of others. more has pairs of a name and a value.
func (s *server) iam(action string, more ...string) call {
	provider := "localhost/" + s.name
	pairs := []string{
		"Action", action, "UserName", s.name, "GroupName", s.name, "RoleName", s.name, "PolicyName", s.name,
		"PolicyArn", s.arn("policy/" + s.name), "PolicyDocument", policy(2048), "AssumeRolePolicyDocument", trustPolicy(),
		"Url", "https://" + provider, "OpenIDConnectProviderArn", s.arn("oidc-provider/" + provider), "ClientID", "c",
		"ThumbprintList.member.1", strings.Repeat("a", 40), "VersionId", "v2", "Status", "Inactive", "TagKeys.member.1", "k",
		"Description", strings.Repeat("&", 1000),
	}
	if strings.HasSuffix(action, "Boundary") {
		pairs = append(pairs, "PermissionsBoundary", s.arn("policy/"+s.name))
	}
	for i := 1; i <= 50 && strings.HasPrefix(action, "Tag"); i++ {
		tag := fmt.Sprint("Tags.member.", i)
		pairs = append(pairs, tag+".Key", fmt.Sprint(i, fill(120)), tag+".Value", fill(256))
	}
	return queryOf(append(pairs, more...)...)
}

func queryOf(pairs ...string) call {
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}
	return query(form)
}

// longest fills the form of c up to the limit.
func (c call) longest() call {
	c.body += "&" + series(3000, "p#=", "&")
	c.body += fill(maxForm - len(c.body))
	return c
}

// prepare sends the actions, and returns the last response.
func (s *server) prepare(actions string) (response string) {
	for action := range strings.FieldsSeq(actions) {
		response = s.must(s.iam(action))
	}
	return response
}

// withIdentities returns an attack on a store with many users, groups, roles and policies. All of these users are
// in the group "many0", and have the policy "many0".
func withIdentities(c func(s *server) call) attack {
	return func(s *server) call {
		s.once("identities", func() string {
			s.many(identities, func(i int) call { return s.iam("CreateRole", "RoleName", fmt.Sprint("many", i)) })
			s.must(put(adminPath+"import-iam", s.exportedIdentities()))
			return ""
		})
		return c(s)
	}
}

// exportedIdentities returns a zip file with the users, groups, policies and keys.
func (s *server) exportedIdentities() string {
	all := api.NewIAM()
	var names []string
	for i := range identities {
		name := fmt.Sprint("many", i)
		names = append(names, name)
		all.Users[name] = api.User{SecretKey: fill(40), Status: "enabled"}
		all.Groups[name] = api.Group{Status: "enabled"}
		all.Policies[name] = []byte(policy(6144))
		all.UserPolicies[name] = api.Attached{Policies: "many0"}
		all.Keys["key"+name] = api.Key{Parent: name, AccessKey: "key" + name, SecretKey: fill(40), Status: api.On}
	}
	all.Groups["many0"] = api.Group{Status: "enabled", Members: names}
	zipped, err := all.Zip()
	s.check(err)
	return string(zipped)
}

// smallOperations returns the operations with short responses, by the actions that prepare them.
func smallOperations() map[string]string {
	const provider = "OpenIDConnectProvider"
	all := map[string]string{
		"": "CreateUser CreateGroup CreateRole CreatePolicy CreateOpenIDConnectProvider GetCallerIdentity " +
			"ListInstanceProfilesForRole ListInstanceProfiles ListMFADevices ListVirtualMFADevices ListSSHPublicKeys " +
			"ListSigningCertificates ListServiceSpecificCredentials ListServerCertificates ListSAMLProviders " +
			"ListAccountAliases GetSessionToken",
		"CreateUser CreateAccessKey":            "CreateAccessKey UpdateAccessKey DeleteAccessKey ListAccessKeys GetAccessKeyLastUsed",
		"CreateUser CreateGroup AddUserToGroup": "AddUserToGroup RemoveUserFromGroup ListGroupsForUser",
		"CreateRole":                            "UpdateRoleDescription",
		"CreatePolicy TagPolicy":                "DeletePolicy GetPolicy TagPolicy UntagPolicy ListPolicyTags",
		"CreatePolicy CreatePolicyVersion": "CreatePolicyVersion DeletePolicyVersion GetPolicyVersion " +
			"ListPolicyVersions SetDefaultPolicyVersion",
		"Create" + provider + " AddClientIDTo" + provider: strings.ReplaceAll(
			"Delete# Get# List#s AddClientIDTo# RemoveClientIDFrom# Update#Thumbprint Tag# Untag#", "#", provider),
	}
	add := func(kinds, before, operations string) {
		for kind := range strings.FieldsSeq(kinds) {
			all[strings.ReplaceAll(before, "#", kind)] += " " + strings.ReplaceAll(operations, "#", kind)
		}
	}
	add("User Group Role", "Create#", "Delete# Update#")
	add("User Group Role", "Create# Put#Policy", "Put#Policy Get#Policy Delete#Policy List#Policies")
	add("User Group Role", "Create# CreatePolicy Attach#Policy", "Attach#Policy Detach#Policy ListAttached#Policies")
	add("User Role", "Create# Tag#", "Get# Tag# Untag# List#Tags")
	add("User Role", "Create# CreatePolicy Put#PermissionsBoundary", "Put#PermissionsBoundary Delete#PermissionsBoundary")
	return all
}

func iamAttacks() map[string]attack {
	all := specialIAMAttacks()
	for before, actions := range smallOperations() {
		for action := range strings.FieldsSeq(actions) {
			all["iam:"+action] = func(s *server) call {
				return s.iam(action, "AccessKeyId", element(s.prepare(before), "AccessKeyId")).longest()
			}
		}
	}
	// These requests are short, because a long one is charged more, and fewer would run at once.
	for action := range strings.FieldsSeq("ListUsers ListGroups ListRoles ListPolicies GetGroup ListEntitiesForPolicy GetAccountSummary") {
		all["iam:"+action] = withIdentities(func(s *server) call {
			return queryOf("Action", action, "MaxItems", "1000", "GroupName", "many0", "PolicyArn", s.arn("policy/many0"))
		})
	}
	for _, action := range []string{"GetLoginProfile", "DeleteLoginProfile", "GetAccountPasswordPolicy"} {
		all["iam:"+action] = always(queryOf("Action", action).longest().refused(http.StatusNotFound))
	}
	return all
}

func specialIAMAttacks() map[string]attack {
	return map[string]attack{
		"iam:UpdateAssumeRolePolicy": func(s *server) call {
			s.prepare("CreateRole")
			return s.iam("UpdateAssumeRolePolicy", "PolicyDocument", trustPolicy()).longest()
		},
		"iam:AssumeRole":                always(queryOf("Action", "AssumeRole", "Policy", policy(2048)).longest()),
		"iam:GetFederationToken":        always(queryOf("Action", "GetFederationToken", "Name", "name", "Policy", policy(2048)).longest()),
		"iam:AssumeRoleWithWebIdentity": (*server).assumeRoleWithWebIdentity,
		"iam:SimulatePrincipalPolicy": func(s *server) call { // the response repeats each name for each of the others
			simulate := func(action, resource int) call {
				c := queryOf("Action", "SimulatePrincipalPolicy", "PolicySourceArn", s.arn("user/other"), "MaxItems", "1000")
				c.body += "&ResourceArns.member.1=" + strings.Repeat("'", resource)
				c.body += "&" + series(page, "ActionNames.member.#="+fill(action), "&")
				return c
			}
			s.must(simulate(129, 1).refused(http.StatusBadRequest), simulate(3, 2049).refused(http.StatusBadRequest))
			return simulate(3, 2048)
		},
	}
}

// Strangers fill their line with listings that they do not read.
func TestIAMDoesNotWaitBehindStrangers(t *testing.T) {
	testenv.Long(t)
	s := startStore(t, "", nil)
	s.name = "public"
	s.prepare("CreateUser")
	bucket := s.fullBucket()
	s.must(put(bucket+"?acl", "").with("X-Amz-Acl", "public-read"))
	listing := get(bucket).anonymous()
	listing.meanwhile = func() {
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		c := s.iam("PutUserPolicy", "AssumeRolePolicyDocument", "")
		s.check(s3raw.Read(c.open(ctx, s.client(c))).Expect(http.StatusOK))
	}
	s.flood(listing)
}

// Strangers occupy all their connections with requests whose bodies never arrive.
func TestIAMIsServedWhileStrangersHoldTheirConnections(t *testing.T) {
	testenv.Long(t)
	s := startStore(t, "", nil)
	s.name = "thief"
	s.prepare("CreateUser")
	const head = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-www-form-urlencoded\r\n" +
		"Content-Length: 100000\r\nExpect: 100-continue\r\n\r\n"
	const moreThanFit = 1700 // the budget has places for 1,536
	var oldest net.Conn
	for range moreThanFit {
		conn, err := net.Dial("tcp", strings.TrimPrefix(s.Endpoint, "http://"))
		s.check(err)
		defer conn.Close()
		_, err = io.WriteString(conn, head)
		s.check(err)
		_, err = bufio.NewReader(conn).ReadString('\n')
		s.check(err)
		oldest = cmp.Or(oldest, conn)
	}
	s.check(oldest.SetReadDeadline(time.Now().Add(5 * time.Second)))
	if _, err := io.ReadAll(oldest); os.IsTimeout(err) {
		t.Fatal("the oldest connection is still open, so the strangers have not taken all places")
	}
	s.must(s.iam("DeleteUser", "AssumeRolePolicyDocument", "", "PolicyDocument", ""))
}
