package admin_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

const (
	accountARN   = "arn:aws:iam::000000000000:"
	accessDenied = "403 AccessDenied"
	allowAll     = `{"Effect":"Allow","Action":"*","Resource":"*"}`
	succeeds     = "2"
)

// expect sends "METHOD URL [BODY]" with an access key whose secret is that of root. A body after "sealed " is
// encrypted. The answer must begin with want, and a refused request must not change IAM.
func (s *store) expect(accessKey, request, want string) {
	s.t.Helper()
	who := conformance.Signer{AccessKey: accessKey, Secret: s.root.Secret, NoRegion: true}
	method, rest, _ := strings.Cut(request, " ")
	url, body, _ := strings.Cut(rest, " ")
	if plain, isSealed := strings.CutPrefix(body, "sealed "); isSealed {
		body = seal(s.t, who, plain)
	}
	s.state()
	before := s.dir.Version()
	got := do(s.t, s.http, who, method, url, body)
	s.state()
	if !strings.HasPrefix(got, want) {
		s.t.Errorf("%s: %.100q: got %q, want %q", accessKey, request, got, want)
	} else if want != succeeds && s.dir.Version() != before {
		s.t.Errorf("%s: %.200q was refused, but has changed IAM", accessKey, request)
	}
}

// prepare sends requests of root.
func (s *store) prepare(requests ...string) {
	s.t.Helper()
	for _, request := range requests {
		s.expect(s.root.AccessKey, request, succeeds)
	}
}

