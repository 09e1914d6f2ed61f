package admin_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// uncopiable returns a policy that MinIO accepts, and this store does not.
func uncopiable(effect string) []byte {
	return []byte(policyWith(`{"Effect":"` + effect +
		`","Action":"s3:GetObject","Resource":"arn:aws:s3:::${jwt:groups}"}`))
}

// exportWith returns an export in which the user, its group and the group's policy are all called name. The user and
// its access key NAME-key may do everything.
func exportWith(name string) *api.IAM {
	e := api.NewIAM()
	e.Policies[name] = []byte(policyWith(api.ConsoleAdmin))
	e.Users[name] = api.User{SecretKey: "root-password", Status: api.Enabled}
	e.Groups[name] = api.Group{Members: []string{name}, Status: api.Enabled}
	e.GroupPolicies[name] = api.Attached{Policies: name}
	e.Keys[name+"-key"] = api.Key{Parent: name, SecretKey: "root-password", Status: api.On}
	return e
}

func (s *store) importUsers(e *api.IAM, query string) api.ImportResult {
	s.t.Helper()
	zipped, err := e.Zip()
	if err != nil {
		s.t.Fatal(err)
	}
	return s.load(zipped, query)
}

// Whatever takes the rights of a key away on MinIO does so here, in a first import and in a repeated one.
func TestImportGivesNoMoreRights(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	s := newStore(t, "root")
	ofKey := func(edit func(*api.Key)) func(*api.IAM, string) {
		return func(e *api.IAM, name string) {
			key := e.Keys[name+"-key"]
			edit(&key)
			e.Keys[name+"-key"] = key
		}
	}
	inGroup := func(group, status, policy string, document []byte) func(*api.IAM, string) {
		return func(e *api.IAM, name string) {
			e.Policies["harmless"] = onPublicBucket("Allow")
			e.Policies[policy] = document
			e.Groups[group] = api.Group{Members: []string{name}, Status: status}
			e.GroupPolicies[group] = api.Attached{Policies: "harmless," + policy}
		}
	}
	withPolicy := func(policy string, document []byte) func(*api.IAM, string) {
		return func(e *api.IAM, name string) {
			e.Policies[policy] = document
			e.UserPolicies[name] = api.Attached{Policies: name + "," + policy}
		}
	}
	for name, row := range map[string]struct {
		edit func(e *api.IAM, name string)
		want string
	}{
		"disabled-user": {func(e *api.IAM, name string) {
			e.Users[name] = api.User{SecretKey: "root-password", Status: api.Disabled}
		}, "403"},
		"no-member":       {func(e *api.IAM, name string) { e.Groups[name] = api.Group{Status: api.Enabled} }, "403"},
		"detached":        {func(e *api.IAM, name string) { delete(e.GroupPolicies, name) }, "403"},
		"narrowed":        {func(e *api.IAM, name string) { e.Policies[name] = onPublicBucket("Allow") }, "403"},
		"uncopiable":      {func(e *api.IAM, name string) { e.Policies[name] = uncopiable("Allow") }, "403"},
		"lost-deny":       {withPolicy("deny", uncopiable("Deny")), "403"},
		"deny-with-slash": {withPolicy("a/b", onPublicBucket("Deny")), "403"},
		"lost-allow":      {withPolicy("allow", uncopiable("Allow")), succeeds},
		"disabled-group":  {inGroup("off", api.Disabled, "harmless", onPublicBucket("Allow")), "403"},
		"deny-of-group":   {inGroup("denied", api.Enabled, "deny", uncopiable("Deny")), "403"},
		"lost-group":      {inGroup("a/b", api.Enabled, "public", onPublicBucket("Deny")), "403"},
		"harmless-group":  {inGroup("a/b", api.Enabled, "harmless", onPublicBucket("Allow")), succeeds},
		"disabled-key":    {ofKey(func(k *api.Key) { k.Status = api.Off }), "403"},
		"expired-key":     {ofKey(func(k *api.Key) { k.Expiration = time.Unix(1, 0) }), "403"},
		"other-secret":    {ofKey(func(k *api.Key) { k.SecretKey = "another-password" }), "403"},
		"limited-key":     {ofKey(func(k *api.Key) { k.SessionPolicy = onPublicBucket("Allow") }), "403"},
		"other-owner": {func(e *api.IAM, name string) {
			e.Users["nobody"] = e.Users[name]
			ofKey(func(k *api.Key) { k.Parent = "nobody" })(e, name)
		}, "403"},
	} {
		s.importUsers(exportWith(name+"-again"), "")
		s.expect(name+"-again-key", "GET groups", succeeds)
		for _, name := range []string{name, name + "-again"} {
			e := exportWith(name)
			row.edit(e, name)
			s.importUsers(e, "overwrite=true")
			s.expect(name+"-key", "GET groups", row.want)
		}
	}

	// Without overwrite, what differs here stays, and gets no users and no keys.
	for name, differ := range map[string]func(name string){
		"inline": func(name string) { s.setRights(name, allowAll) },
		"owner":  func(name string) { s.change(iam.User, name, func(u *iam.Identity) { u.Owner = name }) },
		"wider-user": func(name string) {
			s.prepare("PUT set-user-or-group-policy?policyName=readonly&userOrGroup=" + name)
		},
		"other-login": func(name string) {
			s.prepare(`PUT add-user?accessKey=` + name + ` sealed {"secretKey":"its-password"}`)
		},
	} {
		e := exportWith(name)
		keys := e.Keys
		e.Keys = nil
		s.importUsers(e, "")
		differ(name)
		e.Keys = keys
		s.importUsers(e, "")
		s.expect(name+"-key", "GET groups", "403 InvalidAccessKeyId")
		s.importUsers(e, "overwrite=true")
		s.expect(name+"-key", "GET groups", succeeds)
		if u := s.state().Identity(iam.User, name); len(u.Inline)+len(u.Attached) > 0 || u.Owner != "" {
			t.Errorf("%s: got %+v after overwriting, want only the rights of the group", name, u)
		}
	}

	e := exportWith("wider-policy")
	s.prepare("PUT add-canned-policy?name=wider-policy " + string(e.Policies["wider-policy"]))
	e.Policies["wider-policy"] = onPublicBucket("Allow")
	s.importUsers(e, "")
	s.expect("wider-policy-key", "GET groups", accessDenied)

	// A key whose limit or user is unknown is not imported. An earlier copy is reported, so that it gets deleted.
	for name, edit := range map[string]func(*api.Key){
		"omitted-policy": func(k *api.Key) { k.Claims = map[string]any{"sa-policy": "embedded-policy"} },
		"unknown-policy": func(k *api.Key) { k.SessionPolicy = uncopiable("Allow") },
		"foreign-user":   func(k *api.Key) { k.Parent = "inline" },
	} {
		e := exportWith(name)
		ofKey(edit)(e, name)
		s.importUsers(e, "overwrite=true")
		s.expect(name+"-key", "GET groups", "403 InvalidAccessKeyId")
		s.importUsers(exportWith(name), "")
		if left := s.loadUsers(e); !slices.Contains(left, "extra "+name+"-key") {
			t.Errorf("%s: got the differences %q, want the key among the extra ones", name, left)
		}
	}
}

