package theft

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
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

// Plan is what remains to be changed in IAM. A plan never enables a user or an access key.
type Plan struct {
	Steps     []string  // for people; none: nothing remains
	Found     bool      // IAM knows the name, or has changes under that name
	LocksOut  bool      // the name is that of a stored user or key, and not of root or a web identity
	IsRoot    bool      // the name is that of root on a running gateway
	IsRole    bool      // the name is that of a role
	Exported  bool      // the thief has read all secrets
	KnownFrom time.Time // the history has no earlier changes

	trace     *trace
	suspects  ompb.Suspects // whose changes in buckets are the thief's
	version   uint64
	present   map[string]client.IAMDocument
	documents []client.IAMDocument
	revoked   []string // the users whose own secret the thief knows
}

// NewPlan reads what was done since a time under a name, which is that of a user, an access key, a role or a web
// identity. began is the start of the revocation: if the name is a role's, the plan ends all earlier sessions.
func NewPlan(ctx context.Context, c *client.Client, name string, since, began time.Time) (*Plan, error) {
	state, err := c.IAM(ctx, 0)
	if err != nil {
		return nil, err
	}
	t := &trace{name: name, since: since}
	p := &Plan{trace: t, version: state.Version, present: map[string]client.IAMDocument{}}
	if p.KnownFrom, err = t.follow(ctx, c, state.Documents); err != nil {
		return nil, err
	}
	for _, d := range state.Documents {
		p.present[d.Name] = d
	}
	if err := p.addUsers(ctx, c); err != nil {
		return nil, err
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(p.present)), maps.Keys(t.replays))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		p.addDocument(name)
	}
	p.IsRole, p.IsRoot = t.isRole, t.isRoot
	p.endRoleSessions(began)
	p.Found = p.present[userPrefix+name].Name != "" || t.owners[name] != "" || len(t.replays) > 0 || t.exported
	user := parse(p.present[userPrefix+name])
	p.LocksOut = t.owners[name] != "" || (user != nil && user[ofRootField] == nil)
	p.suspects, p.Exported = t.suspectsInBuckets(), t.exported
	return p, nil
}

// Issuers returns who has given the stolen name a secret since the theft. The name may be a thief's backdoor.
func (p *Plan) Issuers() []*ompb.Author { return p.trace.issuers }

// MayExist reports whether a name that IAM does not know is plausible: a web identity, or one that was revoked before.
func (p *Plan) MayExist() bool {
	name := p.trace.name
	return isWebIdentity(name) ||
		slices.ContainsFunc(p.trace.earlier, func(s *ompb.Suspect) bool { return s.AccessKey == name })
}

// HasUsed reports whether the thief may have acted as a user with an access key, which may be "", at any time.
func (p *Plan) HasUsed(user, accessKey string) bool {
	if user == identity.Anonymous {
		user = ""
	}
	return slices.ContainsFunc(p.suspects, func(s *ompb.Suspect) bool {
		return ompb.Suspects{s}.Include(&ompb.Author{User: user, AccessKey: accessKey, DateNs: s.FromNs})
	})
}

// addUsers finds the secrets to revoke, and adds the users without a document to p.present.
func (p *Plan) addUsers(ctx context.Context, c *client.Client) (err error) {
	for after, more := "", true; more; {
		var page []client.User
		if page, more, err = c.ListUsers(ctx, "", after, 1000); err != nil {
			return err
		}
		for _, u := range page {
			if after = u.Name; u.HasSecret && p.trace.known[u.Name] != nil {
				p.revoked = append(p.revoked, u.Name)
			}
			if name := userPrefix + u.Name; p.present[name].Name == "" {
				p.present[name] = client.IAMDocument{Name: name, Content: encode(iam.PlainUser(u))}
			}
		}
	}
	return nil
}

func (p *Plan) step(document, format string, args ...any) {
	p.Steps = append(p.Steps, strings.Replace(document, "/", " ", 1)+": "+fmt.Sprintf(format, args...))
}

func (p *Plan) addDocument(name string) {
	stored, steps := parse(p.present[name]), len(p.Steps)
	good := maps.Clone(stored)
	if r := p.trace.replays[name]; r != nil {
		r.keep(stored)
		good = maps.Clone(r.good)
	}
	if good == nil {
		if stored != nil {
			p.step(name, "delete, because the thief has created it")
			p.documents = append(p.documents, client.IAMDocument{Name: name})
		}
		return
	}
	keys := p.remainingKeys(name, good)
	adoptStatus(good, stored, keys)
	adoptStatus(stored, stored, keys)
	if stored == nil {
		p.step(name, "restore, without secrets")
	} else if fields := differingFields(good, stored); len(fields) > 0 {
		p.step(name, "take back the changes of %s", strings.Join(fields, ", "))
	}
	p.lockOut(name, good)
	if len(p.Steps) > steps {
		p.documents = append(p.documents, client.IAMDocument{Name: name, Content: encode(good), Keys: keys})
	}
}

