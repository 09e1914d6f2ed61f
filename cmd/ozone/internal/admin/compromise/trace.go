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
	stolenName     string
	since          time.Time
	stolenUserID   string // the entity.stableID of the user with that name, which the thief may have changed
	suspects       ompb.Suspects
	keyOwners      map[string]string        // the users of all access keys that have existed since the compromise
	exposedKeys    map[string]*ompb.Suspect // by access key: the thief has chosen or read its present secret
	histories      map[string]*history      // by entity.stableID: the entities that have changed since the compromise
	deleted        map[deletion]entity      // see addDeletion
	issuersToCheck []*ompb.Author           // who has given the stolen name a secret since the compromise
	exported       bool                     // the thief has read all secrets
	// lastTrustEdit is when the thief last edited a role or an identity provider, or when such a provider was
	// repaired. It is zero if the thief has edited neither.
	lastTrustEdit time.Time

	roleIsStolen           bool      // see traceStolenRole
	webAccess              webAccess // see addWebIdentities
	stolenPerson           *iam.Mark // see addPerson
	isRootOfRunningGateway bool      // the stolen name is root's login name at a running gateway
	stolenNameIsRoots      bool      // in IAM or its history, as a login name or an access key

	namesakes []iam.Mark // the people who have the stolen name, if a user or a key has it too

	gatewaysWithStolenPassword []string
	rootPasswordEndNs          int64 // since when no gateway accepts the stolen root password; 0: one may still do so
}

