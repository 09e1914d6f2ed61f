package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/access/guessing"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// usersInMemory is a store without om, in which all users have the same secret.
type usersInMemory struct {
	storage.Store
	version   uint64
	documents map[string]client.IAMDocument
	secret    string
}

func (m *usersInMemory) IAM(context.Context, uint64) (client.IAMChanges, error) {
	return client.IAMChanges{Version: m.version, Complete: true, Documents: slices.Collect(maps.Values(m.documents))},
		nil
}

func (m *usersInMemory) ChangeIAM(_ context.Context, _ uint64, documents []client.IAMDocument) (uint64, error) {
	for _, d := range documents {
		m.documents[d.Name] = d
	}
	m.version++
	return m.version, nil
}

func (m *usersInMemory) GetUser(context.Context, client.UserQuery) (client.User, error) {
	return client.User{}, ozerr.New(ozerr.UserNotFound, "no user")
}

func (m *usersInMemory) Credential(_ context.Context, accessKey string) (client.Credential, error) {
	return client.Credential{User: accessKey, Secret: m.secret, IAMVersion: m.version}, nil
}

// callOfAdministrator returns a call of the user ann.
func callOfAdministrator(t *testing.T) *call {
	t.Helper()
	m := &usersInMemory{documents: map[string]client.IAMDocument{}, secret: "secret"}
	control, err := access.New(access.Security{Secure: true}, m, guessing.NewBrake(1, zerolog.Nop()))
	if err != nil {
		t.Fatal(err)
	}
	dir := control.IAM.Directory()
	r := &request.Request{
		Request: httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil),
		Writer:  new(frontend.Writer), Start: time.Now(),
	}
	r.Auth.AccessKey = "ann"
	_, err = dir.CreateUser(t.Context(), iam.Identity{Name: "ann", Attached: []string{iam.AdministratorAccess}})
	err = errors.Join(err, control.Identify(r, "",
		func(string) error { return nil }))
	if err != nil {
		t.Fatal(err)
	}
	return New(Options{Store: m, Access: control}).newCall(r)
}

func TestTraceEndsWithItsRight(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*iam.Identity)
		ends   bool
	}{
		"no change": {func(*iam.Identity) {}, false},
		"detached":  {func(u *iam.Identity) { u.Attached = nil }, true},
		"disabled":  {func(u *iam.Identity) { u.Disabled = true }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := callOfAdministrator(t)
			err := c.iam.Directory().Change(t.Context(), iam.User, "ann", func(_ *iam.Tx, u *iam.Identity) error {
				row.change(u)
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(c.ctx, 6*time.Second)
			defer cancel()
			c.ctx = ctx
			err = c.streamTrace(httptest.NewRecorder(), new(operations()["trace"]))
			if (err != nil) != row.ends {
				t.Errorf("%s: got the error %v, want one = %v", name, err, row.ends)
			}
		})
	}
}

func TestOperationWithoutNeedsIsDenied(t *testing.T) {
	c := callOfAdministrator(t)
	if _, err := c.authorize(&operation{parse: ofAll(listGroups)}); err == nil {
		t.Error("got no error, want AccessDenied")
	}
}

// Conditions on the address and on TLS also apply to the requests that an import sends.
func TestOwnRequestsComeFromTheClient(t *testing.T) {
	outer := httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/", nil)
	outer.TLS = new(tls.ConnectionState)
	outer.Header = http.Header{"Forwarded": {"a"}, "X-Real-Ip": {"b"}, "X-Forwarded-For": {"c"}, "Authorization": {"d"}}
	var got *http.Request
	transport := loopbackTransport{
		s3: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r }), outer: outer,
	}
	response, err := transport.RoundTrip(&http.Request{URL: outer.URL, Header: http.Header{}})
	if err != nil {
		t.Fatal(err)
	}
	if err := response.Body.Close(); err != nil {
		t.Fatal(err)
	}
	if got.RemoteAddr != outer.RemoteAddr || got.TLS != outer.TLS {
		t.Errorf("got the connection %v %v, want %v %v", got.RemoteAddr, got.TLS, outer.RemoteAddr, outer.TLS)
	}
	want := []string{"Forwarded", "X-Forwarded-For", "X-Real-Ip"}
	if names := slices.Sorted(maps.Keys(got.Header)); !slices.Equal(names, want) {
		t.Errorf("got the headers %q, want %q", names, want)
	}
}
