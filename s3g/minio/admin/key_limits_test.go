package admin_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

func TestLimitsOfKeysAreKeptAndShown(t *testing.T) {
	t.Parallel()
	s := newStore(t, "root")
	s.prepare(putUser("ann"), "PUT set-user-or-group-policy?policyName=consoleAdmin&userOrGroup=ann")

	// Only a policy whose fields are all empty means that there is none.
	s.prepare(putKey("ann", "ann-key", `,"policy":{"Version":"","Statement":null}`))
	s.expect("ann-key", "GET groups", succeeds)

	// An administrator must see that a key does not work.
	const update = "POST update-service-account?accessKey=ann-key sealed "
	for _, row := range []struct{ request, want string }{
		{update + `{"newStatus":"off"}`, api.Off},
		{update + `{"newStatus":"on"}`, api.On},
		{"PUT set-user-status?accessKey=ann&status=disabled", api.Off},
	} {
		s.prepare(row.request)
		got, err := api.Decrypt(s.root.Secret, s.admin("GET", "info-service-account?accessKey=ann-key", ""))
		if err != nil || !strings.Contains(string(got), `"accountStatus":"`+row.want+`"`) {
			t.Errorf("after %s: got %s and %v, want the status %s", row.request, got, err, row.want)
		}
	}
}

func TestImportGivesNoKeyOrLoginByAccident(t *testing.T) {
	t.Parallel()
	s := newStore(t, "root")

	// If consoleAdmin has been edited, only the password shows that the user is MinIO's root.
	for secret, want := range map[string]string{"root-password": succeeds, "another-password": "403"} {
		e := api.NewIAM()
		e.Policies["consoleAdmin"] = onPublicBucket("Allow")
		e.Users["root"] = api.User{SecretKey: secret, Status: api.Enabled}
		e.UserPolicies["root"] = api.Attached{Policies: "consoleAdmin"}
		e.Keys[secret] = api.Key{Parent: "root", SecretKey: "root-password", Status: api.On}
		s.importUsers(e, "")
		s.expect(secret, "GET groups", want)
	}

	// The present password of a user must not get the rights of a namesake who has none.
	s.prepare(putUser("ann"))
	e := exportWith("ann")
	e.Users["ann"] = api.User{Status: api.Enabled}
	s.importUsers(e, "overwrite=true")
	s.expect("ann", "GET groups", accessDenied)

	// A user does not join a group that has more rights here.
	s.prepare(`PUT update-group-members {"group":"bob"}`,
		"PUT set-user-or-group-policy?isGroup=true&userOrGroup=bob&policyName=consoleAdmin")
	e = exportWith("bob")
	e.Policies["bob"] = onPublicBucket("Allow")
	s.importUsers(e, "")
	s.expect("bob", "GET groups", accessDenied)

	// A key that has the same owner in both stores can stay, even if that user differs.
	e.Users["bob"] = api.User{SecretKey: "another-password", Status: api.Enabled}
	isExtra := func(d api.Difference) bool { return d.Kind == api.Extra && d.Name == "bob-key" }
	left := s.importUsers(e, "").Differences
	if s.state().AccessKeyOwner("bob-key") == nil || slices.ContainsFunc(left, isExtra) {
		t.Errorf("got the differences %v, want the key in the store and not among the extra ones", left)
	}
}
