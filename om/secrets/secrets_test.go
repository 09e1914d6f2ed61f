package secrets

import (
	"bytes"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
)

// A sealed secret can be decrypted only for its user, and only if it is unchanged.
func TestSeal(t *testing.T) {
	s, err := NewSealer(bytes.Repeat([]byte{1}, keyfile.Size))
	if err != nil {
		t.Fatal(err)
	}
	sealed := s.Seal("alice", "secret")
	if got, err := s.Open("alice", sealed); err != nil {
		t.Error(err)
	} else if got != "secret" {
		t.Errorf("opened secret: got %q, want %q", got, "secret")
	}
	if bytes.Equal(sealed, s.Seal("alice", "secret")) {
		t.Error("two seals of a secret are equal")
	}
	if _, err := s.Open("bob", sealed); err == nil {
		t.Error("a secret can be opened for another user")
	}
	for i := range sealed {
		bad := bytes.Clone(sealed)
		bad[i] ^= 1
		if _, err := s.Open("alice", bad); err == nil {
			t.Errorf("a change of byte %d is not noticed", i)
		}
	}
	for i := range sealed {
		if _, err := s.Open("alice", sealed[:i]); err == nil {
			t.Errorf("the first %d bytes can be opened", i)
		}
	}
}
