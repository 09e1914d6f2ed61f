package status

import (
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func lostSecrets(f *Facts) *ompb.Problem {
	return problems.SecretsUnreadable.Of(f.Unreadable...)
}

// lackingKeys names missing master keys before a request fails. The gateways report the keys of failed requests.
func lackingKeys(f *Facts) *ompb.Problem {
	return problems.EncryptionKeysMissing.Of(f.LackingKeys...)
}

// differingRoots reports gateways with different root credentials. Gateways do not announce their passwords, so these
// are told apart by the time at which each was new to the store.
func differingRoots(f *Facts) *ompb.Problem {
	type credentials struct {
		name  string
		since int64
	}
	var items []string
	inUse := map[credentials]bool{}
	for _, g := range f.Gateways {
		if g.RootName == "" { // it has no root, or is of a release that does not tell
			continue
		}
		inUse[credentials{g.RootName, g.RootPasswordNs}] = true
		password := "the first password"
		if wasChanged := g.RootPasswordNs != 0; wasChanged {
			password = "a password that was new " + f.relative(time.Unix(0, g.RootPasswordNs))
		}
		items = append(items, fmt.Sprintf("gateway %s: %s, with %s", g.Title(), g.RootName, password))
	}
	if len(inUse) < 2 {
		return nil
	}
	return problems.RootCredentialsDiffer.Of(items...)
}

func unpatchedBuild(f *Facts) *ompb.Problem {
	if !f.Unpatched {
		return nil
	}
	return f.found(problems.UnpatchedBuild).Problem()
}
