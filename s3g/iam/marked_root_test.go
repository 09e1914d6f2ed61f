package iam

import (
	"fmt"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func TestRootKeepsItsKeysWhenItsCredentialsLoseAMarkOrQuotes(t *testing.T) {
	for _, stored := range []string{"\uFEFF%s", `"%s"`, "'%s'"} {
		for password, wantInactive := range map[string]bool{"admin-password": false, "another-password": true} {
			user := &Identity{Kind: User, Name: fmt.Sprintf(stored, "admin"), ID: "id", OfRoot: true}
			user.AccessKeys = []client.AccessKey{{ID: "key"}}
			user.RootProof = (&rootCredentials{password: fmt.Sprintf(stored, "admin-password")}).proofFor(user)

			(&rootCredentials{name: "admin", password: password}).revokeKeysOfFormerRoot(user)
			if user.Disabled || user.AccessKeys[0].Inactive != wantInactive {
				t.Errorf("%s: got %+v, want an enabled user, and Inactive=%t", password, user, wantInactive)
			}
		}
	}
}
