package state

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"google.golang.org/protobuf/proto"
)

func setUser(u *ompb.SetUser) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_SetUser{SetUser: u}}
}

func deleteUser(name string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_DeleteUser{DeleteUser: &ompb.DeleteUser{Name: name}}}
}

func findUser(f *ompb.FindUser) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_FindUser{FindUser: f}}
}

// Another mapping would hide stored addresses, and replay SetUser with another result. The sum is that of
// unicode.ToLower in Go 1.26, with which addresses were first stored.
func TestCaseOfAddressesDoesNotDependOnTheVersionOfGo(t *testing.T) {
	const want = "bb868b1ec1901e0449c635eac141777a86fbf527e62cdb29e0b3496b11068f04"
	mapping := sha256.New()
	for letter := range unicode.MaxRune + 1 {
		lower, _ := utf8.DecodeRune(emailRow(string(letter))[len(emailPrefix):])
		if utf8.ValidRune(letter) && lower != letter {
			fmt.Fprintf(mapping, "%X %X\n", letter, lower)
		}
	}
	if got := fmt.Sprintf("%x", mapping.Sum(nil)); got != want {
		t.Errorf("sum of the mapping = %s, want %s: add the new capitals of Unicode %s to lowerInUnicode15",
			got, want, unicode.Version)
	}
}

// A user cannot have the form of something else that policies name.
func TestReservedNames(t *testing.T) {
	m := testMachine(t)
	for _, name := range []string{"123456789013", identity.CanonicalID("alice")} {
		m.wants(setUser(&ompb.SetUser{Name: name}), ozerr.InvalidArgument)
		m.wants(changeIAM(0, iamUser(name)), ozerr.InvalidArgument)
	}
	m.must(changeIAM(0, iamUser("12345678901"), iamUser("1234567890123"), iamUser(strings.ToUpper(identity.CanonicalID("alice")))))
}

func TestUsers(t *testing.T) {
	m := testMachine(t)
	u := m.must(setUser(&ompb.SetUser{Name: "alice", Create: true, Email: new("Alice@example.com")})).GetUser()
	wantEqual(t, "canonical id", u.CanonicalId, identity.CanonicalID("alice"))
	wantEqual(t, "display name", u.DisplayName, "alice")
	wantEqual(t, "e-mail address", u.Email, "Alice@example.com")
	wantEqual(t, "has a secret", u.HasSecret, false)
	if u.CreatedNs == 0 {
		t.Errorf("the user has no time of creation: %v", u)
	}
	m.must(setUser(&ompb.SetUser{Name: "bob", DisplayName: new("Bob B.")}))
	for _, f := range []*ompb.FindUser{{Name: "alice"}, {CanonicalId: identity.CanonicalID("alice")}, {Email: "alice@EXAMPLE.com"}} {
		if got := m.must(findUser(f)).GetUser(); !proto.Equal(got, u) {
			t.Errorf("%v finds %v", f, got)
		}
	}
	m.wants(setUser(&ompb.SetUser{Name: "alice", Create: true}), ozerr.UserAlreadyExists)
	m.wants(setUser(&ompb.SetUser{Name: "carol", MustExist: true}), ozerr.UserNotFound)
	m.wants(setUser(&ompb.SetUser{Name: "carol", Email: new("ALICE@example.com")}), ozerr.UserAlreadyExists)
	m.wants(findUser(&ompb.FindUser{Name: "carol"}), ozerr.UserNotFound)
	m.wants(findUser(&ompb.FindUser{CanonicalId: identity.CanonicalID("carol")}), ozerr.UserNotFound) // the failure left nothing
	m.wants(findUser(&ompb.FindUser{}), ozerr.UserNotFound)

	// Properties that are not in the request stay. A removed address can be used again.
	u = m.must(setUser(&ompb.SetUser{Name: "alice", DisplayName: new("A.")})).GetUser()
	wantEqual(t, "changed display name", u.DisplayName, "A.")
	wantEqual(t, "unchanged e-mail address", u.Email, "Alice@example.com")
	if u.ModifiedNs <= u.CreatedNs {
		t.Errorf("modified at %d, want after %d", u.ModifiedNs, u.CreatedNs)
	}
	m.must(setUser(&ompb.SetUser{Name: "alice", Email: new("alice@example.com")})) // the user's own address in lower case
	m.must(setUser(&ompb.SetUser{Name: "alice", Email: new("")}))
	m.must(setUser(&ompb.SetUser{Name: "bob", Email: new("alice@example.com")}))
	m.must(deleteUser("bob"))
	m.wants(deleteUser("bob"), ozerr.UserNotFound)
	m.wants(findUser(&ompb.FindUser{Email: "alice@example.com"}), ozerr.UserNotFound)
	m.wants(findUser(&ompb.FindUser{CanonicalId: identity.CanonicalID("bob")}), ozerr.UserNotFound)
	m.must(setUser(&ompb.SetUser{Name: "carol", Email: new("alice@example.com")}))
}

