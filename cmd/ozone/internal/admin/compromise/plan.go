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

	trace     *trace
	suspects  ompb.Suspects // whose changes in buckets are the thief's
	version   uint64
	present   map[string]client.IAMDocument
	documents []client.IAMDocument
	entities  []entity // as they are once the plan is carried out
	exposed   []string // the users whose own secret the thief knows
}

// NewPlan reads what was done since a time under a name, which is that of a user, an access key, a role or a web
// identity. began is the start of the revocation: if the name is a role's, the plan ends all earlier sessions.
func NewPlan(ctx context.Context, c *client.Client, name string, since, began time.Time) (*Plan, error) {
	state, err := c.IAM(ctx, 0) // the changes since version 0 are all documents
	if err != nil {
		return nil, err
	}
	t := newTrace(name, since)
	p := &Plan{trace: t, version: state.Version, present: map[string]client.IAMDocument{}}
	for _, d := range state.Documents {
		p.present[d.Name] = d
	}
	// First the trace finds out which credentials the thief has gained. A mark is a document with the time of an event,
	// here of the changes of the root password.
	if err := t.addRoot(ctx, c, parse(p.present[iam.RootMark]).mark); err != nil {
		return nil, err
	}
	if p.KnownFrom, err = t.follow(ctx, c, state.Documents); err != nil {
		return nil, err
	}
	if err := p.addUsers(ctx, c); err != nil {
		return nil, err
	}
	// Then the plan gets the steps that disable those credentials.
	for _, name := range slices.Sorted(maps.Keys(p.present)) {
		p.addDocument(p.present[name])
	}
	p.endRoleSessions(began, parse(p.present[iam.RoleSessionsMark]).mark)
	p.suspects = t.suspectsInBuckets()
	return p, nil
}

// RootLockedOut returns since when the changes of root are no longer the thief's, if there is such a time.
func (p *Plan) RootLockedOut() (time.Time, bool) {
	return time.Unix(0, p.trace.rootEndedNs), p.trace.rootEndedNs != 0
}

// HasUsed reports whether the thief may have acted as a user with an access key, which may be "", at any time.
func (p *Plan) HasUsed(user, accessKey string) bool { return len(p.suspectsFor(user, accessKey)) > 0 }

// UsedUntil returns when the thief lost the use of a user and an access key, if that use depended on the root password
// alone: the time of RootLockedOut. For all other credentials it returns the zero time.
func (p *Plan) UsedUntil(user, accessKey string) time.Time {
	ended, ok := p.RootLockedOut()
	hasOtherEnd := func(s *ompb.Suspect) bool { return s.UntilNs != p.trace.rootEndedNs }
	if !ok || slices.ContainsFunc(p.suspectsFor(user, accessKey), hasOtherEnd) {
		return time.Time{}
	}
	return ended
}

// suspectsFor returns the suspects that match a user and an access key, regardless of the time.
func (p *Plan) suspectsFor(user, accessKey string) ompb.Suspects {
	if user == identity.Anonymous { // the history records anonymous callers without a name
		user = ""
	}
	return slices.DeleteFunc(slices.Clone(p.suspects), func(s *ompb.Suspect) bool {
		// Include tests the names and the date. The start of the suspect's own period always passes as the date.
		author := &ompb.Author{User: user, AccessKey: accessKey, DateNs: s.FromNs}
		return !ompb.Suspects{s}.Include(author)
	})
}

// addUsers lists in p.exposed the users whose secret the thief knows. A user of "ozone s3" may have no IAM document, so
// it also adds one to p.present, in which the plan can disable that user.
func (p *Plan) addUsers(ctx context.Context, c *client.Client) (err error) {
	const pageSize = 1000
	after := ""
	for more := true; more; {
		var page []client.User
		if page, more, err = c.ListUsers(ctx, "", after, pageSize); err != nil {
			return err
		}
		for _, u := range page {
			after = u.Name
			if u.HasSecret && p.trace.known[u.Name] != nil {
				p.exposed = append(p.exposed, u.Name)
			}
			name := userPrefix + u.Name
			if _, hasDocument := p.present[name]; !hasDocument {
				p.present[name] = client.IAMDocument{Name: name, Content: encode(iam.PlainUser(u))}
			}
		}
	}
	return nil
}

func (p *Plan) step(format string, args ...any) {
	p.Steps = append(p.Steps, fmt.Sprintf(format, args...))
}

