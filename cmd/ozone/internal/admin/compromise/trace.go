// Package compromise follows a stolen key through the history of IAM (trace.go), disables the credentials that its
// thief has gained (plan.go), and lists what else the thief has changed (findings.go). It reverts nothing.
package compromise

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

const (
	userPrefix     = "user/" // of the names of documents
	providerPrefix = "oidc-provider/"
	secretLag      = 30 * time.Second // for which a gateway may accept a replaced secret
)

// trace follows a thief through the history of IAM.
type trace struct {
	stolenName   string
	since        time.Time
	stolenUserID string // the entity.stableID of the user with that name, which the thief may have changed
	suspects     ompb.Suspects
	keyOwners    map[string]string        // the users of all access keys that have existed since the compromise
	exposedKeys  map[string]*ompb.Suspect // by access key: the thief has chosen or read its present secret
	histories    map[string]*history      // by entity.stableID: the entities that have changed since the compromise
	deleted      map[deletion]entity      // see addDeletion
	issuers      []*ompb.Author           // who has given the stolen name a secret since the compromise
	exported     bool                     // the thief has read all secrets
	// trustChanged is the time of the thief's last change of a role or an identity provider.
	trustChanged time.Time

	roleIsStolen bool      // see addRole
	web          webAccess // see addWebIdentities
	person       *iam.Mark // see addPerson
	isRoot       bool      // see addRoot

	namesakes []iam.Mark // the people who have the stolen name, if a user or a key has it too

	oldGateways       []string // which still have the stolen root password
	rootPasswordEndNs int64    // since when no gateway accepts the stolen root password; 0: one may still do so
}

// newTrace returns a trace that starts with a single suspect: whoever has acted under stolenName after stolenAt.
func newTrace(stolenName string, stolenAt time.Time) *trace {
	stolen := &ompb.Suspect{FromNs: stolenAt.UnixNano()}
	if isWebIdentity(stolenName) {
		stolen.User = stolenName // the history records a web identity as the user of a change
	} else {
		// If the name turns out to belong to root, a role or a person, further suspects are added later.
		stolen.AccessKey = stolenName
	}
	return &trace{
		stolenName:  stolenName,
		since:       stolenAt,
		suspects:    ompb.Suspects{stolen},
		keyOwners:   map[string]string{},
		exposedKeys: map[string]*ompb.Suspect{},
		histories:   map[string]*history{},
		deleted:     map[deletion]entity{},
	}
}

// follow replays the history of IAM since the compromise, and records in t what the thief has changed and gained.
// present holds the current IAM documents. The result is the time at which the stored history begins.
//
// The history is read twice. To judge a change, we must know who owned the access key that made it. But the owner's
// document may appear only later in the history, or only in present.
func (t *trace) follow(ctx context.Context, c *client.Client, present []client.IAMDocument) (time.Time, error) {
	// The stolen name may belong to a person who signs in through an identity provider.
	if err := t.addPerson(ctx, c, present); err != nil {
		return time.Time{}, err
	}

	// First pass: collect the keys and roles from all past and present versions of the documents.
	_, err := c.VisitIAMHistory(ctx, t.since, func(author *ompb.Author, change *ompb.IAMChange) {
		before := client.IAMDocumentFrom(change.Before)
		t.addKeys(before)
		t.addRole(before)
		t.addDeletion(author, change) // lets the second pass recognize a deletion plus a creation as a renaming
	})
	if err != nil {
		return time.Time{}, err
	}
	for _, doc := range present {
		t.addKeys(doc)
		t.addRole(doc)
	}
	t.addWebIdentities()

	// Second pass: decide for each change whether the thief has made it.
	return c.VisitIAMHistory(ctx, t.since, t.visit)
}

// addRoot checks whether the stolen name is root's login name. If so, the thief has the root password, and all changes
// by root are suspect until every gateway has a new password. passwords is IAM's record of the root passwords.
func (t *trace) addRoot(ctx context.Context, c *client.Client, passwords iam.Mark) error {
	gateways, err := c.RunningGateways(ctx)
	if err != nil {
		return err
	}
	t.isRoot = slices.ContainsFunc(gateways, func(g *ompb.AnnounceGateway) bool { return g.RootName == t.stolenName })
	if !t.isRoot {
		return nil
	}
	t.findEndOfRootPassword(gateways, passwords)

	byLoginName := t.suspects[0] // added by newTrace
	byLoginName.UntilNs = t.rootPasswordEndNs

	// The operator may have changed the login name along with the password, so also suspect root under any other name.
	byAnyName := &ompb.Suspect{User: ompb.Root, FromNs: t.since.UnixNano(), UntilNs: t.rootPasswordEndNs}
	t.suspects = append(t.suspects, byAnyName)
	return nil
}