func TestImportNeverSuggestsDeletingItsSender(t *testing.T) {
	t.Parallel()
	s := newStore(t, "root")
	s.importUsers(exportWith("app"), "")
	s.prepare(putKey("root", "root-key", ""))
	s.root.AccessKey = "app-key"
	want := []string{"extra root-key", "extra app", "extra app"} // the group and the policy
	if got := s.loadUsers(api.NewIAM()); !slices.Equal(got, want) {
		t.Errorf("got the differences %q, want %q", got, want)
	}
}

// What MinIO cannot express must not work there.
func TestExportGivesNoMoreRights(t *testing.T) {
	t.Parallel()
	s := newStore(t, "root")
	ofAWS := policyWith(allowAll)
	if err := s.dir.PutPolicy(t.Context(), "of-aws", ofAWS); err != nil {
		t.Fatal(err)
	}
	inline := func(i *iam.Identity) { i.Inline = map[string]string{"own": ofAWS} }
	attached := func(i *iam.Identity) { i.Attached = append(i.Attached, accountARN+"policy/of-aws") }
	disabled := func(i *iam.Identity) { i.Disabled = true }
	const off = "disabled, on true"
	rows := map[string]struct {
		kind iam.Kind
		edit func(*iam.Identity)
		want string // the status of the user, that of the key, and whether the key has its secret
	}{
		"plain":    {iam.User, func(*iam.Identity) {}, "enabled, on true"},
		"disabled": {iam.User, disabled, off},
		"inline":   {iam.User, inline, off},
		"attached": {iam.User, attached, off},
		"built-in": {iam.User, func(u *iam.Identity) { u.Attached = []string{iam.AdministratorAccess} }, off},
		"hidden": {iam.User,
			func(u *iam.Identity) { u.Attached = []string{"arn:aws:iam::aws:policy/readonly"} }, off},
		"boundary":       {iam.User, func(u *iam.Identity) { u.Boundary = iam.AdministratorAccess }, off},
		"group-disabled": {iam.Group, disabled, off},
		"group-inline":   {iam.Group, inline, off},
		"group-attached": {iam.Group, attached, off},
		"key-inactive":   {iam.User, func(u *iam.Identity) { u.AccessKeys[0].Inactive = true }, "enabled, off false"},
		"key-policy": {iam.User, func(u *iam.Identity) {
			u.AccessKeyDetails[u.Name+"-key"] = iam.AccessKeyDetails{Policy: ofAWS}
		}, "enabled, off false"},
	}
	hiding := api.NewIAM()
	hiding.Policies["readonly"] = onPublicBucket("Allow")
	s.importUsers(hiding, "")
	for name, row := range rows {
		s.importUsers(exportWith(name), "")
		s.change(row.kind, name, row.edit)
	}
	s.prepare(putKey("plain", "limited",
		`,"expiration":"9000-01-01T00:00:00Z","policy":`+string(onPublicBucket("Allow"))))

	s.state()
	before := s.dir.Version()
	e := s.exportAsOnMinIO()
	s.state()
	if s.dir.Version() == before {
		t.Error("the history of IAM has no record of the export")
	}
	for name, row := range rows {
		user := e.Users[name]
		key := e.Keys[name+"-key"]
		if got := fmt.Sprint(user.Status, ", ", key.Status, " ", key.SecretKey == "root-password"); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
	if got := e.GroupPolicies["group-disabled"].Policies; got != "" {
		t.Errorf("disabled group: got the policies %q, want none", got)
	}
	limited := e.Keys["limited"]
	got := fmt.Sprint(limited.Claims["sa-policy"], " ", limited.Expiration.Year(), " ", string(limited.SessionPolicy))
	if !strings.HasPrefix(got, "embedded-policy 9000 {") {
		t.Errorf("limited key: got %q, want its expiry and its policy", got)
	}
}

// exportAsOnMinIO returns the export without the file that only Mini Ozone reads.
func (s *store) exportAsOnMinIO() *api.IAM {
	s.t.Helper()
	files, err := api.Unzip(s.admin("GET", "export-iam", ""))
	if err != nil {
		s.t.Fatal(err)
	}
	var documents []api.Document
	for name, content := range files {
		if !strings.HasSuffix(name, "mini-ozone.json") {
			documents = append(documents, api.Document{Name: name, Content: content})
		}
	}
	zipped, err := api.Zip(documents)
	if err != nil {
		s.t.Fatal(err)
	}
	export, err := api.ReadIAM(zipped)
	if err != nil {
		s.t.Fatal(err)
	}
	return export
}
