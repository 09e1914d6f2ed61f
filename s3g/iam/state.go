package iam

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// State is a state of IAM. It never changes, and neither does anything that it returns.
type State struct {
	version, recovery uint64
	readAt            time.Time
	root              *rootCredentials // nil: the root credentials are not known

	identities map[string]*Identity // by kind/name
	policies   map[string]*Policy   // by name
	providers  map[string]*Provider // by name
	marks      map[string]Mark      // by the name of the document
	keys       map[string]*Identity // users by access key
	callers    *sync.Map            // *Caller by kind/name

	byLowerName func() map[string]*Identity // identities by kind/name in lower case
	grantees    func() map[string]*Identity // users of IAM by the canonical id in ACLs
}

func newState() *State {
	none := func() map[string]*Identity { return nil }
	return &State{
		identities: map[string]*Identity{}, policies: map[string]*Policy{}, providers: map[string]*Provider{},
		keys: map[string]*Identity{}, marks: map[string]Mark{}, callers: new(sync.Map),
		byLowerName: none, grantees: none,
	}
}

// StateOf returns the state that consists of some stored documents, regardless of the root credentials.
func StateOf(documents []client.IAMDocument) *State {
	return newState().with(client.IAMChanges{Complete: true, Documents: documents})
}

// with returns the state after the changes. If c.Complete is set, c has all documents, and nothing of s is kept but the
// root credentials.
func (s *State) with(c client.IAMChanges) *State {
	if c.Version == s.version && !c.Complete {
		same := *s // a copy, in which the caller can set the time of reading
		return &same
	}
	next := newState()
	next.version = c.Version
	next.recovery = c.Recovery
	next.root = s.root
	if !c.Complete {
		maps.Copy(next.identities, s.identities)
		maps.Copy(next.policies, s.policies)
		maps.Copy(next.providers, s.providers)
		maps.Copy(next.marks, s.marks)
	}
	for _, name := range c.Deleted {
		next.remove(name)
	}
	for _, d := range c.Documents {
		next.add(d)
	}
	for _, i := range next.identities {
		for _, k := range i.AccessKeys {
			next.keys[k.ID] = i
		}
	}
	// These two indexes are built only when they are first needed: identities by their names in lower case, and users
	// of IAM by their ids in ACLs.
	next.byLowerName = sync.OnceValue(func() map[string]*Identity {
		all := make(map[string]*Identity, len(next.identities))
		for name, i := range next.identities {
			all[strings.ToLower(name)] = i
		}
		return all
	})
	next.grantees = sync.OnceValue(func() map[string]*Identity {
		all := map[string]*Identity{}
		for _, i := range next.identities {
			if i.Kind == User && i.Owner == "" {
				all[identity.CanonicalID(i.ID)] = i
			}
		}
		return all
	})
	return next
}

// remove removes the entity of a document.
func (s *State) remove(document string) {
	kind, name, _ := strings.Cut(document, "/")
	switch kind + "/" {
	case policyKind:
		delete(s.policies, name)
	case providerKind:
		delete(s.providers, name)
	default:
		delete(s.identities, document)
	}
}

// add adds the entity of a document. A policy that cannot be parsed denies everything.
func (s *State) add(d client.IAMDocument) {
	kind, name, _ := strings.Cut(d.Name, "/")
	switch kind + "/" {
	case policyKind:
		p := new(Policy)
		if json.Unmarshal(d.Content, p) == nil {
			p.parsed = parseOrDenyAll(p.Document(), authz.ParseIdentity)
			s.policies[name] = p
		}
	case providerKind:
		p := new(Provider)
		if json.Unmarshal(d.Content, p) == nil {
			s.providers[name] = p
		}
	case markKind:
		var m Mark
		if json.Unmarshal(d.Content, &m) == nil {
			s.marks[d.Name] = m
		}
	default:
		s.addIdentity(Kind(kind), d)
	}
}