// findEndOfRootPassword sets t.rootPasswordEndNs to the time at which the stolen root password stopped working, if that
// is known. Gateways that still accept the password are listed in t.oldGateways. passwords is IAM's record of the root
// passwords.
func (t *trace) findEndOfRootPassword(gateways []*ompb.AnnounceGateway, passwords iam.Mark) {
	for _, gateway := range gateways {
		hasRoot := gateway.RootName != ""
		passwordPredatesCompromise := gateway.RootPasswordNs < t.since.UnixNano()
		if hasRoot && passwordPredatesCompromise {
			t.oldGateways = append(t.oldGateways, gateway.Title())
		}
	}
	if len(t.oldGateways) > 0 {
		return
	}
	if !hasPasswordsOf(passwords, gateways) {
		return // the record is not up to date yet, so its times are still about the stolen password
	}

	// OthersEnded is when the last gateway switched to the newest password. It is zero while the gateways differ.
	if !passwords.OthersEnded.IsZero() {
		t.rootPasswordEndNs = passwords.OthersEnded.UnixNano()
	}
}

// endsWithRootPassword reports whether a suspect's period ends when the stolen root password stopped working.
func (t *trace) endsWithRootPassword(suspect *ompb.Suspect) bool {
	return suspect.UntilNs == t.rootPasswordEndNs
}

// addPerson checks whether the stolen name belongs to a person who signs in through an identity provider. If so, it
// sets t.person and makes that person a suspect. present holds the current IAM documents.
func (t *trace) addPerson(ctx context.Context, c *client.Client, present []client.IAMDocument) error {
	nameInHistory, err := cli.RecordedName(ctx, c, t.stolenName)
	if err != nil {
		return err
	}
	state := iam.StateOf(present)
	if !isWebIdentity(nameInHistory) {
		// The name is taken to mean a user or a key. Remember any people of the same name, to warn the operator.
		t.namesakes = state.PeopleNamed(t.stolenName)
		return nil
	}

	if t.person, err = state.FindPerson(nameInHistory); err != nil {
		return err
	}
	if t.person == nil {
		return nil
	}
	// The history has two names for the person. It uses the provider's id (WebIdentity) until the store learns the
	// person's readable name (Actor).
	for _, name := range []string{t.person.Actor, t.person.WebIdentity} {
		t.suspects = append(t.suspects, &ompb.Suspect{User: name, FromNs: t.since.UnixNano()})
	}
	return nil
}

// hasPasswordsOf reports whether IAM's record of the root passwords includes the current password of every gateway.
// The record can lag behind, because a gateway adds its password only shortly after it has started.
func hasPasswordsOf(record iam.Mark, gateways []*ompb.AnnounceGateway) bool {
	// A gateway identifies its password by the time at which that password was first used.
	isRecorded := map[int64]bool{}
	for _, firstUse := range record.FirstUses {
		isRecorded[firstUse.UnixNano()] = true
	}
	for _, gateway := range gateways {
		hasRoot := gateway.RootName != ""
		if hasRoot && !isRecorded[gateway.RootPasswordNs] {
			return false
		}
	}
	return true
}

// isWebIdentity relies on the space between provider and subject, which no other kind of name has.
func isWebIdentity(name string) bool { return strings.Contains(name, " ") }

// addKeys adds the access keys in a user's document to t.keyOwners, which lists all keys whose secrets IAM has stored.
// If the user is the stolen one, the thief is assumed to know all these keys. Other kinds of documents are ignored.
func (t *trace) addKeys(doc client.IAMDocument) {
	userName, isUser := strings.CutPrefix(doc.Name, userPrefix)
	if !isUser || len(doc.Content) == 0 {
		return
	}
	user := parse(doc)

	// A user's name is an access key too, with the password as its secret. IAM does not store root's password, though.
	if !user.OfRoot {
		t.keyOwners[userName] = userName
	}
	for _, key := range doc.Keys {
		t.keyOwners[key.ID] = userName
	}

	if userName == t.stolenName {
		t.stolenUserID = user.stableID // identifies the user even after a renaming
		for _, key := range doc.Keys {
			t.noteKnownToThief(key.ID, t.since.UnixNano())
		}
	}
}

