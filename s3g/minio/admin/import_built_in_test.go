package admin_test

import (
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

func onPublicBucket(effect string) []byte {
	return []byte(policyWith(`{"Effect":"` + effect + `","Action":"s3:GetObject","Resource":"arn:aws:s3:::public/*"}`))
}

// A user of MinIO may have the name of the administrator here. Its keys must not gain rights from that.
func TestImportKeysOfLimitedUserWithNameOfRoot(t *testing.T) {
	s := newStore(t, "root")
	for name, limit := range map[string]func(*api.IAM){
		"narrowed":     func(e *api.IAM) { e.Policies["consoleAdmin"] = onPublicBucket("Allow") },
		"no-admin":     func(e *api.IAM) { e.UserPolicies["root"] = api.Attached{Policies: "readonly"} },
		"denied":       func(e *api.IAM) { e.UserPolicies["root"] = api.Attached{Policies: "consoleAdmin,deny"} },
		"disabled":     func(e *api.IAM) { e.Users["root"] = api.User{SecretKey: "password", Status: api.Disabled} },
		"denied-group": func(e *api.IAM) { e.GroupPolicies["g"] = api.Attached{Policies: "deny"} },
		"disabled-group": func(e *api.IAM) {
			e.Groups["g"] = api.Group{Members: []string{"root"}, Status: api.Disabled}
		},
	} {
		e, key := api.NewIAM(), api.Key{Parent: "root", SecretKey: "password", Status: api.On}
		e.Policies["consoleAdmin"], e.Policies["deny"] = []byte(policyWith(api.ConsoleAdmin)), onPublicBucket("Deny")
		e.Users["root"] = api.User{SecretKey: "password", Status: api.Enabled}
		e.UserPolicies["root"] = api.Attached{Policies: "consoleAdmin"}
		e.Groups["g"] = api.Group{Members: []string{"root"}, Status: api.Enabled}
		e.Groups["others"] = api.Group{Status: api.Disabled}
		e.Keys["before-"+name] = key
		s.loadUsers(e)
		s.gets("before-"+name, "password", "GET /", 200)

		limit(e)
		e.Keys[name] = key
		if left := s.loadUsers(e); !slices.Contains(left, "extra before-"+name) {
			t.Errorf("%s: the earlier key is not extra: %q", name, left)
		}
		s.gets(name, "password", "GET /", 403)
	}
}

// Without the copy, the tokens that name it would get the built-in policy.
func TestDeleteChangedBuiltInPolicy(t *testing.T) {
	s, export := newStore(t, "root"), api.NewIAM()
	original := s.admin("GET", "info-canned-policy?name=readonly", "")
	export.Policies["readonly"] = onPublicBucket("Allow")
	s.loadUsers(export)
	if err := s.dir.DeletePolicy(t.Context(), "readonly"); !iam.HasCode(err, "DeleteConflict") {
		t.Fatalf("deleting the copy: %v", err)
	}
	s.admin("PUT", "add-canned-policy?name=readonly", string(original))
	s.admin("DELETE", "remove-canned-policy?name=readonly", "")
}

func TestImportReportsHoldersOfBuiltInPolicy(t *testing.T) {
	s, export := newStore(t, "root"), api.NewIAM()
	user := iam.Identity{Name: "ann", Attached: []string{"arn:aws:iam::aws:policy/readonly"}}
	if _, err := s.dir.CreateUser(t.Context(), user); err != nil {
		t.Fatal(err)
	}
	export.Policies["readonly"] = onPublicBucket("Allow")
	if left := s.loadUsers(export); !slices.Contains(left, "unsupported readonly of the user ann") {
		t.Errorf("differences: %q", left)
	}
	s.admin("PUT", "set-user-or-group-policy?userOrGroup=ann&policyName=readonly", "")
	if left := s.loadUsers(export); !slices.Equal(left, []string{"extra ann"}) {
		t.Errorf("differences after the copy was attached: %q", left)
	}
}