// addIdentity decodes a user, group or role, and parses its policies once for all decisions.
func (s *State) addIdentity(kind Kind, d client.IAMDocument) {
	i := &Identity{}
	if json.Unmarshal(d.Content, i) != nil {
		return
	}
	i.Kind = kind
	i.AccessKeys = d.Keys
	i.Boundary = canonicalPolicyARN(i.Boundary)
	s.root.endFormerKeys(i)
	for n := range i.Attached {
		i.Attached[n] = canonicalPolicyARN(i.Attached[n])
	}
	for _, policy := range slices.Sorted(maps.Keys(i.Inline)) {
		a := authz.Attached{Name: policy, Policy: parseOrDenyAll(i.Inline[policy], authz.ParseIdentity)}
		i.inline = append(i.inline, a)
	}
	for id, k := range i.AccessKeyDetails {
		if k.Policy != "" {
			k.parsed = parseOrDenyAll(k.Policy, authz.ParseIdentity)
			i.AccessKeyDetails[id] = k
		}
	}
	if i.Trust != "" {
		i.trust = parseOrDenyAll(i.Trust, authz.ParseTrust)
		i.trust.Bind(i.Trusted)
	}
	s.identities[d.Name] = i
}

// canonicalPolicyARN returns the one spelling of a policy's ARN that lookups accept. Stored users, groups and roles may
// name a policy with another partition or account, because it was attached with such an ARN.
func canonicalPolicyARN(policy string) string {
	parts := strings.SplitN(policy, ":", 6) // arn:PARTITION:iam::ACCOUNT:RESOURCE
	switch {
	case len(parts) != 6:
		return policy
	case parts[4] == "aws": // the account of the built-in policies
		return awsPrefix + parts[5]
	}
	return arnPrefix + parts[5]
}

// parseOrDenyAll returns a stored policy, or one that denies everything if the text cannot be parsed.
func parseOrDenyAll(text string, parse func([]byte) (*authz.Policy, error)) *authz.Policy {
	p, err := parse([]byte(strings.TrimSpace(text))) // IAM accepts spaces around policies, and returns them
	if err != nil {
		return authz.Unreadable()
	}
	return p
}

// Identity returns the user, group or role with that name, nil if there is none.
func (s *State) Identity(kind Kind, name string) *Identity {
	return s.identities[string(kind)+"/"+name]
}

// Policy returns the managed policy with that ARN, nil if there is none. An entity has only one ARN: permissions are
// about the ARN in the request, so another one with the same effect would evade a Deny.
func (s *State) Policy(arn string) *Policy {
	name := arn[strings.LastIndexByte(arn, '/')+1:]
	for _, p := range [...]*Policy{s.policies[name], awsPolicies()[name]} {
		if p != nil && p.ARN() == arn {
			return p
		}
	}
	return nil
}

// PolicyNamed returns the managed policy with that name, nil if there is none. The account's own policy hides a
// built-in one, which MinIO allows to change. Only an import can create such a policy.
func (s *State) PolicyNamed(name string) *Policy {
	return cmp.Or(s.policies[name], awsPolicies()[name])
}

// Policies returns all policies that PolicyNamed can return, by name.
func (s *State) Policies() map[string]*Policy {
	all := maps.Clone(awsPolicies())
	maps.Copy(all, s.policies)
	return all
}

// Provider returns the identity provider with that ARN, nil if there is none.
func (s *State) Provider(arn string) *Provider {
	if name, ok := strings.CutPrefix(arn, arnPrefix+providerKind); ok {
		return s.providers[name]
	}
	return nil
}

// All returns the identities of a kind by name.
func (s *State) All(kind Kind) []*Identity {
	var found []*Identity
	for _, i := range s.identities {
		if i.Kind == kind {
			found = append(found, i)
		}
	}
	slices.SortFunc(found, byName)
	return found
}

// byName sorts by name without regard to case, as AWS does.
func byName(a, b *Identity) int {
	return cmp.Or(cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)), cmp.Compare(a.Name, b.Name))
}
