package compromise_test

import (
	"maps"
	"net/http"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/security/passwordkey"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
)

// afterFirstRead is the step at which a gateway has read IAM for a request, and has not yet authorized it.
const afterFirstRead = 2

// In MinIO's admin API, the rights that a request needs follow from the state: from the policies that the names stand
// for, and from those that a user or a group has.
func TestNeedsOfAWaitingRequestAreWorkedOutAgain(t *testing.T) {
	t.Setenv(passwordkey.CheapInTests, "true")
	deny := func(statement string) string {
		return "PutUserPolicy UserName=app PolicyName=deny PolicyDocument=" +
			policyOf(`{"Effect":"Deny","Resource":"*",`+statement+`}`)
	}
	denyPolicy := func(name string) string {
		return deny(`"Action":"*","Condition":{"StringEquals":{"iam:PolicyARN":"$:policy/` + name + `"}}`)
	}
	const (
		replace      = "PUT set-user-or-group-policy?userOrGroup=ann&policyName=bare"
		replaceGroup = "PUT set-user-or-group-policy?userOrGroup=bare&isGroup=true&policyName=bare"
		disableGroup = "PUT set-group-status?group=bare&status=disabled"
		detach       = `POST idp/builtin/policy/detach {"user":"ann","policies":["ann","bare"]}`
		attachAnn    = "AttachGroupPolicy GroupName=bare PolicyArn=$:policy/ann"
	)
	putMoved := "PUT add-canned-policy?name=moved " + readPolicy()
	denyPathless := "PutUserPolicy UserName=app PolicyName=deny PolicyDocument=" +
		policyOf(`{"Effect":"Deny","Action":"iam:CreatePolicyVersion","Resource":"$:policy/moved"}`)
	putInline := "PutGroupPolicy GroupName=bare PolicyName=own PolicyDocument=" + readPolicy()

	s := newStage(t)
	s.asRoot("CreatePolicy Path=/team/ PolicyName=moved PolicyDocument=" + readPolicy())
	initial := s.documents()
	gateway := s.newGateway()
	for _, row := range []struct {
		request   string
		meanwhile []string
		want      int
	}{
		{replace, []string{denyPolicy("manage")}, http.StatusOK},
		{replace, []string{denyPolicy("bare")}, http.StatusForbidden},
		{replace, []string{denyPolicy("ann")}, http.StatusForbidden},
		{replaceGroup, []string{attachAnn}, http.StatusOK},
		{replaceGroup, []string{attachAnn, denyPolicy("ann")}, http.StatusForbidden},
		{disableGroup, []string{attachAnn, putInline}, http.StatusOK},
		{disableGroup, []string{attachAnn, denyPolicy("ann")}, http.StatusForbidden},
		{disableGroup, []string{deny(`"Action":"iam:PutGroupPolicy"`)}, http.StatusOK},
		{disableGroup, []string{putInline, deny(`"Action":"iam:PutGroupPolicy"`)}, http.StatusForbidden},
		{detach, []string{denyPolicy("manage")}, http.StatusOK},
		{detach, []string{denyPolicy("ann"), "DeletePolicy PolicyArn=$:policy/bare"}, http.StatusNotFound},
		{putMoved, []string{denyPathless}, http.StatusOK},
		{putMoved, []string{denyPathless, "DeletePolicy PolicyArn=$:policy/team/moved"}, http.StatusForbidden},
	} {
		s.restore(initial)
		s.fillCaches(gateway, s.signer("app"))
		var before map[string]string
		w := s.send(gateway, s.signer("app"), row.request, &hold{at: afterFirstRead, meanwhile: func() {
			s.asRoot(row.meanwhile...)
			before = s.contents()
		}})
		changed := !maps.Equal(before, s.contents())
		if w.Code != row.want || changed != (row.want == http.StatusOK) {
			t.Errorf("%s after %q: got %d and changed = %v, want %d\n%s", row.request, row.meanwhile, w.Code, changed,
				row.want, w.Body)
		}
	}
}

// A new password enables no user, so a password that another request sets in between does not work either.
func TestPasswordSetInBetweenIsNotEnabled(t *testing.T) {
	t.Setenv(passwordkey.CheapInTests, "true")
	s := newStage(t)
	initial := s.documents()
	gateway := s.newGateway()
	stolen := conformance.Signer{AccessKey: "ann", Secret: "stolen-password"}
	for at := 1; ; at++ {
		s.restore(initial)
		s.asRoot("PUT set-user-status?accessKey=ann&status=disabled")
		s.fillCaches(gateway, s.signer("app"))
		h := &hold{at: at, meanwhile: func() {
			s.asRoot(`PUT add-user?accessKey=ann {"status":"disabled","secretKey":"` + stolen.Secret + `"}`)
		}}
		if w := s.send(gateway, s.signer("app"), "PUT add-user?accessKey=ann "+newPass, h); w.Code != http.StatusOK {
			t.Errorf("step %d: got %d %s, want 200", at, w.Code, w.Body)
		}
		if !h.happened() {
			break
		}
		if s.send(s.rootGateway, stolen, "GetCallerIdentity", nil).Code == http.StatusOK {
			t.Errorf("step %d: the password that was set in between works", at)
		}
	}
}
