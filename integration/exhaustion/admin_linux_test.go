package exhaustion

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

const adminPath = "/minio/admin/v3/"

// encrypted returns a long encrypted document, in which NAME stands for the name of this test.
func (s *server) encrypted(text string) string {
	text = padded(strings.ReplaceAll(text, "NAME", s.name), maxForm-1024)
	body, err := api.Encrypt(harness.RootPassword, []byte(text))
	s.check(err)
	return string(body)
}

// adminName returns the name of the operation at a path.
func adminName(path string) string {
	name, _, _ := strings.Cut(path, "?")
	return "admin:" + name
}

func adminReadAttacks() map[string]attack {
	all := map[string]attack{
		"admin:trace": func(s *server) call {
			c := get(adminPath + "trace")
			traced := get("/other/" + strings.Repeat("&", 30_000)).anonymous().refused(http.StatusBadRequest)
			c.meanwhile = func() { s.many(page, func(int) call { return traced }) }
			return c
		},
		"admin:export-bucket-metadata": func(s *server) call {
			const buckets = 20
			for i := 1; i <= buckets; i++ {
				bucket := fmt.Sprint("/", s.name, i)
				s.must(put(bucket, ""), document(bucket+"?lifecycle", lifecycleRules()))
			}
			return get(adminPath + "export-bucket-metadata?" + series(buckets, "bucket="+s.name+"#", "&"))
		},
	}
	for _, path := range []string{"info", "datausageinfo", "get-bucket-quota?bucket=other"} {
		all[adminName(path)] = withBuckets(get(adminPath + path))
	}
	for _, path := range []string{
		"list-users", "groups", "group?group=many0", "user-info?accessKey=many0", "info-canned-policy?name=many0",
		"list-canned-policies", "idp/builtin/policy-entities", "export-iam", "list-service-accounts?user=many0",
		"list-access-keys-bulk?all=true",
	} {
		all[adminName(path)] = withIdentities(func(*server) call { return get(adminPath + path) })
	}
	return all
}

func adminWriteAttacks() map[string]attack {
	const withKey = "CreateUser CreateAccessKey"
	const attachment = `{"user":"NAME","policies":["NAME"]}`
	all := map[string]attack{}
	for _, o := range []struct{ before, method, path, plain, secret string }{
		{"", "PUT", "set-bucket-quota?bucket=other", "{}", ""},
		{"", "PUT", "add-user?accessKey=NAME", "", `{"secretKey":"a-long-secret","status":"enabled"}`},
		{"CreateUser", "DELETE", "remove-user?accessKey=NAME", "", ""},
		{"CreateUser", "PUT", "set-user-status?accessKey=NAME&status=disabled", "", ""},
		{"CreateUser", "PUT", "update-group-members", `{"group":"NAME","members":[` + series(20, `"NAME"`, ",") + `]}`, ""},
		{"CreateGroup", "PUT", "set-group-status?group=NAME&status=disabled", "", ""},
		{"", "PUT", "add-canned-policy?name=NAME", policy(6144), ""},
		{"CreatePolicy", "DELETE", "remove-canned-policy?name=NAME", "", ""},
		{"CreateUser CreatePolicy", "PUT", "set-user-or-group-policy?userOrGroup=NAME&policyName=NAME", "", ""},
		{"CreateUser CreatePolicy", "POST", "idp/builtin/policy/attach", "", attachment},
		{"CreateUser CreatePolicy AttachUserPolicy", "POST", "idp/builtin/policy/detach", "", attachment},
		{"CreateUser", "PUT", "add-service-account", "", `{"targetUser":"NAME","policy":` + policy(2048) + `}`},
		{withKey, "POST", "update-service-account?accessKey=KEY", "", `{"newPolicy":` + policy(2048) + `}`},
		{withKey, "DELETE", "delete-service-account?accessKey=KEY", "", ""},
		{withKey, "GET", "info-service-account?accessKey=KEY", "", ""},
		{withKey, "GET", "info-access-key?accessKey=KEY", "", ""},
	} {
		all[adminName(o.path)] = func(s *server) call {
			names := strings.NewReplacer("NAME", s.name, "KEY", element(s.prepare(o.before), "AccessKeyId"))
			c := call{method: o.method, path: adminPath + names.Replace(o.path), body: padded(names.Replace(o.plain), maxForm)}
			if o.secret != "" {
				c.body = s.encrypted(o.secret)
			}
			return c
		}
	}
	return all
}
