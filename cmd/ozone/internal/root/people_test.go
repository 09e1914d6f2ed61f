package root

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// signInAs asks for a session of the role "staff" for a person with a verified email address.
func (a *attack) signInAs(subject, email string) (string, bool) {
	token := a.provider.Token("k1", map[string]any{"sub": subject, "email": email, "email_verified": true})
	return a.query(signer{}, "sts", "AssumeRoleWithWebIdentity", "RoleArn", accountARN+"role/staff",
		"RoleSessionName", "session", "WebIdentityToken", token)
}

func (a *attack) wantAccess(who string, s signer, want bool) {
	a.Helper()
	if answer, got := a.send(s, "GET /photos", ""); got != want {
		a.Errorf("%s has access: %v, want %v: %s", who, got, want, answer)
	}
}

func TestUndoKnowsPeopleAndRootByName(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	a.createRoleForAll("staff", "/")
	dave := credentialsIn(a.need(a.signInAs("CgdpZC1kYXZl", "dave@example.com")))
	a.need(a.send(dave, "DELETE /photos/b", ""))
	a.need(a.send(a.root, "DELETE /photos/c", ""))
	w := a.operator()
	w.ozone("undo photos", "", 255, "dave@example.com (")
	for name, key := range map[string]string{"dave@example.com": "b", "admin": "c"} {
		w.ozone("undo photos/"+key+" --yes --by "+name, "", 0, "Restored 1 key")
		a.need(a.send(a.root, "GET /photos/"+key, ""))
	}
	a.need(a.signInAs("a-namesake", "dave@example.com"))
	w.ozone("undo photos --by dave@example.com", "", 255, "Several people", "a-namesake")
}

func (a *attack) setStatusOfDave(status string) {
	likeMC := signer{AccessKey: a.root.AccessKey, Secret: a.root.Secret, NoRegion: true}
	a.need(a.send(likeMC, "PUT /minio/admin/v3/set-user-status?accessKey=dave%40example.com&status="+status, ""))
}

func TestOnePersonIsLockedOut(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for way, lockOut := range map[string]func(a *attack, since string){
		"disable": func(a *attack, _ string) { a.setStatusOfDave("disabled") },
		"revoke": func(a *attack, since string) {
			a.operator().ozone("admin revoke dave@example.com -y"+since, "", 255, "Disabled: person dave@example.com", "stolen")
		},
	} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			a := newAttack(t, 1, "consoleAdmin")
			a.createRoleForAll("staff", "/")
			dave := credentialsIn(a.need(a.signInAs("1", "dave@example.com")))
			erin := credentialsIn(a.need(a.signInAs("2", "erin@example.com")))
			chained := a.assume(dave, accountARN+"role/job")
			since := sinceNow()
			a.need(a.send(dave, "PUT /photos/stolen", "x", "X-Amz-Acl", "public-read"))

			lockOut(a, since)
			a.wantAccess("dave", dave, false)
			a.wantAccess("the role that dave has assumed", chained, false)
			a.wantAccess("erin", erin, true)
			if _, isIn := a.signInAs("1", "renamed@example.com"); isIn {
				t.Error("dave has signed in under another name")
			}

			a.setStatusOfDave("enabled")
			testenv.Eventually(t, "a session from after the second of the lock-out works", func() bool {
				_, works := a.send(credentialsIn(a.need(a.signInAs("1", "dave@example.com"))), "GET /photos", "")
				return works
			})
			a.wantAccess("the old session", dave, false)
		})
	}
}

func TestUserDoesNotHideAPerson(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	a.createRoleForAll("staff", "/")
	a.need(a.signInAs("1", "Dave@example.com"))
	since := sinceNow()
	a.need(a.query(a.root, "iam", "CreateUser", "UserName", "dave@example.com"))
	said, ok := a.mc(a.root, "admin user disable store dave@example.com")
	if ok {
		t.Errorf("mc succeeds, want a failure because the person can still sign in: %v", said)
	}
	if !strings.Contains(said, "Dave@example.com (") {
		t.Errorf("output of mc: got %q, want it to contain %q", said, "Dave@example.com (")
	}
	a.operator().ozone("admin revoke dave@example.com -y"+since, "", 255, "a person has this name too")
	a.operator().ozone("admin revoke dave@example.com -y --locked-out"+since, "", 0)
}

