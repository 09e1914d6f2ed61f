package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestOnlySecretsShowThatAStoreWasSecure(t *testing.T) {
	m := testMachine(t)
	wasSecure := func() bool {
		tx, end := m.view()
		defer end()
		return HasRunSecurely(tx)
	}
	m.must(setUser(&ompb.SetUser{Name: "alice", Create: true})) // open mode allows this
	wantEqual(t, "with a user", wasSecure(), false)
	m.must(setUser(&ompb.SetUser{Name: "bob", Create: true, SealedSecret: []byte("sealed")}))
	wantEqual(t, "with a secret", wasSecure(), true)
}