// addDocument plans how to lock the thief out of one entity of IAM, such as a user or a role. It changes only a copy of
// the document, which CarryOut stores later. Whatever is disabled already is listed in p.Disabled.
func (p *Plan) addDocument(d client.IAMDocument) {
	e := parse(d)
	t := p.trace
	stepsBefore := len(p.Steps)
	h := cmp.Or(t.entities[e.id], &history{})
	isNamedUser := d.Name == userPrefix+t.stolenName || e.id == t.stolenUser // the thief may have renamed the user
	isStolen := isNamedUser && !e.OfRoot
	p.deactivateExposedKeys(&e, isStolen)
	if why := p.whyDisable(e, h, isStolen); why != "" {
		if e.isDisabled() {
			p.Disabled = append(p.Disabled, e.title())
		} else {
			p.step("%s: disable, because %s", e.title(), why)
			e.disable()
		}
	}
	p.entities = append(p.entities, e)
	if isChanged := len(p.Steps) > stepsBefore; isChanged {
		p.documents = append(p.documents, client.IAMDocument{Name: d.Name, Content: e.content(), Keys: e.AccessKeys})
	}
}

// deactivateExposedKeys deactivates the access keys in e that the thief knows, and adds a step for each. If e is the
// stolen user, that means all its keys. Disabling the user is not enough, because a new password enables it again.
func (p *Plan) deactivateExposedKeys(e *entity, isStolen bool) {
	for i, k := range e.AccessKeys {
		isKnownToThief := k.ID == p.trace.stolenName || p.trace.known[k.ID] != nil
		if !isStolen && !isKnownToThief {
			continue
		}
		// EndedKeys are inactive only because root has got another password. They count as not yet revoked.
		isRevoked := k.Inactive && !slices.Contains(e.EndedKeys, k.ID)
		if isRevoked {
			p.Disabled = append(p.Disabled, "access key "+k.ID)
			continue
		}
		p.step("%s: deactivate the access key %s", e.title(), k.ID)
		e.AccessKeys[i].Inactive = true
		// The status of the store suggests enabling the EndedKeys again, which it must not do for a revoked key.
		e.EndedKeys = slices.DeleteFunc(e.EndedKeys, func(id string) bool { return id == k.ID })
	}
}

// whyDisable returns the reason for disabling an entity, or "" if the entity stays as it is.
// h is what the thief has done to the entity, and isStolen says that it is the user whom the operator has named.
// In the reasons, "the key" is the stolen one.
func (p *Plan) whyDisable(e entity, h *history, isStolen bool) string {
	// The ledger has the trust policies that the thief has replaced. Earlier looks for one that differs from today's.
	_, hasOtherTrust := h.ledgers[item{kind: trustItem}].Earlier(e.PermanentTrust())
	switch {
	case p.trace.person != nil && p.trace.person.WebIdentity == e.mark.WebIdentity:
		return "you have named this person"
	case e.OfRoot: // the user that holds root's additional access keys
		return ""
	case e.Kind != iam.User && e.Kind != iam.Role:
		return ""
	case isStolen:
		return "you have named it"
	case h.created:
		return "the key has created it"
	case e.Kind == iam.User && slices.Contains(p.exposed, e.Name):
		return "the key has set or read its password"
	case hasOtherTrust:
		return "the key has changed who may assume it"
	}
	return ""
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

// content returns the document of a changed entity. The time in the document of a person ends the earlier sessions.
func (e entity) content() []byte {
	if e.Kind != personKind {
		return encode(e.Identity)
	}
	e.mark.Disabled = e.Disabled
	e.mark.Time = time.Now()
	return encode(e.mark)
}

// endRoleSessions adds a step that ends the sessions of all roles, if the thief may have one.
// Disabling a role is not enough: its sessions stay valid, and can assume other roles.
// Gateways refuse all sessions from before ended.Time, so the step moves that time forward. began is the start of the
// revocation.
func (p *Plan) endRoleSessions(began time.Time, ended iam.Mark) {
	// riskUntil is the last time at which the thief could gain a session: the last change of a role or a provider or,
	// if a role itself was stolen, the start of the revocation. It is zero if there was no such time.
	riskUntil := p.trace.trustChanged
	reason := "has changed a role or an identity provider"
	if p.trace.isRole && riskUntil.Before(began) {
		riskUntil = began
		reason = "may have used one to begin others"
	}
	disablesRole := slices.ContainsFunc(p.documents, func(d client.IAMDocument) bool { return grantsSessions(d.Name) })
	// Gateways begin sessions until they have read a change, so the mark is dated ahead by GatewayLag, as below.
	// Without that lag, it says when a revocation last ended the sessions.
	lastEnded := ended.Time.Add(-GatewayLag)
	mayHaveSession := !riskUntil.IsZero() && riskUntil.After(lastEnded)
	if !disablesRole && !mayHaveSession {
		return
	}
	ended.Time = slices.MaxFunc([]time.Time{riskUntil, time.Now()}, time.Time.Compare).Add(GatewayLag)
	p.step("all roles: end the sessions, because the key %s", reason)
	p.documents = append(p.documents, client.IAMDocument{Name: iam.RoleSessionsMark, Content: encode(ended)})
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
