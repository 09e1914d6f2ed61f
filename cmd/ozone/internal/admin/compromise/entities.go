package compromise

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// The kinds of the items of an entity, as the list calls them.
const (
	nameItem       = "name"
	pathItem       = "path"
	enabledItem    = "status"
	attachedItem   = "attached policy"
	inlineItem     = "inline policy"
	boundaryItem   = "permissions boundary"
	groupItem      = "group"
	tagItem        = "tag"
	keyItem        = "active access key"
	contentItem    = "content"
	trustItem      = "trust policy"
	sessionItem    = "longest session"
	clientItem     = "client id"
	thumbprintItem = "thumbprints"
)

// The kinds of entities besides those of an iam.Identity.
const (
	policyKind   = "policy"
	providerKind = "oidc-provider"
	personKind   = "person"
)

// entity is a user, a group, a role, a policy, an identity provider or a person.
type entity struct {
	id string // outlasts a renaming; "" if the entity does not exist
	iam.Identity
	policy   iam.Policy
	provider iam.Provider
	mark     iam.Mark
}

// parse returns the entity in a document, or the zero entity if the document is missing or invalid.
func parse(d client.IAMDocument) (e entity) {
	// The document is decoded as every type that it can have. Each type takes only the fields that it knows.
	for _, part := range []any{&e.Identity, &e.policy, &e.provider, &e.mark} {
		if json.Unmarshal(d.Content, part) != nil {
			return entity{}
		}
	}
	kind, _, _ := strings.Cut(d.Name, "/") // such as user/alice
	// IAM's unique ID outlasts a renaming, but not every document has one.
	e.id = cmp.Or(e.ID, d.Name)
	e.Kind = iam.Kind(kind)
	e.AccessKeys = slices.Clone(d.Keys)
	// A person from an identity provider is stored as a mark, whose Actor is the person's name in the history.
	if isPerson := e.mark.Actor != ""; isPerson {
		e.Kind = personKind
		e.Name = e.mark.Actor
	}
	return e
}

func (e entity) title() string { return string(e.Kind) + " " + e.Name }

// item is a part of an entity that is written by itself.
type item struct{ kind, name string }

// items splits an entity into the properties that can decide a request, each as text, so that two states of the entity
// can be compared property by property. An absent property has the value "".
func (e entity) items() map[item]string {
	// Thumbprints are appended to an empty list so that none are encoded as [], and not as null. PermanentTrust has ids
	// instead of names, because the thief may have given a trusted name to another user.
	items := map[item]string{
		{kind: nameItem}:       e.Name,
		{kind: pathItem}:       e.Path,
		{kind: thumbprintItem}: string(encode(append([]string{}, e.provider.Thumbprints...))),
		{kind: boundaryItem}:   e.Boundary,
		{kind: contentItem}:    e.policy.Document(),
		{kind: trustItem}:      e.PermanentTrust(),
	}
	for kind, names := range map[string][]string{
		attachedItem: e.Attached, groupItem: e.Groups, clientItem: e.provider.ClientIDs,
	} {
		for _, name := range names {
			items[item{kind, name}] = name
		}
	}
	if e.MaxSession != 0 {
		items[item{kind: sessionItem}] = strconv.Itoa(e.MaxSession)
	}
	if !e.Disabled {
		items[item{enabledItem, "enabled"}] = "yes"
	}
	for name, policy := range e.Inline {
		items[item{inlineItem, name}] = policy
	}
	for _, tag := range e.Tags {
		items[item{tagItem, tag.Key}] = string(encode([]iam.Tag{tag}))
	}
	for _, k := range e.AccessKeys {
		if !k.Inactive {
			limits := e.AccessKeyDetails[k.ID]
			items[item{keyItem, k.ID}] = limits.Policy + limits.Expires.String()
		}
	}
	return items
}

// differing returns the items that have different values in a and b.
func differing(a, b map[item]string) []item {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return slices.DeleteFunc(sorted(all), func(i item) bool { return a[i] == b[i] })
}

func sorted[V any](items map[item]V) []item {
	return slices.SortedFunc(maps.Keys(items), func(a, b item) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
}

// history is what the thief has done to an entity.
type history struct {
	ledgers                   map[item]blame.Ledger
	original                  entity // before the thief's first change
	changedSince              bool   // by somebody else, after that change
	touched, created, deleted bool
}

// deletion names an entity and the raft index at which its document was deleted.
type deletion struct {
	id    string
	index uint64
}

// addDeletion remembers a deleted document, because a renaming deletes one document and creates another, in any order.
func (t *trace) addDeletion(by *ompb.Author, change *ompb.IAMChange) {
	if len(change.After.GetContent()) == 0 {
		before := parse(client.IAMDocumentFrom(change.Before))
		t.deleted[deletion{before.id, by.Index()}] = before
	}
}

// noteChange adds a change of a document to the history of its entity, and returns that history. hostile says that the
// thief has made the change.
func (t *trace) noteChange(by *ompb.Author, change *ompb.IAMChange, hostile bool) *history {
	before := parse(client.IAMDocumentFrom(change.Before))
	after := parse(client.IAMDocumentFrom(change.After))
	// An id is "" where the document does not exist.
	id := cmp.Or(after.id, before.id)
	if before.id == "" { // after a renaming, the earlier state is in the document that the same request has deleted
		before = t.deleted[deletion{id, by.Index()}]
	}
	h := cmp.Or(t.entities[id], &history{ledgers: map[item]blame.Ledger{}})
	if isNewDocument := before.id == ""; isNewDocument {
		before = withInitialValues(before, after)
		// Root and the users of "ozone s3", who have an Owner, exist even before they get a document.
		hasExisted := after.Owner != "" || after.OfRoot
		h.created = hostile && !hasExisted
	}
	// h.original is the entity before the thief's first change, from which a deleted entity is created again.
	lacksOriginal := h.original.id == "" && !h.created
	if hostile && lacksOriginal {
		h.original = before
	}
	if h.touched && !hostile {
		h.changedSince = true
	}
	t.entities[id] = h
	h.touched = h.touched || hostile
	if isDeletion := after.id == ""; isDeletion {
		// The deletion of what the thief has created counts too, whoever makes it: the thief may have replaced a
		// provider by one with the same id, and then the original is still missing.
		h.deleted = hostile || h.created
		return h
	}
	if change.ByRevocation { // the statement that disables a role is nobody's edit
		after.Trust = before.Trust
	}
	h.noteProperties(before, after, hostile)
	return h
}

// withInitialValues returns the state with which an entity's first document is compared. It adds to empty what must
// not count as a change to revert: the first name and path, and the rights that root has always had.
func withInitialValues(empty, first entity) entity {
	empty.Path = first.Path
	empty.Name = first.Name
	if first.OfRoot {
		empty.Attached = []string{iam.AdministratorAccess}
	}
	return empty
}

// noteProperties enters each changed property in its ledger. A ledger remembers the values that the thief has replaced.
func (h *history) noteProperties(before, after entity, hostile bool) {
	from := before.items()
	to := after.items()
	for _, i := range differing(from, to) {
		ledger := h.ledgers[i]
		ledger.Note(from[i], to[i], hostile)
		h.ledgers[i] = ledger
	}
}
