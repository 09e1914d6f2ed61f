package compromise

import (
	"path"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// webAccess is what the trust policies have allowed at any time since the compromise.
type webAccess struct {
	toStolenRole bool // web identities could assume the stolen role
	toAnyRole    bool // web identities could assume some role
	fromRoles    bool // sessions of roles could assume the stolen role
}

// addRole traces a stolen role: if d is that role's document, the role's sessions become suspects.
// A web identity may have reached the stolen role through another role. So t.web notes whom each role admits, and
// addWebIdentities draws the conclusion.
func (t *trace) addRole(d client.IAMDocument) {
	if !strings.HasPrefix(t.stolenName, ompb.RolePrefix) || !strings.HasPrefix(d.Name, ompb.RolePrefix) {
		return
	}
	// The stolen name may include the role's path, as in role/team/app, but the name of a document has none.
	isStolen := d.Name == ompb.RolePrefix+path.Base(t.stolenName)
	if isStolen && !t.isRole { // only once, although the history can have many versions of the document
		t.isRole = true
		t.suspects = append(t.suspects, &ompb.Suspect{User: d.Name, FromNs: t.since.UnixNano()})
	}
	trust, err := authz.ParseTrust([]byte(parse(d).Trust))
	if err != nil { // such a role admits nobody
		return
	}
	t.web.toAnyRole = t.web.toAnyRole || trust.MayAdmitProviders()
	if isStolen {
		t.web.toStolenRole = t.web.toStolenRole || trust.MayAdmitProviders()
		t.web.fromRoles = t.web.fromRoles || trust.MayAdmitRoles()
	}
}

// addWebIdentities suspects all web identities if any could reach the stolen role, because the history records their
// sessions under their own names, even after they have gone from one role to another.
func (t *trace) addWebIdentities() {
	throughOtherRole := t.web.toAnyRole && t.web.fromRoles
	if t.web.toStolenRole || throughOtherRole {
		t.suspects = append(t.suspects, &ompb.Suspect{User: ompb.AnyWebIdentity, FromNs: t.since.UnixNano()})
	}
}

// addOpenedRole suspects the sessions of a role from the time at which a stolen role has changed its document. A
// stolen key needs no such rule, because all its sessions are recorded with that key.
func (t *trace) addOpenedRole(document string, by *ompb.Author) {
	if !t.isRole || !strings.HasPrefix(document, ompb.RolePrefix) {
		return
	}
	ofRole := &ompb.Author{User: document, DateNs: by.DateNs}
	if !t.suspects.Include(ofRole) {
		t.suspects = append(t.suspects, &ompb.Suspect{User: document, FromNs: by.DateNs})
	}
}
