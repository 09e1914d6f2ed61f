package theft

import (
	"bytes"
	"path"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// addRole suspects the sessions of a role if the stolen name is that of the role's document. The history records the
// sessions of web identities under their own names, so all of those count if the role admits any.
func (t *trace) addRole(d client.IAMDocument) {
	if !strings.HasPrefix(t.name, ompb.RolePrefix) || d.Name != ompb.RolePrefix+path.Base(t.name) {
		return
	}
	if !t.isRole {
		t.isRole = true
		t.suspects = append(t.suspects, &ompb.Suspect{User: d.Name, FromNs: t.since.UnixNano()})
	}
	if !t.admitsWebIdentities && bytes.Contains(d.Content, []byte("Federated")) {
		t.admitsWebIdentities = true
		t.suspects = append(t.suspects, &ompb.Suspect{User: ompb.AnyWebIdentity, FromNs: t.since.UnixNano()})
	}
}

// addOpenedRole suspects the sessions of a role from the moment at which a stolen role has changed its document. A
// stolen key needs no such rule, because all its sessions are recorded with that key.
func (t *trace) addOpenedRole(document string, by *ompb.Author) {
	ofRole := &ompb.Author{User: document, DateNs: by.DateNs}
	if t.isRole && strings.HasPrefix(document, ompb.RolePrefix) && !t.suspects.Include(ofRole) {
		t.suspects = append(t.suspects, &ompb.Suspect{User: document, FromNs: by.DateNs})
	}
}
