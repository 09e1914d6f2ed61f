package state

import (
	"bytes"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A secret that a change of om's secret key leaves out would be lost with the old key.
func TestEverySecretGetsItsNewEncryption(t *testing.T) {
	t.Parallel()
	m := testMachine(t)
	first := &ompb.AccessKey{Id: "A", SealedSecret: []byte("first")}
	last := &ompb.AccessKey{Id: "B", SealedSecret: []byte("last")}
	m.must(changeIAM(0, iamUser("bob", first, last)))
	m.must(setUser(&ompb.SetUser{Name: "bob", SealedSecret: []byte("user")}))
	address := &ompb.TargetAddress{Url: "http://elsewhere", SealedSecret: []byte("target")}
	m.must(changeTargets("bkt", &ompb.ChangeTargets{Change: &ompb.ChangeTargets_Address{Address: address}}))
	m.must(ompb.New(&ompb.SetTokenKeys{Keys: []*ompb.SealedTokenKey{{Id: 1, Sealed: []byte("token")}}}))
	secrets := func() []SealedSecret {
		tx, end := m.view()
		defer end()
		return SealedSecrets(tx)
	}

	rewrap := &ompb.ReplaceSecrets{}
	for _, secret := range secrets() {
		rewrap.Replacements = append(rewrap.Replacements, &ompb.ReplaceSecrets_Replacement{
			Table: secret.Table, Row: secret.Row, OldSealed: secret.Sealed, Sealed: bytes.ToUpper(secret.Sealed),
		})
	}
	m.must(ompb.New(rewrap))
	var got []string
	for _, secret := range secrets() {
		got = append(got, string(secret.Sealed))
	}
	if want := []string{"USER", "FIRST", "LAST", "TARGET", "TOKEN"}; !slices.Equal(got, want) {
		t.Errorf("got the secrets %q, want %q", got, want)
	}
}
