package compromise

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// GatewayLag is the time after which the gateways have read a change of IAM.
const GatewayLag = 3 * time.Second

const documentsPerRequest = 20

// Plan is what remains to be disabled. An administrator can enable all of it again.
type Plan struct {
	Steps     []string  // for people; none: nothing remains
	Disabled  []string  // the credentials of the thief that are disabled already
	KnownFrom time.Time // the history has no earlier changes

	trace        *trace
	suspects     ompb.Suspects // whose changes in buckets are the thief's
	version      uint64
	present      map[string]client.IAMDocument
	documents    []client.IAMDocument
	entities     []entity // as they are once the plan is carried out
	exposedUsers []string // the users whose own secret the thief knows
}

// NewPlan works out how to lock out a thief who has stolen a credential. It changes nothing in the store.
//
// stolenName names the credential: a user, an access key, a role or a web identity. Everything that was done under that
// name after stolenAt counts as the thief's work. revocationStart is when the operator started "ozone admin revoke".
func NewPlan(ctx context.Context, c *client.Client, stolenName string,
	stolenAt, revocationStart time.Time) (*Plan, error) {
	const allDocuments = 0 // instead of only the changes after some version
	state, err := c.IAM(ctx, allDocuments)
	if err != nil {
		return nil, err
	}
	t := newTrace(stolenName, stolenAt)
	p := &Plan{trace: t, version: state.Version, present: map[string]client.IAMDocument{}}
	for _, doc := range state.Documents {
		p.present[doc.Name] = doc
	}

	// Find out which further credentials the thief has gained.
	rootPasswords := parse(p.present[iam.RootMark]).mark
	if err := t.addRoot(ctx, c, rootPasswords); err != nil {
		return nil, err
	}
	historyStart, err := t.follow(ctx, c, state.Documents)
	if err != nil {
		return nil, err
	}
	p.KnownFrom = historyStart
	if err := p.addUsers(ctx, c); err != nil {
		return nil, err
	}

	// Plan the steps that disable those credentials.
	for _, name := range slices.Sorted(maps.Keys(p.present)) {
		p.addDocument(p.present[name])
	}
	sessionCutoff := parse(p.present[iam.RoleSessionsMark]).mark
	p.endRoleSessions(revocationStart, sessionCutoff)

	// Keep the suspects for the later search for the thief's changes in buckets.
	t.allowForCachedSecrets()
	p.suspects = t.suspectsInBuckets()
	return p, nil
}

// RootPasswordReplaced returns since when the changes of root are no longer the thief's, if there is such a time.
func (p *Plan) RootPasswordReplaced() (time.Time, bool) {
	return time.Unix(0, p.trace.rootPasswordEndNs), p.trace.rootPasswordEndNs != 0
}

// HasUsed reports whether the thief may have acted as a user with an access key, which may be "", at any time.
func (p *Plan) HasUsed(user, accessKey string) bool { return len(p.suspectsFor(user, accessKey)) > 0 }

// UsedUntil returns the time at which a new root password stopped the thief from acting as user with accessKey. It
// returns the zero time if the root password has not been replaced, or if the thief's access did not end with it.
//
// The result is meaningful only if HasUsed is true for the same arguments.
func (p *Plan) UsedUntil(user, accessKey string) time.Time {
	replacedAt, isReplaced := p.RootPasswordReplaced()
	if !isReplaced {
		return time.Time{}
	}
	for _, suspect := range p.suspectsFor(user, accessKey) {
		if !p.trace.endsWithRootPassword(suspect) {
			return time.Time{}
		}
	}
	return replacedAt
}

// suspectsFor returns the suspects that match a user and an access key, regardless of the time.
func (p *Plan) suspectsFor(user, accessKey string) ompb.Suspects {
	if user == identity.Anonymous { // the history records anonymous callers without a name
		user = ""
	}
	var matching ompb.Suspects
	for _, suspect := range p.suspects {
		if matchesAtSomeTime(suspect, user, accessKey) {
			matching = append(matching, suspect)
		}
	}
	return matching
}

// matchesAtSomeTime reports whether a change by user with accessKey would be blamed on suspect, if the change were made
// during the period of suspicion.
func matchesAtSomeTime(suspect *ompb.Suspect, user, accessKey string) bool {
	atStartOfPeriod := &ompb.Author{User: user, AccessKey: accessKey, DateNs: suspect.FromNs}
	return ompb.Suspects{suspect}.Include(atStartOfPeriod)
}

// addUsers calls addUser for every user of the store.
func (p *Plan) addUsers(ctx context.Context, c *client.Client) error {
	const pageSize = 1000
	after := ""
	for {
		page, more, err := c.ListUsers(ctx, "", after, pageSize)
		if err != nil {
			return err
		}
		for _, user := range page {
			p.addUser(user)
			after = user.Name
		}
		if !more {
			return nil
		}
	}
}

