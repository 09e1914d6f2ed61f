package theft

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// The kinds of the items of an entity, as the list calls them.
const (
	nameItem       = "name"
	enabledItem    = "status"
	attachedItem   = "attached policy"
	inlineItem     = "inline policy"
	boundaryItem   = "permissions boundary"
	groupItem      = "group"
	tagItem        = "tag"
	keyItem        = "active access key"
	contentItem    = "content"
	clientItem     = "client id"
	thumbprintItem = "thumbprint"
)

// entity is a user, a group, a role, a policy or an identity provider.
type entity struct {
	id string // outlasts a renaming; "" if the entity does not exist
	iam.Identity
	policy   iam.Policy
	provider iam.Provider
}

func parse(d client.IAMDocument) (e entity) {
	for _, part := range []any{&e.Identity, &e.policy, &e.provider} {
		if json.Unmarshal(d.Content, part) != nil {
			return entity{}
		}
	}
	kind, _, _ := strings.Cut(d.Name, "/")
	e.id, e.Kind, e.AccessKeys = cmp.Or(e.ID, d.Name), iam.Kind(kind), slices.Clone(d.Keys)
	return e
}

func (e entity) title() string { return string(e.Kind) + " " + e.Name }

// reference returns the Item.Name with which others refer to a group or a policy.
func (e entity) reference() string {
	switch e.Kind {
	case iam.Group:
		return e.Name
	case "policy":
		return e.policy.ARN()
	}
	return ""
}

// items returns everything about an entity that can decide a request.
func (e entity) items() []blame.Item {
	items := slices.DeleteFunc(blame.Statements(e.Trust), func(s blame.Item) bool { return s.Value == denyEverybody })
	add := func(kind, name, value string) {
		if name+value != "" {
			items = append(items, blame.Item{Kind: kind, Name: name, Value: value, IsSingle: true,
				IsDocument: kind == inlineItem || kind == contentItem})
		}
	}
	addNames := func(kind string, names []string) {
		for _, name := range names {
			add(kind, name, "")
		}
	}
	add(nameItem, "", e.Path+e.Name)
	add(boundaryItem, "", e.Boundary)
	add(contentItem, "", e.policy.Document())
	addNames(attachedItem, e.Attached)
	addNames(groupItem, e.Groups)
	addNames(clientItem, e.provider.ClientIDs)
	addNames(thumbprintItem, e.provider.Thumbprints)
	if !e.isDisabled() {
		add(enabledItem, "enabled", "")
	}
	for _, name := range slices.Sorted(maps.Keys(e.Inline)) {
		add(inlineItem, name, e.Inline[name])
	}
	for _, tag := range e.Tags {
		add(tagItem, tag.Key, tag.Value)
	}
	for _, k := range e.AccessKeys {
		if limits := e.AccessKeyDetails[k.ID]; !k.Inactive {
			add(keyItem, k.ID, limits.Policy+limits.Expires.String())
		}
	}
	return items
}

// history is what the thief has done to an entity.
type history struct {
	blame.Ledger
	title                     string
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

func (t *trace) noteChange(by *ompb.Author, change *ompb.IAMChange, hostile bool) *history {
	before, after := parse(client.IAMDocumentFrom(change.Before)), parse(client.IAMDocumentFrom(change.After))
	id := cmp.Or(after.id, before.id)
	h := cmp.Or(t.entities[id], &history{})
	if hostile && !h.touched {
		t.originals[before.reference()] = before
	}
	t.entities[id], h.touched = h, h.touched || hostile
	if after.id == "" {
		h.title, h.deleted = before.title(), hostile && before.id != ""
		return h
	}
	if before.id == "" {
		before = t.deleted[deletion{id, by.Index()}]
	}
	if before.id == "" { // root and the users of "ozone s3" exist before they get a document
		h.created = hostile && after.Owner == "" && !after.OfRoot
		before.Path, before.Name = after.Path, after.Name
		if after.OfRoot {
			before.Attached = []string{iam.AdministratorAccess}
		}
	}
	h.Note(before.items(), after.items(), hostile)
	return h
}