func (s *store) state() *iam.State {
	s.t.Helper()
	state, err := s.dir.Newest(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return state
}

func (s *store) change(kind iam.Kind, name string, edit func(*iam.Identity)) {
	s.t.Helper()
	err := s.dir.Change(s.t.Context(), kind, name, func(_ *iam.Tx, i *iam.Identity) error {
		edit(i)
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// setRights replaces the inline policy of a user.
func (s *store) setRights(user string, statements ...string) {
	s.t.Helper()
	s.change(iam.User, user, func(u *iam.Identity) {
		u.Inline = map[string]string{"own": policyWith(strings.Join(statements, ","))}
	})
}

func putUser(name string) string {
	return "PUT add-user?accessKey=" + name + ` sealed {"secretKey":"root-password"}`
}

func putKey(user, id, more string) string {
	return fmt.Sprintf(`PUT add-service-account sealed {"targetUser":%q,"accessKey":%q,"secretKey":"root-password"%s}`,
		user, id, more)
}

// statementOf returns the statement for the right "ACTION RESOURCE [BUILT-IN POLICY]".
func statementOf(effect, right string) string {
	words := strings.Fields(right)
	action := "iam:" + words[0]
	resource := accountARN + words[1]
	if strings.HasPrefix(right, "admin:") {
		action = words[0]
		resource = "arn:aws:s3:::" + words[1]
	}
	if words[1] == "anywhere" {
		resource = "*"
	}
	condition := ""
	if len(words) > 2 {
		condition = `,"Condition":{"StringEquals":{"iam:PolicyARN":"arn:aws:iam::aws:policy/` + words[2] + `"}}`
	}
	return fmt.Sprintf(`{"Effect":%q,"Action":%q,"Resource":%q%s}`, effect, action, resource, condition)
}

// Each request needs all of its rights and no others. A Deny of MinIO's name for it stops it too.
func TestEachRequestNeedsItsRights(t *testing.T) {
	t.Parallel()
	s := newStore(t, "root")
	s.prepare(putUser("clerk"), putUser("ann"), `PUT update-group-members {"group":"g"}`,
		"PUT set-user-or-group-policy?isGroup=true&userOrGroup=g&policyName=readonly,writeonly")
	s.change(iam.Group, "g", func(g *iam.Identity) { g.Inline = map[string]string{"own": policyWith(allowAll)} })
	s.gets("root", s.root.Secret, "PUT /bucket", http.StatusOK)
	noUsers, err := api.NewIAM().Zip()
	if err != nil {
		t.Fatal(err)
	}
	const (
		makeAdmin   = "CreateUser user/root,AttachUserPolicy user/root AdministratorAccess"
		detachFromG = "DetachGroupPolicy group/g readonly,DetachGroupPolicy group/g writeonly,DeleteGroupPolicy group/g"
		attachToG   = "AttachGroupPolicy group/g readonly,AttachGroupPolicy group/g writeonly,PutGroupPolicy group/g"
		exporting   = "CreateUser user/*,CreateAccessKey user/*,AttachUserPolicy user/* AdministratorAccess"
		importing   = exporting + ",UpdateAccessKey user/*,CreateGroup group/*,AddUserToGroup group/*," +
			"CreatePolicy policy/*,CreatePolicyVersion anywhere,AttachGroupPolicy group/* AdministratorAccess"
		twoPolicies = ` sealed {"user":"ann","policies":["readonly","writeonly"]}`
	)
	for _, row := range []struct{ request, alias, rights string }{
		{putUser("bob"), "CreateUser", "CreateUser user/bob,CreateAccessKey user/bob,UpdateAccessKey user/bob"},
		{"PUT set-user-status?accessKey=bob&status=disabled", "DisableUser", "UpdateAccessKey user/bob"},
		{"PUT set-user-status?accessKey=bob&status=enabled", "EnableUser", "UpdateAccessKey user/bob"},
		{"GET user-info?accessKey=bob", "GetUser", "GetUser user/bob"},
		{"DELETE remove-user?accessKey=bob", "DeleteUser", "DeleteUser user/bob,DeleteAccessKey user/bob"},
		{"GET list-users", "ListUsers", "ListUsers *"},

		{`PUT update-group-members {"group":"g","members":["ann"]}`, "AddUserToGroup",
			"CreateGroup group/g,AddUserToGroup group/g"},
		{`PUT update-group-members {"group":"g","members":["ann"],"isRemove":true}`, "AddUserToGroup",
			"RemoveUserFromGroup group/g"},
		{"PUT set-group-status?group=g&status=disabled", "EnableGroup", attachToG + "," + detachFromG},
		{"GET group?group=g", "GetGroup", "GetGroup group/g"},
		{"GET groups", "ListGroups", "ListGroups *"},
		{`PUT update-group-members {"group":"g","isRemove":true}`, "AddUserToGroup",
			"DeleteGroup group/g," + detachFromG},

		{"PUT add-canned-policy?name=p " + string(onPublicBucket("Allow")), "CreatePolicy",
			"CreatePolicy policy/p,CreatePolicyVersion policy/p"},
		{"GET info-canned-policy?name=p", "GetPolicy", "GetPolicyVersion policy/p"},
		{"DELETE remove-canned-policy?name=p", "DeletePolicy", "DeletePolicy policy/p"},
		{"GET list-canned-policies", "ListUserPolicies", "ListPolicies *,GetPolicyVersion *"},
		{"GET idp/builtin/policy-entities", "ListUserPolicies", "ListEntitiesForPolicy *"},
		{"POST idp/builtin/policy/attach" + twoPolicies, "AttachUserOrGroupPolicy",
			"AttachUserPolicy user/ann readonly,AttachUserPolicy user/ann writeonly"},
		{"POST idp/builtin/policy/detach" + twoPolicies, "AttachUserOrGroupPolicy",
			"DetachUserPolicy user/ann readonly,DetachUserPolicy user/ann writeonly"},
		{"PUT set-user-or-group-policy?userOrGroup=ann&policyName=readonly", "AttachUserOrGroupPolicy",
			"AttachUserPolicy user/ann readonly,DetachUserPolicy user/ann"},
		{"PUT set-user-or-group-policy?userOrGroup=ann", "AttachUserOrGroupPolicy",
			"AttachUserPolicy user/ann,DetachUserPolicy user/ann readonly"},

		{putKey("ann", "ann-key", ""), "CreateServiceAccount", "CreateAccessKey user/ann"},
		{putKey("root", "root-key", ""), "CreateUser", "CreateAccessKey user/root," + makeAdmin},
		{"POST update-service-account?accessKey=ann-key sealed {}", "UpdateServiceAccount",
			"CreateAccessKey user/ann,UpdateAccessKey user/ann"},
		{"POST update-service-account?accessKey=root-key sealed {}", "AttachUserOrGroupPolicy",
			"CreateAccessKey user/root,UpdateAccessKey user/root," + makeAdmin},
		{"GET info-service-account?accessKey=ann-key", "ListServiceAccounts", "ListAccessKeys user/ann"},
		{"GET info-access-key?accessKey=ann-key", "ListServiceAccounts", "ListAccessKeys user/ann"},
		{"GET list-service-accounts?user=ann", "ListServiceAccounts", "ListAccessKeys user/ann"},
		{"GET list-access-keys-bulk?users=ann&users=root", "ListServiceAccounts",
			"ListAccessKeys user/ann,ListAccessKeys user/root"},
		{"GET list-access-keys-bulk?all=true", "ListServiceAccounts", "ListAccessKeys user/*,ListAccessKeys user/root"},
		{"DELETE delete-service-account?accessKey=ann-key", "RemoveServiceAccount", "DeleteAccessKey user/ann"},

		{"GET export-iam", "ExportIAM", exporting},
		{"PUT import-iam-v2?overwrite=false " + string(noUsers), "ImportIAM", importing},
		{"PUT set-bucket-quota?bucket=bucket {}", "SetBucketQuota", "admin:SetBucketQuota bucket"},
		{"GET get-bucket-quota?bucket=bucket", "GetBucketQuota", "admin:GetBucketQuota bucket"},
	} {
		var allowed []string
		for right := range strings.SplitSeq(row.rights, ",") {
			s.setRights("clerk", allowAll, statementOf("Deny", right))
			s.expect("clerk", row.request, accessDenied)
			allowed = append(allowed, statementOf("Allow", right))
		}
		s.setRights("clerk", allowAll, statementOf("Deny", "admin:"+row.alias+" *"))
		s.expect("clerk", row.request, accessDenied)
		s.setRights("clerk", allowed...)
		s.expect("clerk", row.request, succeeds)
	}

	// Rights to some users are not rights to all, and do not tell which keys and policies exist.
	s.setRights("clerk", statementOf("Allow", "* user/?????"), statementOf("Allow", "* user/ann"),
		statementOf("Allow", "* user/root"), statementOf("Allow", "* group/*"), statementOf("Allow", "* policy/*"))
	for _, request := range []string{
		"GET list-access-keys-bulk?all=true", "GET info-access-key?accessKey=unknown", "GET export-iam",
		"PUT import-iam " + string(noUsers), "PUT import-iam-dry-run " + string(noUsers),
		"PUT set-user-or-group-policy?userOrGroup=al&policyName=unknown",
		`POST idp/builtin/policy/attach sealed {"user":"al","policies":["unknown"]}`,
		`POST idp/builtin/policy/detach sealed {"user":"al","policies":["unknown"]}`,
	} {
		s.expect("clerk", request, accessDenied)
	}
}

func TestInvalidRequestsChangeNothing(t *testing.T) {
	t.Parallel()
	s := newStore(t, "root")
	s.prepare(putUser("ann"), putKey("ann", "ann-key", ""), putUser("off"), putKey("off", "off-key", ""),
		"PUT set-user-status?accessKey=off&status=disabled", `PUT update-group-members {"group":"g","members":["ann"]}`,
		"PUT set-user-or-group-policy?userOrGroup=ann&policyName=readonly")
	const (
		invalid   = "400 InvalidRequest"
		noPolicy  = "404 XMinioAdminNoSuchPolicy"
		noGroup   = "404 XMinioAdminNoSuchGroup"
		noKey     = "404 XMinioAdminServiceAccountNotFound"
		malformed = "400 XMinioMalformedIAMPolicy"
		exists    = "409 XMinioAdminResourceAlreadyExists"
	)
	withSecret := func(length int) string {
		return `PUT add-user?accessKey=new sealed {"secretKey":"` + strings.Repeat("x", length) + `"}`
	}
	const updateKey = "POST update-service-account?accessKey=ann-key sealed "
	for request, want := range map[string]string{
		putUser("root"): invalid,
		putUser("ANN"):  exists,
		withSecret(7):   invalid,
		withSecret(257): invalid,
		`PUT add-user?accessKey=new sealed {"policy":"readonly"}`:        "501 NotImplemented",
		`PUT add-user?accessKey=new {"secretKey":"not-sealed"}`:          "400",
		"GET remove-user?accessKey=ann":                                  "501",
		"PUT set-user-status?accessKey=off&status=off":                   "400 InvalidArgument",
		"PUT set-group-status?group=g&status=off":                        "400 InvalidArgument",
		`PUT update-group-members {"group":"g","isRemove":true}`:         "409 XMinioAdminResourceInUse",
		`PUT update-group-members {"group":"h","members":["ann","zoe"]}`: "404 XMinioAdminNoSuchUser",

		`PUT update-group-members {"group":"G","members":["ann"],"isRemove":true}`:         noGroup,
		"PUT set-user-or-group-policy?userOrGroup=ann&policyName=writeonly,unknown":        noPolicy,
		`POST idp/builtin/policy/attach sealed {"user":"ann","policies":["unknown"]}`:      noPolicy,
		`POST idp/builtin/policy/detach sealed {"user":"ann","policies":["unknown"]}`:      noPolicy,
		`POST idp/builtin/policy/attach sealed {"user":"ann","group":"g","policies":[""]}`: invalid,

		"PUT add-canned-policy?name=readonly " + policyWith(allowAll): exists,
		"PUT add-canned-policy?name=p {":                              malformed,
		"DELETE remove-canned-policy?name=readonly":                   invalid,

		putKey("ann", "new-key", `,"policy":{"Statement":[{}]}`):                  malformed,
		putKey("ann", "new-key", `,"policy":"readonly"`):                          malformed,
		putKey("ann", "ann-key", ""):                                              exists,
		putKey("ann", "ann", ""):                                                  exists,
		putKey("ann", "root", ""):                                                 exists,
		updateKey + `{"newPolicy":{"Statement":[{}]}}`:                            malformed,
		`POST update-service-account?accessKey=off-key sealed {"newStatus":"on"}`: "400",
		"DELETE delete-service-account?accessKey=unknown":                         noKey,

		`PUT set-bucket-quota?bucket=b {"rate":1}`:           "501 NotImplemented",
		`PUT set-bucket-quota?bucket=b {"requests":1}`:       "501 NotImplemented",
		`PUT set-bucket-quota?bucket=b {"quotatype":"fifo"}`: "501 NotImplemented",
	} {
		s.expect("root", request, want)
	}
	s.prepare(withSecret(8), withSecret(256))
}

func TestRevocationsTakeEffect(t *testing.T) {
	t.Parallel()
	s := newStore(t, "root")
	const update = "POST update-service-account?accessKey=NAME-key sealed "
	onlyS3 := string(onPublicBucket("Allow"))
	for i, revoke := range []string{
		"DELETE remove-user?accessKey=NAME",
		"PUT set-user-status?accessKey=NAME&status=disabled",
		`PUT add-user?accessKey=NAME sealed {"status":"disabled"}`,
		"PUT set-group-status?group=NAME&status=disabled",
		`PUT update-group-members {"group":"NAME","members":["NAME"],"isRemove":true}`,
		"PUT set-user-or-group-policy?isGroup=true&userOrGroup=NAME&policyName=readonly",
		`POST idp/builtin/policy/detach sealed {"group":"NAME","policies":["readonly","consoleAdmin"]}`,
		"DELETE delete-service-account?accessKey=NAME-key",
		update + `{"newStatus":"off"}`,
		update + `{"newStatus":"disabled"}`,
		update + `{"newSecretKey":"another-password"}`,
		update + `{"newExpiration":"1970-01-01T00:00:01Z"}`,
		update + `{"newPolicy":` + onlyS3 + `}`,
	} {
		name := fmt.Sprint("user", i)
		s.prepare(putUser(name), putKey(name, name+"-key", ""),
			fmt.Sprintf(`PUT update-group-members {"group":%q,"members":[%[1]q]}`, name),
			"PUT set-user-or-group-policy?isGroup=true&policyName=consoleAdmin&userOrGroup="+name)
		s.expect(name+"-key", "GET groups", succeeds)
		s.prepare(strings.ReplaceAll(revoke, "NAME", name))
		s.expect(name+"-key", "GET groups", "403")
		if strings.HasPrefix(revoke, update) { // another change of the key leaves it revoked
			s.prepare(strings.ReplaceAll(update, "NAME", name) + `{"newName":"renamed"}`)
			s.expect(name+"-key", "GET groups", "403")
		}
	}

	s.prepare(putUser("app"), "PUT set-user-or-group-policy?policyName=consoleAdmin&userOrGroup=app",
		putKey("app", "narrow", `,"policy":`+onlyS3), putKey("app", "expired", `,"expiration":"2001-01-01T00:00:00Z"`),
		putKey("app", "expiring", `,"expiration":"9000-01-01T00:00:00Z"`))
	s.expect("narrow", "GET groups", accessDenied)
	s.expect("expired", "GET groups", "403 InvalidAccessKeyId")
	s.expect("expiring", putKey("app", "lasting", ""), accessDenied)
	s.expect("expiring", `PUT add-user?accessKey=app sealed {"secretKey":"stolen-password"}`, "403")
	s.expect("expiring", putUser("other"), succeeds)
}

func TestMetricsNeedAValidToken(t *testing.T) {
	t.Parallel()
	s := newStore(t, "root")
	s.prepare(putUser("ann"))
	const secret = "root-password"
	later := time.Now().Add(time.Hour).Unix()
	hs512 := jwt.SigningMethodHS512
	for name, row := range map[string]struct {
		method jwt.SigningMethod
		secret string
		claims jwt.MapClaims
	}{
		"valid":        {hs512, secret, jwt.MapClaims{"sub": "root", "iss": "prometheus", "exp": later}},
		"wrong secret": {hs512, "wrong", jwt.MapClaims{"sub": "root", "iss": "prometheus", "exp": later}},
		"other method": {jwt.SigningMethodHS256, secret, jwt.MapClaims{"sub": "root", "iss": "prometheus",
			"exp": later}},
		"other issuer":   {hs512, secret, jwt.MapClaims{"sub": "root", "iss": "console", "exp": later}},
		"no expiry":      {hs512, secret, jwt.MapClaims{"sub": "root", "iss": "prometheus"}},
		"expired":        {hs512, secret, jwt.MapClaims{"sub": "root", "iss": "prometheus", "exp": 1}},
		"without rights": {hs512, secret, jwt.MapClaims{"sub": "ann", "iss": "prometheus", "exp": later}},
	} {
		token, err := jwt.NewWithClaims(row.method, row.claims).SignedString([]byte(row.secret))
		if err != nil {
			t.Fatal(err)
		}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/minio/v2/metrics/cluster", nil)
		r.Header.Set("Authorization", "Bearer "+token)
		w := httptest.NewRecorder()
		s.http.ServeHTTP(w, r)
		if refused, want := w.Code == http.StatusForbidden, name != "valid"; refused != want {
			t.Errorf("%s: got the status %d, want refused = %v", name, w.Code, want)
		}
	}
}

// A setup script or an import that runs again enables nothing that an administrator has disabled.
func TestDisabledStaysDisabled(t *testing.T) {
	t.Parallel()
	s := newStore(t, "root")
	for i, row := range []struct{ setStatus, off, on string }{
		{"PUT set-user-status?accessKey=NAME&status=", "disabled", "enabled"},
		{"PUT set-group-status?group=NAME&status=", "disabled", "enabled"},
		{"POST update-service-account?accessKey=NAME-key sealed ", `{"newStatus":"off"}`, `{"newStatus":"on"}`},
	} {
		name := fmt.Sprint("user", i)
		setStatus := strings.ReplaceAll(row.setStatus, "NAME", name)
		s.importUsers(exportWith(name), "")
		s.prepare(setStatus + row.off)

		s.prepare(putUser(name),
			"PUT add-user?accessKey="+name+` sealed {"secretKey":"root-password","status":"enabled"}`,
			fmt.Sprintf(`PUT update-group-members {"group":%q,"members":[%[1]q],"groupStatus":"enabled"}`, name),
			"PUT set-user-or-group-policy?isGroup=true&policyName=consoleAdmin&userOrGroup="+name)
		s.expect("root", putKey(name, name+"-key", ""), "4")
		s.importUsers(exportWith(name), "")
		s.expect(name+"-key", "GET groups", "403")

		s.prepare(setStatus + row.on)
		s.expect(name+"-key", "GET groups", succeeds)
	}
}