// remainingKeys returns the access keys that a document keeps. Those of the stolen user become inactive, because a new
// password enables the user again.
func (p *Plan) remainingKeys(name string, good document) (keys []client.AccessKey) {
	ofStolenUser := name == userPrefix+p.trace.name
	for _, k := range p.present[name].Keys {
		active, exists := as[document](good[keysField])[k.ID].(bool)
		if !exists || p.trace.known[k.ID] != nil {
			p.step(name, "delete the access key %s", k.ID)
			continue
		}
		if !k.Inactive && (!active || ofStolenUser || k.ID == p.trace.name) {
			p.step(name, "deactivate the access key %s", k.ID)
			k.Inactive = true
		}
		keys = append(keys, k)
	}
	return keys
}

// adoptStatus gives d those stored fields that a plan does not take back, and leaves only the details of these keys.
func adoptStatus(d, stored document, keys []client.AccessKey) {
	if d == nil {
		return
	}
	for _, field := range []string{disabledField, "LastUsed", "RootProof"} {
		if value := stored[field]; value != nil {
			d[field] = value
		}
	}
	details := document{}
	for _, k := range keys {
		details[k.ID] = as[document](d["KeyDetails"])[k.ID]
	}
	d["KeyDetails"] = withoutEmpty(details)
	delete(d, keysField)
}

func differingFields(a, b document) []string {
	fields := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(fields)
	return slices.DeleteFunc(slices.Compact(fields), func(f string) bool { return reflect.DeepEqual(a[f], b[f]) })
}

// lockOut disables a user whose own secret the thief knows. Gateways notice that sooner than a revoked secret.
func (p *Plan) lockOut(name string, good document) {
	user, isUser := strings.CutPrefix(name, userPrefix)
	switch {
	case !isUser:
	case slices.Contains(p.revoked, user):
		p.step(name, "disable, and revoke the password, which the thief knows")
		good[disabledField] = true
	case user == p.trace.name && good[disabledField] == nil && good[ofRootField] == nil:
		p.step(name, "disable")
		good[disabledField] = true
	}
}

// endRoleSessions is needed because a session outlasts the trust that began it, and can begin sessions of other roles.
func (p *Plan) endRoleSessions(began time.Time) {
	var ended iam.Mark
	_ = json.Unmarshal(p.present[iam.RoleSessionsMark].Content, &ended) // the mark may not exist
	changed, reason := p.trace.trustChanged, "has changed a role or an identity provider"
	if p.IsRole && changed.Before(began) {
		changed, reason = began, "may have used one to begin others"
	}
	revertsTrust := slices.ContainsFunc(p.documents, func(d client.IAMDocument) bool { return grantsSessions(d.Name) })
	if !revertsTrust && (changed.IsZero() || !changed.After(ended.Time.Add(-GatewayLag))) {
		return
	}
	ended.Time = slices.MaxFunc([]time.Time{changed, time.Now()}, time.Time.Compare).Add(GatewayLag)
	p.step("all roles", "end the sessions, because the thief %s", reason)
	p.documents = append(p.documents, client.IAMDocument{Name: iam.RoleSessionsMark, Content: encode(ended)})
}

func encode(entity any) []byte {
	content, _ := json.Marshal(entity) // the documents of IAM have nothing that could fail
	return content
}

// CarryOut makes the changes. The error is ozerr.PreconditionFailed if IAM has changed meanwhile, so that the rest
// needs a new plan.
func (p *Plan) CarryOut(ctx context.Context, c *client.Client) (err error) {
	if len(p.documents) > 0 { // a later revocation must know the reason for these changes, even after an interruption
		if err := p.Record(ctx, c); err != nil {
			return err
		}
	}
	for some := range slices.Chunk(p.documents, documentsPerRequest) {
		if p.version, err = c.RevertIAM(ctx, p.version, some); err != nil {
			return err
		}
	}
	for _, user := range p.revoked {
		if err := c.RevokeSecret(ctx, user); err != nil && !errors.Is(err, ozerr.UserNotFound) {
			return err
		}
	}
	return nil
}
