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
	Steps           []string  // for people; none: nothing remains
	AlreadyDisabled []string  // the credentials of the thief that are disabled already
	KnownFrom       time.Time // the history has no earlier changes

	trace        *trace
	suspects     ompb.Suspects // whose changes in buckets are the thief's
	version      uint64
	present      map[string]client.IAMDocument
	updates      []client.IAMDocument
	entities     []entity // as they are once the plan is carried out
	exposedUsers []string // the users whose own secret the thief knows
}

// NewPlan works out how to lock out a thief who has stolen a credential. It changes nothing in the store.
//
// stolenName names the credential: a user, an access key, a role or a web identity. Everything that was done under that
// name after stolenAt counts as the thief's work. revocationStart is when the operator started "ozone admin revoke".
func NewPlan(ctx context.Context, c *client.Client, stolenName string,
	stolenAt, revocationStart time.Time) (*Plan, error) {
	// IAM stores one document for each user, role, policy and so on.
	const allDocuments = 0 // instead of only the changes after some version
	state, err := c.IAM(ctx, allDocuments)
	if err != nil {
		return nil, err
	}
	p := &Plan{trace: newTrace(stolenName, stolenAt), version: state.Version, present: map[string]client.IAMDocument{}}
	for _, doc := range state.Documents {
		p.present[doc.Name] = doc
	}

	if err := p.findCompromisedCredentials(ctx, c, state.Documents); err != nil {
		return nil, err
	}

	// Plan the steps that disable those credentials.
	for _, name := range slices.Sorted(maps.Keys(p.present)) {
		p.planLockout(p.present[name])
	}
	p.endRoleSessions(revocationStart)

	// A later search of the buckets needs to know which credentials the thief could use, and until when. Gateways cache
	// secrets, so a secret remained usable for a short while after it was replaced.
	p.trace.allowForCachedSecrets()
	p.suspects = p.trace.suspectsInBuckets()
	return p, nil
}

// findCompromisedCredentials starts from the stolen credential, and records in the plan which further credentials its
// thief has gained. documents is the current content of IAM.
func (p *Plan) findCompromisedCredentials(ctx context.Context, c *client.Client, documents []client.IAMDocument) error {
	historyStart, err := p.trace.replayHistory(ctx, c, documents, p.rootPasswordRecord())
	if err != nil {
		return err
	}
	p.KnownFrom = historyStart

	// The replay has shown which secrets the thief knows. Find the users to whom they belong.
	return p.addUsers(ctx, c)
}

// rootPasswordRecord returns IAM's record of when each root password was in use.
func (p *Plan) rootPasswordRecord() iam.Mark { return parse(p.present[iam.RootMark]).mark }

// RootPasswordReplaced returns the time at which the stolen root password stopped working. It returns false if the
// stolen credential is not the root password, or if a gateway may still accept that password.
func (p *Plan) RootPasswordReplaced() (time.Time, bool) {
	return time.Unix(0, p.trace.rootPasswordEndNs), p.trace.rootPasswordEndNs != 0
}

// IsSuspect reports whether the thief may at some time have acted as user with accessKey. accessKey is "" for a caller
// who has no key.
func (p *Plan) IsSuspect(user, accessKey string) bool { return len(p.suspectsFor(user, accessKey)) > 0 }

// IsSuspectKey reports whether the thief may have had an access key itself, and not just a session that the key began.
func (p *Plan) IsSuspectKey(accessKey string) bool {
	const noUser = "" // so that only the key can cause a match
	return accessKey != "" && p.IsSuspect(noUser, accessKey)
}

