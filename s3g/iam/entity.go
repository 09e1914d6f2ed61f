package iam

import (
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// Kind is a kind of identity, as in ARNs.
type Kind string

// The kinds of identities.
const (
	User  Kind = "user"
	Group Kind = "group"
	Role  Kind = "role"
)

var kinds = [...]Kind{User, Group, Role}

// title returns the kind as in the names of operations: User.
func (k Kind) title() string { return strings.ToUpper(string(k[:1])) + string(k[1:]) }

// parameter returns the parameter and the element that name an identity: UserName.
func (k Kind) parameter() string { return k.title() + "Name" }

// The kinds of the other documents.
const (
	policyKind   = "policy/"
	markKind     = "mark/"
	providerKind = "oidc-provider/"
)

// idPrefixes are the first letters of unique ids.
var idPrefixes = map[Kind]string{User: "AIDA", Group: "AGPA", Role: "AROA", policyKind: "ANPA"}

// Tag is a tag of an entity.
type Tag struct{ Key, Value string }

// Identity is a user, a group or a role.
type Identity struct {
	Kind     Kind `json:"-"`
	Name     string
	Path     string // begins and ends with a slash
	ID       string // unique; an entity with the same name that is created later has another one
	Created  time.Time
	Tags     []Tag             `json:",omitempty"`
	Inline   map[string]string `json:",omitempty"` // policies by name
	Attached []string          `json:",omitempty"` // ARNs of managed policies
	Boundary string            `json:",omitempty"` // ARN of a managed policy

	Groups           []string                    `json:",omitempty"`           // of a user
	AccessKeys       []client.AccessKey          `json:"-"`                    // of a user
	AccessKeyDetails map[string]AccessKeyDetails `json:"KeyDetails,omitempty"` // of some keys, by id
	// Disabled means for a user that requests with any of its access keys are refused, and for a group
	// that its users are denied everything. MinIO has this status, but not AWS.
	Disabled bool `json:",omitempty"`
	// OfRoot means that the user holds the additional access keys of root. It is disabled when root has another name.
	OfRoot bool `json:",omitempty"`
	// RootProof identifies the root password under which the access keys of root's user are active.
	RootProof string `json:",omitempty"`
	// EndedKeys are the ids of the access keys that are inactive only because root got another password.
	EndedKeys []string `json:",omitempty"`
	// LastUsed is when the access keys of a user last signed a request, by id. See last_use.go.
	LastUsed map[string]time.Time `json:",omitempty"`
	// Reactivated is when access keys of a user were last enabled again, by id. Their earlier sessions stay ended.
	Reactivated map[string]time.Time `json:",omitempty"`
	// Owner is the user's own name if the user was created with "ozone s3": such a user owns what
	// it creates, and may create buckets. Everything else belongs to the account.
	Owner string `json:",omitempty"`

	Trust string `json:",omitempty"` // of a role: who may assume it
	// Trusted lists the users and roles that Trust names, as Directory.Principals returns them.
	Trusted     map[string]string `json:",omitempty"`
	Description string            `json:",omitempty"` // of a role
	MaxSession  int               `json:",omitempty"` // of a role, in seconds

	inline []authz.Attached // Inline, parsed
	trust  *authz.Policy
}

// Policy is a managed policy.
type Policy struct {
	Name, Path, ID   string
	Description      string `json:",omitempty"`
	Created, Updated time.Time
	Tags             []Tag `json:",omitempty"`
	Versions         []Version
	Default          int // of the versions: the one that applies
	Next             int // number of the next version

	aws    bool // one of AWS's policies, which cannot be changed
	parsed *authz.Policy
}

// Version is a version of a policy.
type Version struct {
	Number   int
	Document string
	Created  time.Time
}

// Provider is an OpenID Connect provider. Its name is the URL without "https://".
type Provider struct {
	Name, URL   string
	ClientIDs   []string `json:",omitempty"`
	Thumbprints []string `json:",omitempty"`
	Created     time.Time
	Tags        []Tag `json:",omitempty"`

	signOn *SingleSignOn // nil for the providers that IAM stores
}

const (
	arnPrefix = "arn:aws:iam::" + identity.AccountID + ":"
	awsPrefix = "arn:aws:iam::aws:" // of built-in policies
)

// ARN returns the ARN of a user, group or role.
func (i *Identity) ARN() string { return arnPrefix + string(i.Kind) + i.Path + i.Name }

// ARN returns the ARN of a policy.
func (p *Policy) ARN() string {
	if p.aws {
		return awsPrefix + "policy" + p.Path + p.Name
	}
	return arnPrefix + "policy" + p.Path + p.Name
}

// BuiltIn reports whether the policy exists in every store and cannot be changed.
func (p *Policy) BuiltIn() bool { return p.aws }

// ARN returns the ARN of a provider.
func (p *Provider) ARN() string { return arnPrefix + providerKind + p.Name }

// Document returns the text of the default version.
func (p *Policy) Document() string {
	for _, v := range p.Versions {
		if v.Number == p.Default {
			return v.Document
		}
	}
	return ""
}

// editableCopy returns a copy that may be changed.
func (i *Identity) editableCopy() *Identity {
	c := *i
	c.Tags = slices.Clone(i.Tags)
	c.Attached = slices.Clone(i.Attached)
	c.Groups = slices.Clone(i.Groups)
	c.AccessKeys = slices.Clone(i.AccessKeys)
	c.LastUsed = maps.Clone(i.LastUsed)
	if c.LastUsed == nil {
		c.LastUsed = map[string]time.Time{}
	}
	c.Inline = maps.Clone(i.Inline)
	if c.Inline == nil {
		c.Inline = map[string]string{}
	}
	c.AccessKeyDetails = maps.Clone(i.AccessKeyDetails)
	if c.AccessKeyDetails == nil {
		c.AccessKeyDetails = map[string]AccessKeyDetails{}
	}
	return &c
}

// reactivationTimes returns when each of the user's access keys last went from disabled to enabled, by key id. i is
// about to replace old. The keys that this change enables get the time now, and the others keep their recorded time.
func (i *Identity) reactivationTimes(old *Identity, now time.Time) map[string]time.Time {
	times := map[string]time.Time{}
	changeEnablesUser := old.Disabled && !i.Disabled

	keys := append([]client.AccessKey{{ID: i.Name}}, i.AccessKeys...) // the user's name is an access key too
	for _, key := range keys {
		oldKey := old.key(key.ID)
		wasInactive := oldKey != nil && oldKey.Inactive
		changeEnablesKey := wasInactive && !key.Inactive
		if changeEnablesUser || changeEnablesKey {
			times[key.ID] = now
		} else if recorded, ok := old.Reactivated[key.ID]; ok {
			times[key.ID] = recorded
		}
	}
	return times
}

// AccessKeyIndex returns the index of the access key with that id in AccessKeys, -1 if the user has none.
func (i *Identity) AccessKeyIndex(id string) int {
	return slices.IndexFunc(i.AccessKeys, func(k client.AccessKey) bool { return k.ID == id })
}

// key returns the access key with that id, nil if the user has none.
func (i *Identity) key(id string) *client.AccessKey {
	if n := i.AccessKeyIndex(id); n >= 0 {
		return &i.AccessKeys[n]
	}
	return nil
}

func (p *Policy) editableCopy() *Policy {
	c := *p
	c.Tags = slices.Clone(p.Tags)
	c.Versions = slices.Clone(p.Versions)
	return &c
}

func (p *Provider) editableCopy() *Provider {
	c := *p
	c.Tags = slices.Clone(p.Tags)
	c.ClientIDs = slices.Clone(p.ClientIDs)
	c.Thumbprints = slices.Clone(p.Thumbprints)
	return &c
}

// newID returns a unique id: the prefix and 16 or more random characters, like AWS's.
func newID(prefix string, length int) string {
	return prefix + rand.Text()[:length-len(prefix)]
}

// newSecret returns 40 random characters, like AWS's secrets.
func newSecret() string { return (rand.Text() + rand.Text())[:secretLength] }

const (
	idLength     = 21
	keyLength    = 20
	secretLength = 40
)

// derivedID returns an id for a user that has none stored.
func derivedID(prefix, name string, length int) string {
	return prefix + strings.ToUpper(identity.CanonicalID(name)[:length-len(prefix)])
}