func TestRevocationListsLockOutsAndLongerSessions(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	a.createRoleForAll("staff", "/")
	a.need(a.signInAs("1", "dave@example.com"))
	a.setStatusOfDave("disabled")
	revoke := "admin revoke app -y" + sinceNow()
	a.need(a.mc(a.loot[0], "admin user enable store dave@example.com"))
	a.need(a.query(a.loot[0], "iam", "UpdateRole", "RoleName", "staff", "MaxSessionDuration", "40000"))
	a.operator().ozone(revoke, "", 255, "): new status enabled", "user disable -- store 'dave@example.com (", "--max-session-duration=3600")

	a.setStatusOfDave("disabled")
	a.need(a.query(a.root, "iam", "UpdateRole", "RoleName", "staff", "MaxSessionDuration", "3600"))
	a.operator().ozone(revoke, "", 0)
}

func TestUserNameCannotPoseAsAnEmailAddress(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	role := a.createRoleForAll("staff", "/")
	token := a.provider.Token("k1", map[string]any{"sub": "2", "preferred_username": "dave@example.com"})
	impostor := credentialsIn(a.need(a.query(signer{}, "sts", "AssumeRoleWithWebIdentity", "RoleArn", role,
		"RoleSessionName", "session", "WebIdentityToken", token)))
	refusal := fmt.Sprint(a.mc(a.root, "admin user disable store dave@example.com"))
	if !strings.Contains(refusal, "unverified:dave@example.com") {
		t.Errorf("got %q, want a hint at the unverified name", refusal)
	}
	dave := credentialsIn(a.need(a.signInAs("1", "dave@example.com")))
	a.need(a.send(impostor, "DELETE /photos/b", ""))
	a.operator().ozone("undo photos", "", 255, "unverified:dave@example.com (")

	a.setStatusOfDave("disabled")
	a.wantAccess("dave", dave, false)
	a.wantAccess("the impostor", impostor, true)
	a.need(a.mc(a.root, "admin user disable store unverified:dave@example.com"))
	a.wantAccess("the impostor", impostor, false)
}

// The requests are those of the console's pages for the sign-in, the undo and the overview.
func TestConsoleAndStatusNameThePerson(t *testing.T) {
	t.Parallel()
	testenv.Long(t)
	a := newAttack(t, 1, "consoleAdmin")
	role := a.createRoleForAll("staff", "/")
	provider := strings.TrimPrefix(a.provider.URL, "http://")
	a.need(a.query(a.root, "iam", "TagOpenIDConnectProvider", "Tags.member.1.Key", "console",
		"OpenIDConnectProviderArn", accountARN+"oidc-provider/"+provider))
	const objects = 120
	a.need(a.send(a.root, "PUT /letters", ""))
	for i := range objects {
		a.need(a.send(a.root, fmt.Sprint("PUT /letters/", i), "x"))
	}

	console := a.store.Endpoint() + "/_console/"
	a.provider.Allow(console)
	a.provider.Person = map[string]any{"email": "dave@example.com", "email_verified": true}
	answer := a.need(a.send(signer{}, "POST /?ozone-signin", fmt.Sprintf(
		`{"Provider":%q,"Code":%q,"Verifier":"v","Redirect":%q}`, provider, a.provider.Code(console, "v"), console)))
	var person struct{ Token, Session string }
	a.need(answer, json.Unmarshal([]byte(answer), &person) == nil && person.Session == "dave@example.com")
	dave := credentialsIn(a.need(a.query(signer{}, "sts", "AssumeRoleWithWebIdentity", "RoleArn", role,
		"RoleSessionName", person.Session, "WebIdentityToken", person.Token)))
	for i := range objects {
		a.need(a.send(dave, fmt.Sprint("DELETE /letters/", i), ""))
	}

	for _, request := range []string{"GET /letters?ozone-accidents", "GET /?ozone-status"} {
		testenv.EventuallyWithin(t, time.Minute, request+" names the person", func() (any, bool) {
			page := a.need(a.send(a.root, request, ""))
			return page, strings.Contains(page, "dave@example.com ("+provider+") deleted")
		})
	}
}

func TestRevocationPrintsTheEarlierNameOfAUser(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	a.need(a.query(a.root, "iam", "CreateUser", "UserName", "before"))
	revoke := "admin revoke app -y" + sinceNow()
	a.need(a.query(a.loot[0], "iam", "UpdateUser", "UserName", "before", "NewUserName", "after"))
	a.operator().ozone(revoke, "", 255, "update-user --user-name=after --new-user-name=before")
}