// SuspectUntil returns the time from which a compromised user and access key can be trusted again, or the zero time if
// they are still under suspicion. The only event that counts here is the replacement of a stolen root password.
func (p *Plan) SuspectUntil(user, accessKey string) time.Time {
	replacedAt, isReplaced := p.RootPasswordReplaced()
	if !isReplaced {
		return time.Time{}
	}

	// There can be several grounds for suspicion. For example, the thief may have used the root password to create an
	// access key for root. A new password does not clear that key.
	for _, suspicion := range p.suspectsFor(user, accessKey) {
		if !p.trace.endsWithRootPassword(suspicion) {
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

func (p *Plan) addStep(format string, args ...any) {
	p.Steps = append(p.Steps, fmt.Sprintf(format, args...))
}

// planLockout plans how to lock the thief out of one IAM entity, such as a user or a role. If the entity has to change,
// the edited document is queued in p.updates for CarryOut to store.
func (p *Plan) planLockout(doc client.IAMDocument) {
	edited := parse(doc)
	isStolenUser := p.trace.isStolenUser(doc.Name, edited)

	changed := p.deactivateExposedKeys(&edited, isStolenUser)
	if why := p.whyDisable(edited, isStolenUser); why != "" {
		if edited.isDisabled() {
			p.AlreadyDisabled = append(p.AlreadyDisabled, edited.title()) // nothing to do, but the operator is told
		} else {
			p.addStep("%s: disable, because %s", edited.title(), why)
			edited.disable()
			changed = true
		}
	}

	p.entities = append(p.entities, edited)
	if changed {
		update := client.IAMDocument{Name: doc.Name, Content: edited.content(), Keys: edited.AccessKeys}
		p.updates = append(p.updates, update)
	}
}

// isStolenUser reports whether an IAM entity is the user whom the operator has reported as compromised.
func (t *trace) isStolenUser(documentName string, candidate entity) bool {
	// Root is no ordinary user. Its entity only holds additional access keys, and the thief of its password is locked
	// out by a new password.
	if candidate.isRoot() {
		return false
	}
	// Compare the id too, because the thief may have renamed the user.
	return documentName == userPrefix+t.stolenName || candidate.stableID == t.stolenUserID
}

// deactivateExposedKeys deactivates those access keys of owner whose secrets the thief knows, and adds a step to the
// plan for each key. It reports whether it has changed owner.
//
// The stolen user loses all keys. Disabling that user is not enough, because it will be enabled with a new password.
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
			p.AlreadyDisabled = append(p.AlreadyDisabled, "access key "+key.ID)
			continue
		}

		p.addStep("%s: deactivate the access key %s", owner.title(), key.ID)
		owner.AccessKeys[i].Inactive = true
		owner.EndedKeys = slices.DeleteFunc(owner.EndedKeys, func(id string) bool { return id == key.ID })
		changed = true
	}
	return changed
}

