package iam

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// account is a service whose clock only the test moves. It begins with the users ann and bob, the group g, the role r
// that trusts the account, and the policy p that allows everything. Only ann has rights (all), and an access key.
type account struct {
	*fake
	t       *testing.T
	service *Service
	now     time.Time
	senders map[string]Request // "root", "ann", and the newest "key" and "session"
}

func newAccount(t *testing.T) *account {
	t.Helper()
	a := &account{
		fake: &fake{documents: map[string]client.IAMDocument{}}, t: t,
		now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), senders: map[string]Request{"root": {AccessKey: "admin"}},
	}
	cfg := Config{RootAccessKey: "admin", RootSecretKey: "secret", Now: func() time.Time { return a.now }}
	var err error
	if a.service, err = New(a, cfg, a.credential); err != nil {
		t.Fatal(err)
	}
	a.must("root CreateUser UserName=ann", "root CreateUser UserName=bob", "root CreateGroup GroupName=g", createR,
		"root CreatePolicy PolicyName=p PolicyDocument=$all", annMay+"$all", "root CreateAccessKey UserName=ann")
	a.senders["ann"] = a.senders["key"]
	return a
}

const (
	createR = "root CreateRole RoleName=r MaxSessionDuration=7200 AssumeRolePolicyDocument=$trust"
	assumeR = " AssumeRole RoleArn=$:role/r RoleSessionName=job"
	annMay  = "root PutUserPolicy UserName=ann PolicyName=own PolicyDocument="
	rMayAll = "root AttachRolePolicy RoleName=r PolicyArn=$:policy/p"
)

// credential also finds inactive keys, as a cache would.
func (a *account) credential(_ context.Context, id string) (client.Credential, error) {
	for name, document := range a.documents {
		for _, key := range document.Keys {
			if key.ID == id {
				return client.Credential{User: name[len("user/"):], Secret: key.Secret, IAMVersion: a.version}, nil
			}
		}
	}
	return client.Credential{}, ozerr.New(ozerr.UserNotFound, "no key %s", id)
}

func (a *account) StoredSecret(ctx context.Context, id string) (string, error) {
	c, err := a.credential(ctx, id)
	return c.Secret, err
}

func (a *account) authenticate(sender string) (r Request, err error) {
	if sender != "anonymous" {
		r = a.senders[sender]
		r.Renew = func(*Caller) {}
		r.Caller, r.Secret, err = a.service.Authenticate(a.t.Context(), r.AccessKey, r.Token, a.now)
	}
	return r, err
}

// do performs a step, and returns the code of its error, or "". A step is "SENDER Action NAME=VALUE …",
// "wait DURATION", "disable KIND/NAME", "enable KIND/NAME" or "revoke roles".
func (a *account) do(step string) string {
	a.t.Helper()
	var err error
	switch first, rest, _ := strings.Cut(step, " "); first {
	case "wait":
		var d time.Duration
		d, err = time.ParseDuration(rest)
		a.now = a.now.Add(d)
	case "disable", "enable":
		kind, name, _ := strings.Cut(rest, "/")
		err = a.service.dir.Change(a.t.Context(), Kind(kind), name, func(_ *Tx, i *Identity) error {
			i.Disabled = first == "disable"
			return nil
		})
	case "revoke":
		err = a.service.dir.Update(a.t.Context(), func(tx *Tx) error {
			tx.putMark(RoleSessionsMark, Mark{Time: tx.Now})
			return nil
		})
	default:
		var r Request
		if r, err = a.authenticate(first); err == nil {
			return a.send(r, rest)
		}
	}
	if err != nil {
		return errorOf(err).Code
	}
	return ""
}

// send returns the code of a request's error, or "". A refused request must change and issue nothing.
func (a *account) send(r Request, request string) string {
	a.t.Helper()
	words := strings.Fields(strings.NewReplacer("$:", arnPrefix, "$aws:", awsPrefix+"policy/", "$all", allowAll,
		"$trust", trustAccount, "$annKey", a.senders["ann"].AccessKey).Replace(request))
	form := []string{words[0]}
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		form = append(form, name, value)
	}
	before := a.version
	_, body := serve(a.t, a.service, r, form...)
	code := element(body, "Code")
	issued := Request{AccessKey: element(body, "AccessKeyId"), Token: element(body, "SessionToken")}
	hasEffect := a.version != before || a.ownerGone || issued.AccessKey != ""
	switch {
	case code != "" && hasEffect:
		a.t.Errorf("%s: refused with %s, but it had an effect", request, code)
	case issued.Token != "":
		a.senders["session"] = issued
	case issued.AccessKey != "":
		a.senders["key"] = issued
	}
	return code
}

func (a *account) expect(step, want string) {
	a.t.Helper()
	if got := a.do(step); got != want {
		a.t.Fatalf("%.300s: error %q, want %q", step, got, want)
	}
}

func (a *account) must(steps ...string) {
	a.t.Helper()
	for _, step := range steps {
		a.expect(step, "")
	}
}
