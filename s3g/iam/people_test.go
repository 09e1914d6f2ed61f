package iam

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// fullStore refuses all changes.
type fullStore struct{ Store }

func (fullStore) ChangeIAM(context.Context, uint64, []client.IAMDocument) (uint64, error) {
	return 0, ozerr.New(ozerr.DiskFull, "the disk is full")
}

// Nobody could lock out a person whose name the store has not recorded.
func TestFullDiskRefusesOnlyNewPeopleAndNames(t *testing.T) {
	m := &fake{documents: map[string]client.IAMDocument{}}
	s := newService(t, m, Config{SessionKey: []byte("k")}, nil)
	signIn := func(subject, name string) error {
		caller := &Caller{WebIdentity: "id.example.com " + subject}
		c := &call{Request: &Request{Caller: caller}, Service: s, ctx: t.Context(), state: s.dir.state.Load()}
		c.web = &webIdentity{claims: map[string]any{"preferred_username": name}}
		_, err := c.issueCredentials(&token{Kind: roleSession, WebIdentity: caller.WebIdentity},
			defaultSession, maxRoleSession)
		return err
	}
	if err := signIn("1", "ann"); err != nil {
		t.Fatal(err)
	}
	s.dir.store = fullStore{m}
	for who, c := range map[string]struct {
		subject, name string
		want          error
	}{
		"a known person":   {"1", "ann", nil},
		"a renamed person": {"1", "anna", ozerr.DiskFull},
		"a new person":     {"2", "bob", ozerr.DiskFull},
		"a program":        {"3", "", nil},
	} {
		if err := signIn(c.subject, c.name); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", who, err, c.want)
		}
	}
}

func TestNameHasAtMostAHundredCharacters(t *testing.T) {
	longest := strings.Repeat("é", 100)
	for name, want := range map[string]string{longest: longest, longest + "a": "", "a b": ""} {
		for _, claim := range []string{"preferred_username", "email"} {
			if got := nameIn(map[string]any{claim: name, "email_verified": true}); got != want {
				t.Errorf("%s %q: %q", claim, name, got)
			}
		}
	}
}
