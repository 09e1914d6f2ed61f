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
	stolenName string
	since      time.Time
	stolenUser string // the entity.id of the user with that name, which the thief may have changed
	suspects   ompb.Suspects
	owners     map[string]string        // the users of all access keys that have existed since the compromise
	known      map[string]*ompb.Suspect // by access key: the thief has chosen or read its present secret
	entities   map[string]*history      // by entity.id: the entities that have changed since the compromise
	deleted    map[deletion]entity      // see addDeletion
	issuers    []*ompb.Author           // who has given the stolen name a secret since the compromise
	exported   bool                     // the thief has read all secrets
	// trustChanged is the time of the thief's last change of a role or an identity provider.
	trustChanged time.Time

	isRole bool      // see addRole
	web    webAccess // see addWebIdentities
	person *iam.Mark // see addPerson
	isRoot bool      // see addRoot

	namesakes []iam.Mark // the people who have the stolen name, if a user or a key has it too

	oldGateways []string // which still have the stolen root password
	rootEndedNs int64    // since when no gateway accepts the stolen root password; 0: one may still do so
}

// newTrace begins a trace whose only suspect is the stolen name, from the time since on. The history records a web
// identity as the user of a change. Any other name is first taken for an access key.
func newTrace(name string, since time.Time) *trace {
	stolen := &ompb.Suspect{AccessKey: name, FromNs: since.UnixNano()}
	if isWebIdentity(name) {
		stolen = &ompb.Suspect{User: name, FromNs: since.UnixNano()}
	}
	return &trace{
		stolenName: name, since: since, suspects: ompb.Suspects{stolen}, owners: map[string]string{},
		known: map[string]*ompb.Suspect{}, entities: map[string]*history{}, deleted: map[deletion]entity{},
	}
}

// follow fills the trace from the history of IAM, and returns the time at which that history begins. It reads the
// history twice, because a key may have been used before the first change that names its user: the first pass collects
// keys and roles, and the second one decides which changes are the thief's.
func (t *trace) follow(ctx context.Context, c *client.Client, present []client.IAMDocument) (time.Time, error) {
	if err := t.addPerson(ctx, c, present); err != nil {
		return time.Time{}, err
	}
	_, err := c.VisitIAMHistory(ctx, t.since, func(by *ompb.Author, change *ompb.IAMChange) {
		before := client.IAMDocumentFrom(change.Before)
		t.addKeys(before)
		t.addRole(before)
		t.addDeletion(by, change)
	})
	if err != nil {
		return time.Time{}, err
	}
	for _, d := range present {
		t.addKeys(d)
		t.addRole(d)
	}
	t.addWebIdentities()
	return c.VisitIAMHistory(ctx, t.since, t.visit)
}

// addRoot traces a stolen root password. It does nothing unless the stolen name is root's login name.
// Root's changes become suspect until the last gateway gets a new password. Their login name does not matter, because
// the operator may have changed it too. mark is IAM's record of the root passwords.
func (t *trace) addRoot(ctx context.Context, c *client.Client, mark iam.Mark) error {
	gateways, err := c.RunningGateways(ctx)
	if err != nil {
		return err
	}
	t.isRoot = slices.ContainsFunc(gateways, func(g *ompb.AnnounceGateway) bool { return g.RootName == t.stolenName })
	if !t.isRoot {
		return nil
	}
	for _, g := range gateways {
		// A password that was set before the compromise is the stolen one.
		if g.RootName != "" && g.RootPasswordNs < t.since.UnixNano() {
			t.oldGateways = append(t.oldGateways, g.Title())
		}
	}
	// The thief is locked out only when no gateway has the stolen password any more.
	// mark.OthersEnded is that time, once the mark has recorded the present password of each gateway.
	allHaveNewPassword := len(t.oldGateways) == 0 && hasPasswordsOf(mark, gateways)
	if allHaveNewPassword && !mark.OthersEnded.IsZero() {
		t.rootEndedNs = mark.OthersEnded.UnixNano()
	}
	t.suspects[0].UntilNs = t.rootEndedNs // the first suspect is always the stolen name itself
	t.suspects = append(t.suspects, &ompb.Suspect{User: ompb.Root, FromNs: t.since.UnixNano(), UntilNs: t.rootEndedNs})
	return nil
}

// addPerson suspects a person from an identity provider, if the stolen name is a person's.
func (t *trace) addPerson(ctx context.Context, c *client.Client, present []client.IAMDocument) error {
	recorded, err := cli.RecordedName(ctx, c, t.stolenName)
	if err != nil || !isWebIdentity(recorded) {
		// A user or a key takes precedence over people with the same name. SignIns warns of those people.
		t.namesakes = iam.StateOf(present).PeopleNamed(t.stolenName)
		return err
	}
	if t.person, err = iam.StateOf(present).FindPerson(recorded); err != nil {
		return err
	}
	if t.person == nil {
		return nil
	}
	// Changes from before the store knew the person's name are recorded under the web identity.
	for _, name := range []string{t.person.Actor, t.person.WebIdentity} {
		t.suspects = append(t.suspects, &ompb.Suspect{User: name, FromNs: t.since.UnixNano()})
	}
	return nil
}

