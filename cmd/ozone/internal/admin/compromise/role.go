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
	toStolenRole         bool // web identities could assume the stolen role
	toAnyRole            bool // web identities could assume some role
	fromRoleToStolenRole bool // sessions of roles could assume the stolen role
}

// traceStolenRole collects suspects in case the stolen credential is a session of a role. It is called for every past
// and present IAM document, and ignores those that are not roles.
func (t *trace) traceStolenRole(doc client.IAMDocument) {
	if !strings.HasPrefix(t.stolenName, ompb.RolePrefix) || !strings.HasPrefix(doc.Name, ompb.RolePrefix) {
		return
	}

	// The stolen name may include the role's path, as in role/team/app, but the name of a document has none.
	isStolenRole := doc.Name == ompb.RolePrefix+path.Base(t.stolenName)
	if isStolenRole && !t.roleIsStolen { // we may see several versions of the role, but need only one suspect
		t.roleIsStolen = true
		t.suspects = append(t.suspects, &ompb.Suspect{User: doc.Name, FromNs: t.since.UnixNano()})
	}

	// The stolen session may belong to a user of an identity provider, whose changes the history records under the
	// user's own name. addWebIdentities will suspect such users if they could assume the stolen role, directly or by
	// way of another role. For that, it needs the trust policy of every role.
	t.webAccess.addTrustPolicy(parse(doc).Trust, isStolenRole)
}

// addTrustPolicy records who may assume a role according to its trust policy.
//
// The aim is to learn whether users of an identity provider could reach the stolen role. They can do so directly, or in
// two hops: first to any role, and from there to the stolen role. addWebIdentities evaluates the result.
func (a *webAccess) addTrustPolicy(policy string, isStolenRole bool) {
	trust, err := authz.ParseTrust([]byte(policy))
	if err != nil {
		return // an invalid policy admits nobody
	}
	if isStolenRole && trust.MayAdmitProviders() {
		a.toStolenRole = true // directly
	}
	if trust.MayAdmitProviders() {
		a.toAnyRole = true // the first hop
	}
	if isStolenRole && trust.MayAdmitRoles() {
		a.fromRoleToStolenRole = true // the second hop
	}
}

// addWebIdentities suspects all web identities if any could reach the stolen role, because the history records their
// sessions under their own names, even after they have gone from one role to another.
func (t *trace) addWebIdentities() {
	throughOtherRole := t.webAccess.toAnyRole && t.webAccess.fromRoleToStolenRole
	if t.webAccess.toStolenRole || throughOtherRole {
		t.suspects = append(t.suspects, &ompb.Suspect{User: ompb.AnyWebIdentity, FromNs: t.since.UnixNano()})
	}
}

// suspectEditedRole is called when the thief edits an IAM document. If the document is a role's, the thief may now be
// able to assume that role, so its sessions become suspects from the time of the edit.
func (t *trace) suspectEditedRole(documentName string, editedNs int64) {
	// A thief with a stolen access key needs no further suspect: the history attributes each session to the key that
	// began it, whatever the role. A thief with a stolen session can be followed only by the names of roles.
	if !t.roleIsStolen {
		return
	}
	if !strings.HasPrefix(documentName, ompb.RolePrefix) {
		return
	}

	// The history records a role's session as a user with the name of the role's document, such as role/app.
	sessionUser := documentName
	sessionAtTimeOfEdit := &ompb.Author{User: sessionUser, DateNs: editedNs}
	isAlreadySuspect := t.suspects.Include(sessionAtTimeOfEdit)
	if !isAlreadySuspect {
		t.suspects = append(t.suspects, &ompb.Suspect{User: sessionUser, FromNs: editedNs})
	}
}