// addUser records whether the thief knows a user's secret, and makes sure that the plan has a document for the user.
func (p *Plan) addUser(user client.User) {
	// The access key that goes with a user's own secret is the user's name.
	if user.HasSecret && p.trace.exposedKeys[user.Name] != nil {
		p.exposedUsers = append(p.exposedUsers, user.Name)
	}

	// The plan disables a user by editing the user's IAM document. Users that were created with "ozone s3" may have no
	// document yet, so they get a default document.
	name := userPrefix + user.Name
	if _, hasDocument := p.present[name]; !hasDocument {
		p.present[name] = client.IAMDocument{Name: name, Content: encode(iam.PlainUser(user))}
	}
}

func (p *Plan) step(format string, args ...any) {
	p.Steps = append(p.Steps, fmt.Sprintf(format, args...))
}

// addDocument plans how to lock the thief out of one IAM entity, such as a user or a role. If the entity has to change,
// the edited document is queued in p.documents for CarryOut to store.
func (p *Plan) addDocument(doc client.IAMDocument) {
	edited := parse(doc)
	isStolenUser := p.trace.isStolenUser(doc.Name, edited)

	changed := p.deactivateExposedKeys(&edited, isStolenUser)
	if why := p.whyDisable(edited, isStolenUser); why != "" {
		if edited.isDisabled() {
			p.Disabled = append(p.Disabled, edited.title()) // nothing to do, but the operator is told
		} else {
			p.step("%s: disable, because %s", edited.title(), why)
			edited.disable()
			changed = true
		}
	}

	p.entities = append(p.entities, edited)
	if changed {
		update := client.IAMDocument{Name: doc.Name, Content: edited.content(), Keys: edited.AccessKeys}
		p.documents = append(p.documents, update)
	}
}

// isStolenUser reports whether an IAM entity is the user whom the operator has reported as compromised.
func (t *trace) isStolenUser(documentName string, candidate entity) bool {
	// Root is no ordinary user. Its entity only holds additional access keys, and the thief of its password is locked
	// out by a new password.
	if candidate.OfRoot {
		return false
	}
	// Compare the id too, because the thief may have renamed the user.
	return documentName == userPrefix+t.stolenName || candidate.stableID == t.stolenUserID
}

// deactivateExposedKeys deactivates those access keys of owner whose secrets the thief knows, and adds a step to the
// plan for each key. It reports whether it has changed owner.
//
// The stolen user loses all keys. Disabling that user is not enough, because a new password enables the user again.
func (p *Plan) deactivateExposedKeys(owner *entity, isStolenUser bool) (changed bool) {
	for i, key := range owner.AccessKeys {
		isExposed := key.ID == p.trace.stolenName || p.trace.exposedKeys[key.ID] != nil
		if !isStolenUser && !isExposed {
			continue
		}

		// A new root password suspends root's keys: they become inactive and are listed in EndedKeys. The store then
		// suggests enabling them again, so an exposed key is not safe until it is off that list.
		isOnlySuspended := slices.Contains(owner.EndedKeys, key.ID)
		if key.Inactive && !isOnlySuspended {
			p.Disabled = append(p.Disabled, "access key "+key.ID) // reported as "disabled already"
			continue
		}

		p.step("%s: deactivate the access key %s", owner.title(), key.ID)
		owner.AccessKeys[i].Inactive = true
		owner.EndedKeys = slices.DeleteFunc(owner.EndedKeys, func(id string) bool { return id == key.ID })
		changed = true
	}
	return changed
}

// whyDisable returns the reason for disabling an IAM entity, or "" if the entity can stay enabled. The reason is shown
// to the operator: "you" is the operator, and "the key" is the stolen credential.
func (p *Plan) whyDisable(candidate entity, isStolenUser bool) string {
	changes := cmp.Or(p.trace.histories[candidate.stableID], &history{})
	switch {
	case p.trace.isStolenPerson(candidate):
		return "you have named this person"
	case candidate.OfRoot: // not a real user, only the holder of root's additional access keys
		return ""
	case candidate.Kind != iam.User && candidate.Kind != iam.Role:
		return ""
	case isStolenUser:
		return "you have named it"
	case changes.createdByThief:
		return "the key has created it"
	case candidate.Kind == iam.User && slices.Contains(p.exposedUsers, candidate.Name):
		return "the key has set or read its password"
	case changes.thiefAlteredTrust(candidate):
		return "the key has changed who may assume it"
	}
	return ""
}

// isStolenPerson reports whether an IAM entity is the person whose account at an identity provider was compromised.
func (t *trace) isStolenPerson(candidate entity) bool {
	return t.person != nil && t.person.WebIdentity == candidate.mark.WebIdentity
}

