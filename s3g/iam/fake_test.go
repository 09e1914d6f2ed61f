package iam

import (
	"cmp"
	"context"
	"maps"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// fake is a Store without om. Its user "owner" was created with "ozone s3" and has no document.
type fake struct {
	version   uint64
	documents map[string]client.IAMDocument
	ownerGone bool // or has another secret
	conflicts int  // how many changes will fail
}

func (m *fake) IAM(context.Context, uint64) (client.IAMChanges, error) {
	all := slices.Collect(maps.Values(m.documents))
	return client.IAMChanges{Version: m.version, Complete: true, Documents: all}, nil
}

func (m *fake) ChangeIAM(_ context.Context, ifVersion uint64, documents []client.IAMDocument) (uint64, error) {
	if m.conflicts > 0 || ifVersion != m.version {
		m.conflicts--
		return 0, ozerr.New(ozerr.PreconditionFailed, "another version")
	}
	for _, d := range documents {
		m.documents[d.Name] = d
		if len(d.Content) == 0 {
			delete(m.documents, d.Name)
			m.ownerGone = m.ownerGone || d.Name == "user/owner"
		}
	}
	m.version++
	return m.version, nil
}

func (m *fake) GetUser(_ context.Context, q client.UserQuery) (client.User, error) {
	if q.Name == "owner" || m.documents["user/"+q.Name].Content != nil {
		return client.User{Name: q.Name, HasSecret: q.Name == "owner"}, nil
	}
	return client.User{}, ozerr.New(ozerr.UserNotFound, "no user %s", q.Name)
}

func (m *fake) ListUsers(_ context.Context, _, after string, limit int) (users []client.User, more bool, _ error) {
	for _, document := range slices.Sorted(maps.Keys(m.documents)) {
		if name, isUser := strings.CutPrefix(document, "user/"); isUser && name > after {
			users = append(users, client.User{Name: name})
		}
	}
	return users[:min(limit, len(users))], len(users) > limit, nil
}

func (m *fake) StoredSecret(context.Context, string) (string, error) { return "", nil }

func (m *fake) changeOwner(name string) error {
	m.ownerGone = m.ownerGone || name == "owner"
	return nil
}

func (m *fake) SetFirstSecret(context.Context, string, string) error { return nil }
func (m *fake) ChangeSecret(_ context.Context, name, _ string) error { return m.changeOwner(name) }
func (m *fake) RevokeSecret(_ context.Context, name string) error    { return m.changeOwner(name) }

// newService returns a service for a store whose users have the secrets in this map, by access key. A nil map has none.
func newService(t testing.TB, m *fake, cfg Config, secrets map[string]string) *Service {
	t.Helper()
	cfg.Now = time.Now
	s, err := New(m, cfg, func(_ context.Context, accessKey string) (client.Credential, error) {
		if secrets[accessKey] == "" {
			return client.Credential{}, ozerr.New(ozerr.UserNotFound, "no key %s", accessKey)
		}
		return client.Credential{User: accessKey, Secret: secrets[accessKey]}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// serve sends a request to s. The form is "Action NAME VALUE NAME VALUE …".
func serve(t testing.TB, s *Service, r Request, form ...string) (status int, body string) {
	t.Helper()
	r.Began = cmp.Or(r.Began, s.now())
	r.Form = url.Values{"Action": {form[0]}}
	for i := 1; i < len(form); i += 2 {
		r.Form.Set(form[i], form[i+1])
	}
	answer := httptest.NewRecorder()
	_ = s.Serve(t.Context(), answer, &r) // the error is in the response
	return answer.Code, answer.Body.String()
}

// signedWithNewKey gives a user an access key, and returns a request that is signed with it.
func signedWithNewKey(t testing.TB, s *Service, user string, details AccessKeyDetails) Request {
	t.Helper()
	key := NewAccessKey()
	if err := s.AddAccessKey(t.Context(), user, key, details); err != nil {
		t.Fatal(err)
	}
	state, err := s.Directory().State(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	return Request{Caller: state.callerForKey(client.Credential{User: user, IAMVersion: 1}, key.ID, time.Now())}
}