// noteNewSecret updates which access keys the thief knows, after author has given accessKey a new secret.
func (t *trace) noteNewSecret(accessKey string, author *ompb.Author, byThief bool) {
	if byThief {
		t.noteKnownToThief(accessKey, author.DateNs)
		return
	}

	// A new secret does not clear a credential that the operator has reported as stolen: the author may be the thief
	// under another name, and is listed for the operator to check. For root, that suspicion ends with the stolen
	// password.
	isStolenKey := accessKey == t.stolenName
	belongsToStolenUser := t.keyOwners[accessKey] == t.stolenName
	isReportedStolen := isStolenKey || belongsToStolenUser
	rootIsSafeAgain := t.rootPasswordEndNs != 0 && author.DateNs >= t.rootPasswordEndNs
	if isReportedStolen && !rootIsSafeAgain {
		t.issuers = append(t.issuers, author)
		return
	}

	// A legitimate user has replaced the secret. If the thief knew the old secret, the suspicion ends here.
	if suspect := t.exposedKeys[accessKey]; suspect != nil {
		suspect.UntilNs = author.DateNs
		delete(t.exposedKeys, accessKey)
	}
}

// visit adds the next change in the history of IAM to the trace. Suspicion spreads: if a suspect creates an access key,
// for example, that key becomes a suspect too.
func (t *trace) visit(author *ompb.Author, change *ompb.IAMChange) {
	byThief := t.suspects.Include(author)
	for _, accessKey := range change.NewSecrets {
		t.noteNewSecret(accessKey, author, byThief)
	}

	documentName := change.After.GetName()
	if documentName == "" { // only secrets have changed
		return
	}
	if byThief && documentName == iam.ExportMark { // the thief has exported IAM, which reveals all secrets
		t.exported = true
		for accessKey := range t.keyOwners {
			t.noteKnownToThief(accessKey, author.DateNs)
		}
		return
	}

	entityHistory := t.noteChange(author, change, byThief)
	if byThief {
		t.noteTrustEdit(documentName, author.DateNs)
	} else if entityHistory.changedByThief {
		t.noteRepair(documentName, author.DateNs)
	}
}

// noteTrustEdit is called when the thief edits an IAM document. If that is a role or an identity provider, the edit may
// let the thief begin sessions under other names, so those names become suspects.
func (t *trace) noteTrustEdit(documentName string, editedNs int64) {
	if !grantsSessions(documentName) {
		return
	}
	if isFirstEdit := t.trustChanged.IsZero(); isFirstEdit {
		t.suspects = append(t.suspects, &ompb.Suspect{User: ompb.AnyWebIdentity, FromNs: editedNs})
	}
	t.suspectEditedRole(documentName, editedNs)
	t.trustChanged = time.Unix(0, editedNs) // tells endRoleSessions that the thief may have gained a session
}

// noteRepair is called when a legitimate user edits an IAM document that the thief has changed before.
//
// That matters only for an identity provider. Unlike a role, a provider cannot be disabled, so the thief could begin
// sessions right until the repair. Advancing t.trustChanged makes the plan end those sessions.
func (t *trace) noteRepair(documentName string, repairedNs int64) {
	if strings.HasPrefix(documentName, providerPrefix) {
		t.trustChanged = time.Unix(0, repairedNs)
	}
}

// grantsSessions reports whether the document with this name decides who may begin sessions of roles.
func grantsSessions(name string) bool {
	return strings.HasPrefix(name, ompb.RolePrefix) || strings.HasPrefix(name, providerPrefix)
}

// noteKnownToThief notes that the thief knows the secret of an access key from a time on.
func (t *trace) noteKnownToThief(accessKey string, fromNs int64) {
	if t.exposedKeys[accessKey] == nil {
		t.exposedKeys[accessKey] = &ompb.Suspect{AccessKey: accessKey, FromNs: fromNs}
		t.suspects = append(t.suspects, t.exposedKeys[accessKey])
	}
}

// allowForCachedSecrets extends the period of each suspect whose secret was replaced. Gateways cache secrets, so the
// thief could use the old secret for up to secretLag longer. The root password is not cached.
func (t *trace) allowForCachedSecrets() {
	for _, suspect := range t.suspects {
		wasReplaced := suspect.UntilNs != 0
		if wasReplaced && !t.endsWithRootPassword(suspect) {
			suspect.UntilNs += int64(secretLag)
		}
	}
}

// suspectsInBuckets returns the callers whose changes in buckets count as the thief's. That includes anonymous callers,
// because a thief who has made a bucket public needs no key there.
func (t *trace) suspectsInBuckets() ompb.Suspects {
	anonymous := &ompb.Suspect{FromNs: t.since.UnixNano()}
	return append(t.suspects, anonymous)
}
