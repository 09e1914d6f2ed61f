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
	stableID string // outlasts a renaming; "" if the entity does not exist
	iam.Identity
	policy   iam.Policy
	provider iam.Provider
	mark     iam.Mark
}

// parse decodes an IAM document, such as a user, a role or a policy. It returns the zero entity if the document is
// missing or invalid.
func parse(doc client.IAMDocument) (parsed entity) {
	// Decode the document as every type that it can have. Each type takes only the fields that it knows.
	for _, part := range []any{&parsed.Identity, &parsed.policy, &parsed.provider, &parsed.mark} {
		if json.Unmarshal(doc.Content, part) != nil {
			return entity{}
		}
	}

	kind, _, _ := strings.Cut(doc.Name, "/") // such as user/alice
	parsed.Kind = iam.Kind(kind)
	parsed.AccessKeys = slices.Clone(doc.Keys)
	// Track the entity by IAM's unique ID, which survives a renaming. Documents without such an ID go by their name.
	parsed.stableID = cmp.Or(parsed.Identity.ID, doc.Name)

	// People who sign in through an identity provider are not IAM users. Their documents have the general-purpose type
	// iam.Mark, and are recognized by Actor, the name under which the person's actions are recorded.
	if parsed.mark.Actor != "" {
		parsed.Kind = personKind
		parsed.Name = parsed.mark.Actor
	}
	return parsed
}

// exists is false for the entity that stands for a missing document.
func (e entity) exists() bool { return e.stableID != "" }

// existsOutsideIAM reports whether e is root, or a user that was made with "ozone s3", which has an Owner. IAM's
// operations do not create these users. IAM only adds a document for them when it has something to store.
func (e entity) existsOutsideIAM() bool { return e.Owner != "" || e.OfRoot }

func (e entity) title() string { return string(e.Kind) + " " + e.Name }

// item is a part of an entity that is written by itself.
type item struct{ kind, name string }

// items flattens an IAM entity into the settings that affect access, such as each attached policy and each tag. Every
// value is text, so that two states of the entity can be compared item by item. "" means that an item is absent.
func (e entity) items() map[item]string {
	thumbprints := append([]string{}, e.provider.Thumbprints...) // never nil, which JSON would encode as null
	items := map[item]string{
		{kind: nameItem}:       e.Name,
		{kind: pathItem}:       e.Path,
		{kind: thumbprintItem}: string(encode(thumbprints)),
		{kind: boundaryItem}:   e.Boundary,
		{kind: contentItem}:    e.policy.Document(),
		// This form of the trust policy refers to users by id. An attacker could give a trusted name to another user.
		{kind: trustItem}: e.PermanentTrust(),
	}
	if e.MaxSession != 0 {
		items[item{kind: sessionItem}] = strconv.Itoa(e.MaxSession)
	}
	if !e.Disabled {
		items[item{enabledItem, "enabled"}] = "yes"
	}

	// Each element of a collection is an item of its own.
	addNames := func(kind string, names []string) {
		for _, name := range names {
			items[item{kind, name}] = name
		}
	}
	addNames(attachedItem, e.Attached)
	addNames(groupItem, e.Groups)
	addNames(clientItem, e.provider.ClientIDs)
	for name, policy := range e.Inline {
		items[item{inlineItem, name}] = policy
	}
	for _, tag := range e.Tags {
		items[item{tagItem, tag.Key}] = string(encode([]iam.Tag{tag}))
	}
	for _, key := range e.AccessKeys {
		if !key.Inactive {
			limits := e.AccessKeyDetails[key.ID]
			items[item{keyItem, key.ID}] = limits.Policy + limits.Expires.String()
		}
	}
	return items
}

// differingItems returns the items that have different values in a and b.
func differingItems(a, b map[item]string) []item {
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
	ledgers                                 map[item]blame.Ledger
	original                                entity // before the thief's first change
	changedAfterThief                       bool   // by somebody else, after that change
	changedByThief, createdByThief, deleted bool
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
		t.deleted[deletion{before.stableID, by.Index()}] = before
	}
}

// noteChange records that an IAM entity, such as a user or a role, was created, edited or deleted. It returns the
// entity's updated history. byThief says that the change was made with a stolen credential.
func (t *trace) noteChange(author *ompb.Author, change *ompb.IAMChange, byThief bool) *history {
	before, after := t.statesAround(author, change)
	hist := t.historyOf(cmp.Or(after.stableID, before.stableID))

	if !before.exists() {
		before = withInitialValues(before, after)
		hist.createdByThief = byThief && !after.existsOutsideIAM()
	}
	hist.noteAuthor(before, byThief)
	if !after.exists() {
		hist.noteDeletion(byThief)
		return hist
	}

	// "ozone admin revoke" disables a role by adding a statement to its trust policy. Do not report our own edit.
	if change.ByRevocation {
		after.Trust = before.Trust
	}
	hist.noteItems(before, after, byThief)
	return hist
}

// statesAround returns an IAM entity as it was before and after a change.
//
// A renaming is stored as two changes with the same raft index: one deletes the old document, and one creates the new
// document. For the latter, statesAround returns the deleted document as before, so that it looks like an ordinary
// edit.
func (t *trace) statesAround(author *ompb.Author, change *ompb.IAMChange) (before, after entity) {
	before = parse(client.IAMDocumentFrom(change.Before))
	after = parse(client.IAMDocumentFrom(change.After))
	if !before.exists() {
		before = t.deleted[deletion{after.stableID, author.Index()}] // the zero entity for a real creation
	}
	return before, after
}

// historyOf returns the history of an entity, and starts one if there is none yet.
func (t *trace) historyOf(stableID string) *history {
	if t.histories[stableID] == nil {
		t.histories[stableID] = &history{ledgers: map[item]blame.Ledger{}}
	}
	return t.histories[stableID]
}

// noteAuthor records who has changed an entity: the thief of a credential, or a legitimate user. before is the entity
// as the author found it.
func (h *history) noteAuthor(before entity, byThief bool) {
	if !byThief {
		if h.changedByThief {
			h.changedAfterThief = true
		}
		return
	}

	h.changedByThief = true
	// Keep the state before the thief's first change, so that the entity can be recreated if the thief deletes it.
	if !h.original.exists() && !h.createdByThief {
		h.original = before
	}
}

// noteDeletion records whether the deletion of an entity is to be blamed on the thief of a credential.
//
// That can be so even if somebody else deletes it. Suppose that the thief replaces an identity provider by a fake with
// the same id, and an administrator deletes the fake. The original is then still missing because of the thief.
func (h *history) noteDeletion(byThief bool) {
	h.deleted = byThief || h.createdByThief
}

// withInitialValues prepares the baseline against which a newly created IAM entity is compared. Every difference from
// the baseline may be reported as a change to revert, so the baseline gets the values that the entity has from the
// start.
func withInitialValues(baseline, created entity) entity {
	baseline.Path = created.Path
	baseline.Name = created.Name
	if created.OfRoot { // root had all rights even before IAM stored a document for it
		baseline.Attached = []string{iam.AdministratorAccess}
	}
	return baseline
}

// noteItems records an edit of an IAM entity for each affected item, such as a tag or an attached policy. byThief says
// that the edit was made with a stolen credential. Each item has a ledger, which remembers the values that such edits
// have overwritten, so that they can be restored.
func (h *history) noteItems(before, after entity, byThief bool) {
	oldValues := before.items()
	newValues := after.items()
	for _, changed := range differingItems(oldValues, newValues) {
		ledger := h.ledgers[changed]
		ledger.Note(oldValues[changed], newValues[changed], byThief)
		h.ledgers[changed] = ledger
	}
}