func TestUserNames(t *testing.T) {
	m := testMachine(t)
	for _, name := range []string{"a", "AKIAIOSFODNN7EXAMPLE", "user/host@REALM", strings.Repeat("x", 128), "a=b;c"} {
		m.must(setUser(&ompb.SetUser{Name: name}))
	}
	for _, name := range []string{"", "a b", "a\n", "ä", "a,b", "a:b", strings.Repeat("x", 129), identity.Anonymous, "\x7f"} {
		m.wants(setUser(&ompb.SetUser{Name: name}), ozerr.InvalidArgument)
	}
	for _, u := range []*ompb.SetUser{
		{DisplayName: new(strings.Repeat("x", 256))}, {DisplayName: new("a\x00")}, {DisplayName: new("\xff")},
		{Email: new("dave")}, {Email: new("a b@c")}, {Email: new("a@b@c")}, {Email: new("@b")},
		{Email: new("a@" + strings.Repeat("x", 254))},
	} {
		u.Name = "dave"
		m.wants(setUser(u), ozerr.InvalidArgument)
	}
	m.wants(findUser(&ompb.FindUser{Name: "dave"}), ozerr.UserNotFound)
}

func TestListUsers(t *testing.T) {
	m := testMachine(t)
	for i := range 7 {
		m.must(setUser(&ompb.SetUser{Name: fmt.Sprint("team-", i), SealedSecret: []byte("sealed")}))
	}
	m.must(setUser(&ompb.SetUser{Name: "zoe"}))
	var got []string
	after := ""
	for more := true; more; {
		list := m.must(&ompb.Request{Op: &ompb.Request_ListUsers{ListUsers: &ompb.ListUsers{Prefix: "team", After: after, Limit: 3}}}).GetUsers()
		for _, u := range list.Users {
			got, after = append(got, u.Name), u.Name
			if !u.HasSecret {
				t.Errorf("listed user %v: HasSecret: got false, want true", u.Name)
			}
			if u.SealedSecret != nil {
				t.Errorf("listed user %v: sealed secret: got %q, want none", u.Name, u.SealedSecret)
			}
		}
		more = list.Truncated
	}
	if want := "team-0 team-1 team-2 team-3 team-4 team-5 team-6"; strings.Join(got, " ") != want {
		t.Errorf("listed %v", got)
	}
}

// A secret is created once, and can be replaced and revoked. A retry gets the first secret.
func TestSealedSecrets(t *testing.T) {
	m := testMachine(t)
	sealed := func(name string) string {
		tx := m.db.View()
		defer tx.Discard()
		return string(FindAccessKey(tx, name, false).Sealed)
	}
	first := func(secret string) *ompb.Request {
		r := setUser(&ompb.SetUser{Name: "alice", SealedSecret: []byte(secret), IfNoSecret: true})
		r.ClientId, r.Sequence = "c", 1
		return r
	}
	if u := m.must(first("one")).GetUser(); string(u.SealedSecret) != "one" {
		t.Errorf("secret in the answer: got %q, want %q", string(u.SealedSecret), "one")
	} else if !u.HasSecret {
		t.Error("HasSecret in the answer: got false, want true")
	}
	if u := m.must(first("two")).GetUser(); string(u.SealedSecret) != "one" {
		t.Errorf("secret in the answer to a retry: got %q, want %q", string(u.SealedSecret), "one")
	} else if got := sealed("alice"); got != "one" {
		t.Errorf("stored secret after a retry: got %q, want %q", got, "one")
	}
	m.wants(setUser(&ompb.SetUser{Name: "alice", SealedSecret: []byte("two"), IfNoSecret: true}), ozerr.SecretAlreadyShown)
	m.must(setUser(&ompb.SetUser{Name: "alice", SealedSecret: []byte("three")}))
	if sealed("alice") != "three" {
		t.Errorf(`the replaced secret is %q, want "three"`, sealed("alice"))
	}
	renamed := m.must(setUser(&ompb.SetUser{Name: "alice", DisplayName: new("A")})).GetUser()
	if renamed.SealedSecret != nil {
		t.Errorf("a change of the display name reveals the secret %q", renamed.SealedSecret)
	}
	wantEqual(t, "has a secret", renamed.HasSecret, true)
	wantEqual(t, "secret after another change", sealed("alice"), "three")
	m.must(setUser(&ompb.SetUser{Name: "alice", MustExist: true, SealedSecret: []byte{}}))
	if sealed("alice") != "" {
		t.Errorf("the revoked secret is %q, want none", sealed("alice"))
	}
	m.wants(setUser(&ompb.SetUser{Name: "alice", MustExist: true, SealedSecret: []byte{}}), ozerr.UserNotFound)
	m.must(setUser(&ompb.SetUser{Name: "alice", SealedSecret: []byte("four"), IfNoSecret: true}))
	m.must(deleteUser("alice"))
	if got := sealed("alice"); got != "" {
		t.Errorf("secret of a deleted user: got %q, want none", got)
	}
	tx := m.db.View()
	defer tx.Discard()
	for key := range table.UserNames.Scan(tx, nil, nil) {
		t.Errorf("row %q is left", key)
	}
}
