package admin_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

const adminPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["admin:*"]}]}`

// An import is authorized again before each of its changes, some of which concern its own sender.
func TestImportThatChangesItsSender(t *testing.T) {
	t.Parallel()
	exportWith := func(secret string, edit func(*api.IAM)) *api.IAM {
		export := api.NewIAM()
		export.Policies["admins"] = []byte(adminPolicy)
		export.Users["app"] = api.User{SecretKey: secret, Status: api.Enabled}
		export.UserPolicies["app"] = api.Attached{Policies: "admins"}
		export.Keys["app-key"] = api.Key{Parent: "app", SecretKey: secret, Status: api.On}
		edit(export)
		return export
	}
	keep := func(*api.IAM) {}
	disable := func(e *api.IAM) { e.Users["app"] = api.User{SecretKey: "new-secret", Status: api.Disabled} }
	deactivate := func(e *api.IAM) { e.Keys["app-key"] = api.Key{Parent: "app", SecretKey: "secret-2", Status: api.Off} }
	for name, row := range map[string]struct {
		sender    string
		edit      func(*api.IAM)
		completes bool
	}{
		"its password":                {"app", keep, true},
		"the secret of its key":       {"app-key", keep, true},
		"the password of its session": {"session", keep, true},
		"disables it":                 {"app", disable, false},
		"detaches its policy":         {"app", func(e *api.IAM) { clear(e.UserPolicies) }, false},
		"deactivates its key":         {"app-key", deactivate, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStore(t, "root")
			s.importUsers(exportWith("old-secret", keep), "")
			sender := conformance.Signer{AccessKey: row.sender, Secret: "old-secret"}
			if row.sender == "session" {
				sender = s.sessionOfAdministrator(conformance.Signer{AccessKey: "app", Secret: "old-secret"})
			}

			export := exportWith("new-secret", row.edit)
			export.Keys["last-key"] = api.Key{Parent: "app", SecretKey: "new-secret", Status: api.On}
			zipped, err := export.Zip()
			if err != nil {
				t.Fatal(err)
			}
			const request = "PUT /minio/admin/v3/import-iam-v2?overwrite=true"
			if row.completes {
				s.answers(sender, request, string(zipped), 200)
			} else if got := s.answers(sender, request, string(zipped), 403); !strings.Contains(got, "incomplete") {
				t.Errorf("got %s, want an error that calls the import incomplete", got)
			}
			if completed := s.state().AccessKeyOwner("last-key") != nil; completed != row.completes {
				t.Errorf("got the last key = %v, want %v", completed, row.completes)
			}

			s.importUsers(export, "overwrite=true") // the way out
			if s.state().AccessKeyOwner("last-key") == nil {
				t.Error("root's import has not added the last key")
			}
		})
	}
}

// Many members leave a group in several changes, and the sender's right may come from that group.
func TestSenderLeavesItsGroupLast(t *testing.T) {
	t.Parallel()
	export := api.NewIAM()
	members := []string{"boss"}
	for i := range 100 {
		members = append(members, fmt.Sprint("user", i))
	}
	for _, name := range members {
		export.Users[name] = api.User{SecretKey: "the-secret", Status: api.Enabled}
	}
	export.Groups["admins"] = api.Group{Status: api.Enabled, Members: members}
	export.GroupPolicies["admins"] = api.Attached{Policies: "admins"}
	export.Policies["admins"] = []byte(adminPolicy)
	s := newStore(t, "root")
	s.importUsers(export, "")

	s.answers(conformance.Signer{AccessKey: "boss", Secret: "the-secret"}, "PUT /minio/admin/v3/update-group-members",
		`{"group":"admins","isRemove":true,"members":["`+strings.Join(members, `","`)+`"]}`, 200)
	if left := len(s.state().Members("admins")); left != 0 {
		t.Errorf("got %d members, want none", left)
	}
}

// sessionOfAdministrator returns the credentials of a role that may do everything, which the user app assumes.
func (s *store) sessionOfAdministrator(app conformance.Signer) conformance.Signer {
	const arn = "arn:aws:iam::000000000000:"
	const trust = `{"Statement":{"Effect":"Allow","Principal":{"AWS":"` + arn + `user/app"},"Action":"sts:AssumeRole"}}`
	s.answers(s.root, "GET /?Action=CreateRole&RoleName=job&AssumeRolePolicyDocument="+trust, "", 200)
	s.answers(s.root, "GET /?Action=AttachRolePolicy&RoleName=job&PolicyArn="+iam.AdministratorAccess, "", 200)
	assumed := s.answers(app, "GET /?Action=AssumeRole&RoleSessionName=one&RoleArn="+arn+"role/job", "", 200)
	field := func(name string) string {
		return regexp.MustCompile("<" + name + ">([^<]*)").FindStringSubmatch(assumed)[1]
	}
	return conformance.Signer{
		AccessKey: field("AccessKeyId"), Secret: field("SecretAccessKey"), Token: field("SessionToken"),
	}
}