// hasPasswordsOf reports whether the root mark knows the password of each gateway. A gateway records its password
// shortly after its start. Until then, the times in the mark are those of the stolen password.
func hasPasswordsOf(mark iam.Mark, gateways []*ompb.AnnounceGateway) bool {
	recorded := map[int64]bool{}
	for _, firstUse := range mark.FirstUses {
		recorded[firstUse.UnixNano()] = true
	}
	return !slices.ContainsFunc(gateways, func(g *ompb.AnnounceGateway) bool {
		return g.RootName != "" && !recorded[g.RootPasswordNs]
	})
}

// isWebIdentity relies on the space between provider and subject, which no other kind of name has.
func isWebIdentity(name string) bool { return strings.Contains(name, " ") }

// addKeys records the owner of each access key in a user's document. A user's name is an access key too. All keys of
// the stolen user count as known to the thief.
func (t *trace) addKeys(d client.IAMDocument) {
	user, ok := strings.CutPrefix(d.Name, userPrefix)
	if !ok || len(d.Content) == 0 {
		return
	}
	// The keys in t.owners are those that an export of IAM reveals. Root's name is not among them, because IAM does not
	// store the root password.
	if !parse(d).OfRoot {
		t.owners[user] = user
	}
	if user == t.stolenName {
		t.stolenUser = parse(d).id // the id finds the user even after a renaming
	}
	for _, k := range d.Keys {
		if user == t.stolenName {
			t.noteKnownToThief(k.ID, t.since.UnixNano())
		}
		t.owners[k.ID] = user
	}
}

// noteNewSecret records who knows the secret of an access key after that secret was set.
// by has set it, and hostile says that this author is the thief.
func (t *trace) noteNewSecret(key string, by *ompb.Author, hostile bool) {
	isOfStolenName := key == t.stolenName || t.owners[key] == t.stolenName
	// rootEndedNs is when a stolen root password stopped working. It is 0 in all other cases.
	beforeLockout := t.rootEndedNs == 0 || by.DateNs < t.rootEndedNs
	switch {
	case hostile:
		t.noteKnownToThief(key, by.DateNs)
	// Whoever has given the stolen name a secret may be the thief under another name, so the findings list that author.
	case isOfStolenName && beforeLockout:
		t.issuers = append(t.issuers, by)
	case t.known[key] != nil: // somebody else has replaced a secret that the thief knew
		t.known[key].UntilNs = by.DateNs
		delete(t.known, key)
	}
}

// visit adds the next change in the history of IAM to the trace. Suspicion spreads: if a suspect creates an access key,
// for example, that key becomes a suspect too.
func (t *trace) visit(by *ompb.Author, change *ompb.IAMChange) {
	hostile := t.suspects.Include(by)
	name := change.After.GetName()
	for _, key := range change.NewSecrets {
		t.noteNewSecret(key, by, hostile)
	}
	switch {
	case name == iam.ExportMark && hostile: // an export contains all secrets
		t.exported = true
		for key := range t.owners {
			t.noteKnownToThief(key, by.DateNs)
		}
	case name != "": // a document has changed, and not only a secret
		h := t.noteChange(by, change, hostile)
		isRepair := h.touched && !hostile // somebody else changes what the thief has changed
		if isRepair && strings.HasPrefix(name, providerPrefix) {
			// Unlike a role, a provider cannot be disabled, so the thief could begin sessions until this repair.
			t.trustChanged = time.Unix(0, by.DateNs)
		}
	}
	// With a changed role or identity provider, the thief can begin sessions. The plan ends all sessions unless that
	// was done after t.trustChanged.
	if hostile && grantsSessions(name) {
		if t.trustChanged.IsZero() { // from the first such change on, any web identity may be the thief's
			t.suspects = append(t.suspects, &ompb.Suspect{User: ompb.AnyWebIdentity, FromNs: by.DateNs})
		}
		t.trustChanged = time.Unix(0, by.DateNs)
		t.addOpenedRole(name, by)
	}
}

// grantsSessions reports whether the document with this name decides who may begin sessions of roles.
func grantsSessions(name string) bool {
	return strings.HasPrefix(name, ompb.RolePrefix) || strings.HasPrefix(name, providerPrefix)
}

// noteKnownToThief notes that the thief knows the secret of an access key from a time on.
func (t *trace) noteKnownToThief(accessKey string, fromNs int64) {
	if t.known[accessKey] == nil {
		t.known[accessKey] = &ompb.Suspect{AccessKey: accessKey, FromNs: fromNs}
		t.suspects = append(t.suspects, t.known[accessKey])
	}
}

// suspectsInBuckets returns the callers whose changes in buckets count as the thief's. That includes anonymous callers,
// because a thief who has made a bucket public needs no key there. It also extends the periods in t.suspects.
func (t *trace) suspectsInBuckets() ompb.Suspects {
	for _, s := range t.suspects {
		// UntilNs is when the secret was replaced, or 0. Gateways cache secrets, so the old one works for secretLag
		// longer. They do not cache the root password, which ended at rootEndedNs.
		if s.UntilNs != 0 && s.UntilNs != t.rootEndedNs {
			s.UntilNs += int64(secretLag)
		}
	}
	anonymous := &ompb.Suspect{FromNs: t.since.UnixNano()}
	return append(t.suspects, anonymous)
}