// thiefAlteredTrust reports whether the current trust policy of a role, which says who may assume the role, differs
// from a policy that the thief has overwritten.
func (h *history) thiefAlteredTrust(role entity) bool {
	overwrittenPolicies := h.ledgers[item{kind: trustItem}]
	currentPolicy := role.PermanentTrust() // in the same form: with ids instead of names
	_, differs := overwrittenPolicies.Earlier(currentPolicy)
	return differs
}

func (e entity) isDisabled() bool {
	_, isRevoked := iam.RevokedTrust(e.Trust)
	return e.Disabled || isRevoked
}

func (e *entity) disable() {
	if e.Kind == iam.Role {
		e.Trust, _ = iam.RevokedTrust(e.Trust)
	} else {
		e.Disabled = true
	}
}

// content encodes an edited entity as the content of its IAM document.
func (e entity) content() []byte {
	if e.Kind != personKind {
		return encode(e.Identity)
	}

	// People who sign in through an identity provider are stored in another format, iam.Mark.
	person := e.mark
	person.Disabled = e.Disabled
	person.Time = time.Now() // gateways refuse the person's sessions that began before this time
	return encode(person)
}

// endRoleSessions adds a step that ends the sessions of all roles, if the thief may hold such a session.
//
// Disabling a role is not enough: its sessions stay valid, and can assume other roles. However, gateways refuse all
// sessions that began before the time in the IAM document cutoff. The step moves that time forward.
func (p *Plan) endRoleSessions(revocationStart time.Time, cutoff iam.Mark) {
	lastChance, reason := p.trace.lastChanceOfSession(revocationStart)
	mayHoldSession := !lastChance.IsZero() && lastChance.After(sessionsLastEnded(cutoff))
	disablesRole := slices.ContainsFunc(p.documents, func(d client.IAMDocument) bool { return grantsSessions(d.Name) })
	if !disablesRole && !mayHoldSession {
		return
	}

	end := time.Now()
	if lastChance.After(end) {
		end = lastChance
	}
	// Gateways keep issuing sessions until they have read our changes. The cutoff must cover those sessions too.
	cutoff.Time = end.Add(GatewayLag)
	p.step("all roles: end the sessions, because the key %s", reason)
	p.documents = append(p.documents, client.IAMDocument{Name: iam.RoleSessionsMark, Content: encode(cutoff)})
}

// sessionsLastEnded returns when endRoleSessions last wrote the document cutoff, which it dates ahead by GatewayLag.
func sessionsLastEnded(cutoff iam.Mark) time.Time { return cutoff.Time.Add(-GatewayLag) }

// lastChanceOfSession returns the last time at which the thief could gain a session of a role, or the zero time if
// that was never possible. reason completes the message "end the sessions, because the key ...".
func (t *trace) lastChanceOfSession(revocationStart time.Time) (_ time.Time, reason string) {
	// The thief of a role could use its session to begin further sessions, right until the operator stepped in.
	if t.roleIsStolen && t.trustChanged.Before(revocationStart) {
		return revocationStart, "may have used one to begin others"
	}
	return t.trustChanged, "has changed a role or an identity provider"
}

func encode(entity any) []byte {
	content, _ := json.Marshal(entity) // the documents of IAM have nothing that could fail
	return content
}

// CarryOut makes the changes. A document that om refuses does not keep the others from being stored: refused has a
// sentence for each such document. The error is ozerr.PreconditionFailed if IAM has changed meanwhile, so that the rest
// needs a new plan. After any other error, the remaining documents are still sent.
func (p *Plan) CarryOut(ctx context.Context, c *client.Client) (refused []string, firstErr error) {
	batches := slices.Collect(slices.Chunk(p.documents, documentsPerRequest))
	for len(batches) > 0 {
		batch := batches[0]
		batches = batches[1:]
		version, err := c.DisableInIAM(ctx, p.version, batch)
		switch {
		case err == nil:
			p.version = version
		case errors.Is(err, ozerr.PreconditionFailed):
			return refused, err
		case !errors.Is(err, ozerr.InvalidArgument): // only InvalidArgument means that om has refused a document
			firstErr = cmp.Or(firstErr, err)
		case len(batch) > 1: // om does not say which document it has refused
			oneByOne := slices.Collect(slices.Chunk(batch, 1))
			batches = slices.Concat(oneByOne, batches)
		default:
			refused = append(refused, fmt.Sprintf("%s cannot be disabled (%v)", parse(batch[0]).title(), err))
		}
	}
	return refused, firstErr
}

// Changes returns how many users, roles and other documents the plan changes.
func (p *Plan) Changes() int { return len(p.documents) }