// newTrace returns a trace that starts with a single suspect: whoever has acted under stolenName after stolenAt.
func newTrace(stolenName string, stolenAt time.Time) *trace {
	stolen := &ompb.Suspect{FromNs: stolenAt.UnixNano()}
	if isWebIdentity(stolenName) {
		stolen.User = stolenName // the history records an account at an identity provider as a user
	} else {
		// Treat any other name as an access key. That covers users too, because a user's name is the access key that
		// goes with the password.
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

// replayHistory replays the history of IAM since the compromise, and records in t what the thief has changed and
// gained. present holds the current IAM documents. The result is the time at which the stored history begins.
//
// The history is read twice. To judge a change, we must know who owned the access key that made it. But the owner's
// document may appear only later in the history, or only in present.
func (t *trace) replayHistory(ctx context.Context, c *client.Client, present []client.IAMDocument,
	rootPasswordRecord iam.Mark) (time.Time, error) {
	// The stolen name may belong to a person who signs in through an identity provider.
	if err := t.addPerson(ctx, c, present); err != nil {
		return time.Time{}, err
	}

	// First pass: collect the keys and roles from all past and present versions of the documents.
	_, err := c.VisitIAMHistory(ctx, t.since, func(author *ompb.Author, change *ompb.IAMChange) {
		before := client.IAMDocumentFrom(change.Before)
		if author.User == ompb.Root && author.AccessKey == t.stolenName {
			t.stolenNameIsRoots = true
		}
		t.addKeys(before)
		t.traceStolenRole(before)
		t.addDeletion(author, change) // lets the second pass recognize a deletion plus a creation as a renaming
	})
	if err != nil {
		return time.Time{}, err
	}
	for _, doc := range present {
		t.addKeys(doc)
		t.traceStolenRole(doc)
	}
	t.addWebIdentities()

	// If the root password was stolen, the second pass must know until when root's changes are the thief's.
	if err := t.suspectRootIfStolen(ctx, c, rootPasswordRecord); err != nil {
		return time.Time{}, err
	}

	// Second pass: decide for each change whether the thief has made it.
	return c.VisitIAMHistory(ctx, t.since, t.visit)
}

// suspectRootIfStolen checks whether the stolen name is or was root's login name. If so, the thief has the root
// password, and all changes by root are suspect until every gateway has a new password. passwordRecord says when each
// root password was in use.
func (t *trace) suspectRootIfStolen(ctx context.Context, c *client.Client, passwordRecord iam.Mark) error {
	// Root's login name and password are part of each gateway's configuration.
	gateways, err := c.RunningGateways(ctx)
	if err != nil {
		return err
	}
	hasStolenRoot := func(gateway *ompb.AnnounceGateway) bool { return gateway.RootName == t.stolenName }
	t.isRootOfRunningGateway = slices.ContainsFunc(gateways, hasStolenRoot)
	// Any other name of root is either a former login name, or an access key, which does not reveal the password.
	isAccessKey := t.keyOwners[t.stolenName] != ""
	wasLoginName := t.stolenNameIsRoots && !isAccessKey
	if !t.isRootOfRunningGateway && !wasLoginName {
		return nil
	}

	// The suspicion has no end (0) as long as any gateway accepts the stolen password.
	t.gatewaysWithStolenPassword = gatewaysWithPasswordOlderThan(gateways, t.since)
	if len(t.gatewaysWithStolenPassword) == 0 {
		t.rootPasswordEndNs = endOfOldRootPasswords(passwordRecord, gateways)
	}

	underStolenName := t.suspects[0] // added by newTrace
	underStolenName.UntilNs = t.rootPasswordEndNs

	// That suspect matches only one login name. Also cover all other changes that are recorded as root's.
	underAnyName := &ompb.Suspect{User: ompb.Root, FromNs: t.since.UnixNano(), UntilNs: t.rootPasswordEndNs}
	t.suspects = append(t.suspects, underAnyName)
	return nil
}

// gatewaysWithPasswordOlderThan names the gateways whose root password was already in use before the given time.
func gatewaysWithPasswordOlderThan(gateways []*ompb.AnnounceGateway, limit time.Time) (titles []string) {
	for _, gateway := range gateways {
		hasRoot := gateway.RootName != ""
		if hasRoot && gateway.RootPasswordNs < limit.UnixNano() {
			titles = append(titles, gateway.Title())
		}
	}
	return titles
}

// endOfOldRootPasswords returns the time, in Unix nanoseconds, since which all gateways have accepted only the newest
// root password. It returns 0 if no such time is known. record is where the gateways register their root passwords.
func endOfOldRootPasswords(record iam.Mark, gateways []*ompb.AnnounceGateway) int64 {
	// A gateway registers a new password shortly after it starts. Until then, the record describes the previous change.
	if !recordIsUpToDate(record, gateways) {
		return 0
	}

	oldPasswordsEnded := record.OthersEnded
	if oldPasswordsEnded.IsZero() { // the gateways still have different passwords
		return 0
	}
	return oldPasswordsEnded.UnixNano()
}

// endsWithRootPassword reports whether a suspect's period ends when the stolen root password stopped working.
func (t *trace) endsWithRootPassword(suspect *ompb.Suspect) bool {
	return suspect.UntilNs == t.rootPasswordEndNs
}

// addPerson checks whether the stolen name belongs to a person who signs in through an identity provider. If so, it
// makes that person a suspect. present holds the current IAM documents.
func (t *trace) addPerson(ctx context.Context, c *client.Client, present []client.IAMDocument) error {
	// t.stolenName is what the operator has typed. Expand an abbreviation such as "ann" to "ann (id.example.com)".
	fullName, err := cli.RecordedName(ctx, c, t.stolenName)
	if err != nil {
		return err
	}
	state := iam.StateOf(present)
	if isPerson := isWebIdentity(fullName); !isPerson {
		// The name is taken to mean a user or a key. Remember any people of the same name, to warn the operator.
		t.namesakes = state.PeopleNamed(t.stolenName)
		return nil
	}

	if t.stolenPerson, err = state.FindPerson(fullName); err != nil {
		return err
	}
	if t.stolenPerson == nil {
		return nil // IAM has no record of this person, so t.stolenName remains the only suspect
	}

	// A person's changes are recorded under the provider's id until the store learns a readable name. Suspect both.
	readableName := t.stolenPerson.Actor
	idAtProvider := t.stolenPerson.WebIdentity
	for _, name := range []string{readableName, idAtProvider} {
		t.suspects = append(t.suspects, &ompb.Suspect{User: name, FromNs: t.since.UnixNano()})
	}
	return nil
}

// recordIsUpToDate reports whether IAM's record of the root passwords includes the current password of every gateway.
// The record can lag behind, because a gateway adds its password only shortly after it has started.
func recordIsUpToDate(record iam.Mark, gateways []*ompb.AnnounceGateway) bool {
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

// isWebIdentity reports whether name refers to an account at an identity provider, as in "PROVIDER SUBJECT" or
// "ann (id.example.com)". No other kind of name contains a space.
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
	if !user.isRoot() {
		t.keyOwners[userName] = userName
	}
	for _, key := range doc.Keys {
		t.keyOwners[key.ID] = userName
	}

	if userName == t.stolenName {
		t.stolenUserID = user.stableID // identifies the user even after a renaming
		if user.isRoot() {
			t.stolenNameIsRoots = true
		}

		// The user's name has been a suspect since newTrace, so only the other keys need adding.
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

	// A key that the operator has reported as stolen stays suspect even with a new secret, because the author could be
	// the thief under another name. The operator is asked to check that.
	if t.isReportedStolen(accessKey, author.DateNs) {
		t.issuersToCheck = append(t.issuersToCheck, author)
		return
	}

	// A legitimate user has replaced the secret. If the thief knew the old secret, the suspicion ends here.
	if suspect := t.exposedKeys[accessKey]; suspect != nil {
		suspect.UntilNs = author.DateNs
		delete(t.exposedKeys, accessKey)
	}
}

// isReportedStolen reports whether the operator's report of a stolen credential covers accessKey at the time atNs.
func (t *trace) isReportedStolen(accessKey string, atNs int64) bool {
	// If the report is about the root password, it covers only the time until that password was replaced. For all other
	// reports, rootPasswordEndNs is 0.
	if t.rootPasswordEndNs != 0 && atNs >= t.rootPasswordEndNs {
		return false
	}
	// The operator can name either a single key, or a user with all the user's keys.
	return accessKey == t.stolenName || t.keyOwners[accessKey] == t.stolenName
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
	// Roles and identity providers decide who may begin a session. By editing them, the thief can gain sessions,
	// perhaps until somebody repairs the edit. Track that period, so that those sessions can be ended.
	if !isRoleOrProvider(documentName) {
		return
	}
	if byThief {
		t.noteTrustEdit(documentName, author.DateNs)
	} else if entityHistory.changedByThief {
		t.noteRepair(documentName, author.DateNs)
	}
}

// noteTrustEdit records that the thief has edited a role or an identity provider. The edit may let the thief begin
// sessions under other names, so those names become suspects.
func (t *trace) noteTrustEdit(documentName string, editedNs int64) {
	// From the first such edit on, anybody who signs in through an identity provider could be the thief.
	isFirstEdit := t.lastTrustEdit.IsZero()
	if isFirstEdit {
		t.suspects = append(t.suspects, &ompb.Suspect{User: ompb.AnyWebIdentity, FromNs: editedNs})
	}
	t.suspectEditedRole(documentName, editedNs)

	// Remember the latest edit. The plan uses its time to tell whether sessions of roles still have to be ended.
	t.lastTrustEdit = time.Unix(0, editedNs)
}

// noteRepair records that a legitimate user has edited a role or an identity provider that the thief had changed.
//
// That matters only for a provider. Unlike a role, a provider cannot be disabled, so the thief could begin sessions
// right until the repair. The plan will end all sessions that began up to t.lastTrustEdit.
func (t *trace) noteRepair(documentName string, repairedNs int64) {
	if strings.HasPrefix(documentName, providerPrefix) {
		t.lastTrustEdit = time.Unix(0, repairedNs)
	}
}

// isRoleOrProvider reports whether the IAM document with this name describes a role or an identity provider.
func isRoleOrProvider(name string) bool {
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