// whyDisable returns the reason for disabling an IAM entity, or "" if the entity can stay enabled. isStolenUser says
// that the entity is the user whom the operator has reported as compromised.
//
// The reason completes a message to the operator, such as "user bob: disable, because the key has created it". In these
// messages, "the key" is the stolen credential.
func (p *Plan) whyDisable(candidate entity, isStolenUser bool) string {
	// Instead of an IAM user, the operator may have reported a person who signs in through an identity provider.
	if p.trace.isStolenPerson(candidate) {
		return "you have named this person"
	}

	// Otherwise, only users and roles give the thief a way to sign in. Root cannot be disabled.
	isUserOrRole := candidate.Kind == iam.User || candidate.Kind == iam.Role
	if !isUserOrRole || candidate.isRoot() {
		return ""
	}

	changes := cmp.Or(p.trace.histories[candidate.stableID], &history{}) // an unchanged entity has no history
	switch {
	case isStolenUser:
		return "you have named it" // on the command line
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
	return t.stolenPerson != nil && t.stolenPerson.WebIdentity == candidate.mark.WebIdentity
}

// thiefAlteredTrust reports whether the current trust policy of a role, which says who may assume the role, differs
// from a policy that the thief has overwritten.
func (h *history) thiefAlteredTrust(role entity) bool {
	overwrittenPolicies := h.ledgers[settingID{kind: trustSetting}]
	currentPolicy := role.PermanentTrust() // in the same form: with ids instead of names
	_, differs := overwrittenPolicies.Earlier(currentPolicy)
	return differs
}

// isDisabled reports whether an IAM entity is disabled. A role has no flag for that, and is disabled through its trust
// policy instead.
func (e entity) isDisabled() bool {
	_, isRevoked := iam.RevokedTrust(e.Trust)
	return e.Disabled || isRevoked
}

// disable disables an IAM entity. A role has no flag for that, so it gets a trust policy that lets nobody assume it.
func (e *entity) disable() {
	if e.Kind == iam.Role {
		e.Trust, _ = iam.RevokedTrust(e.Trust)
	} else {
		e.Disabled = true
	}
}

// content returns the IAM document to store for an edited entity. For a person who signs in through an identity
// provider, storing the document also ends that person's sessions.
func (e entity) content() []byte {
	if e.Kind != personKind {
		return encode(e.Identity)
	}

	// IAM keeps no full identity for such a person, only a small record (a "mark") that gateways check sessions
	// against.
	person := e.mark
	person.Disabled = e.Disabled
	person.Time = time.Now() // gateways refuse the person's sessions that began before this time
	return encode(person)
}

// endRoleSessions adds a step that ends the sessions of all roles, if the thief may hold such a session. Disabling a
// role is not enough, because its existing sessions stay valid and can assume other roles.
//
// IAM stores a cutoff time, and gateways refuse every session that began before it. The step advances this cutoff.
func (p *Plan) endRoleSessions(revocationStart time.Time) {
	cutoff := p.sessionCutoff()

	// The step is needed if the thief has had a chance to begin a session since sessions were last ended. It is also
	// needed if this plan disables a role, because the thief may have assumed that role at any time until now.
	thiefsLastChance, reason := p.trace.lastChanceOfSession(revocationStart)
	mayHoldSession := !thiefsLastChance.IsZero() && thiefsLastChance.After(sessionsLastEnded(cutoff))
	if !mayHoldSession && !p.disablesRole() {
		return
	}

	// Advance the cutoff to the present, with two safety margins.
	coverUntil := time.Now()
	if thiefsLastChance.After(coverUntil) { // the server's clock, which dates the thief's changes, may be ahead of ours
		coverUntil = thiefsLastChance
	}
	// Gateways keep issuing sessions until they have read our changes. The cutoff must cover those sessions too.
	cutoff.Time = coverUntil.Add(GatewayLag)
	p.addStep("all roles: end the sessions, because the key %s", reason)
	p.updates = append(p.updates, client.IAMDocument{Name: iam.RoleSessionsMark, Content: encode(cutoff)})
}

// sessionCutoff returns IAM's record of the time up to which all sessions of roles have been ended.
func (p *Plan) sessionCutoff() iam.Mark { return parse(p.present[iam.RoleSessionsMark]).mark }

// disablesRole reports whether the plan disables any role.
func (p *Plan) disablesRole() bool {
	for _, update := range p.updates {
		if isRoleOrProvider(update.Name) { // a plan never updates a provider, and updates a role only to disable it
			return true
		}
	}
	return false
}

// sessionsLastEnded returns when a revocation last ended the sessions of all roles. That revocation has stored a cutoff
// that lay GatewayLag in the future.
func sessionsLastEnded(cutoff iam.Mark) time.Time { return cutoff.Time.Add(-GatewayLag) }

// lastChanceOfSession returns the last time at which the thief is known to have had a way to assume a role, or the zero
// time if there is none. reason explains how, and completes the message "end the sessions, because the key ...".
func (t *trace) lastChanceOfSession(revocationStart time.Time) (_ time.Time, reason string) {
	// The thief has up to two ways to assume a role. A stolen session can begin further sessions until revocationStart.
	// Or the thief has tampered with a role or a provider: t.lastTrustEdit is the time of the last such edit, or
	// of the provider's repair. If both apply, take the later time.
	if t.roleIsStolen && t.lastTrustEdit.Before(revocationStart) {
		return revocationStart, "may have used one to begin others"
	}
	return t.lastTrustEdit, "has changed a role or an identity provider"
}

func encode(entity any) []byte {
	content, _ := json.Marshal(entity) // the documents of IAM have nothing that could fail
	return content
}

// CarryOut disables the compromised credentials, by storing the plan's updated users and roles in IAM.
//
// It disables as many as it can, so it normally goes on after a failure. refused has a message for each update that the
// metadata server has rejected as invalid, and firstErr is the first failure of any other kind. But if IAM has changed
// since the plan was made, CarryOut stops with ozerr.PreconditionFailed, and the caller needs a new plan.
func (p *Plan) CarryOut(ctx context.Context, c *client.Client) (refused []string, firstErr error) {
	var failures updateFailures
	for batch := range slices.Chunk(p.updates, documentsPerRequest) {
		if outdatedErr := p.storeBatch(ctx, c, batch, &failures); outdatedErr != nil {
			return failures.refused, outdatedErr
		}
	}
	return failures.refused, failures.firstErr
}

// updateFailures collects the failures after which CarryOut goes on.
type updateFailures struct {
	refused  []string // a message for each document that om has rejected as invalid
	firstErr error    // the first failure of any other kind
}

// storeBatch stores some of the plan's updated IAM documents. It returns an error only if the plan is outdated, because
// somebody else has changed IAM. All other failures are recorded in failures.
func (p *Plan) storeBatch(ctx context.Context, c *client.Client, batch []client.IAMDocument,
	failures *updateFailures) error {
	newVersion, err := c.DisableInIAM(ctx, p.version, batch) // succeeds only if IAM is still at p.version
	if err == nil {
		p.version = newVersion
		return nil
	}
	if errors.Is(err, ozerr.PreconditionFailed) {
		return err
	}
	if !errors.Is(err, ozerr.InvalidArgument) {
		failures.firstErr = cmp.Or(failures.firstErr, err)
		return nil
	}

	// The server has rejected a document as invalid.
	if len(batch) == 1 {
		message := fmt.Sprintf("%s cannot be disabled (%v)", parse(batch[0]).title(), err)
		failures.refused = append(failures.refused, message)
		return nil
	}
	// The error does not say which document, so send them one by one to get the valid ones stored.
	for single := range slices.Chunk(batch, 1) {
		if err := p.storeBatch(ctx, c, single, failures); err != nil {
			return err
		}
	}
	return nil
}

// UpdateCount returns how many users, roles and other documents the plan changes.
func (p *Plan) UpdateCount() int { return len(p.updates) }
