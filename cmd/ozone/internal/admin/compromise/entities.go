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

// The kinds of settings that an entity has, as the findings call them.
const (
	nameSetting       = "name"
	pathSetting       = "path"
	enabledSetting    = "status"
	attachedSetting   = "attached policy"
	inlineSetting     = "inline policy"
	boundarySetting   = "permissions boundary"
	groupSetting      = "group"
	tagSetting        = "tag"
	activeKeySetting  = "active access key"
	contentSetting    = "content"
	trustSetting      = "trust policy"
	sessionSetting    = "longest session"
	clientSetting     = "client id"
	thumbprintSetting = "thumbprints"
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
func parse(doc client.IAMDocument) entity {
	parsed, ok := decodeContent(doc.Content)
	if !ok {
		return entity{}
	}

	kind, _, _ := strings.Cut(doc.Name, "/") // such as user/alice
	parsed.Kind = iam.Kind(kind)
	parsed.AccessKeys = slices.Clone(doc.Keys)
	// Track the entity by IAM's unique ID, which survives a renaming. Documents without such an ID go by their name.
	parsed.stableID = cmp.Or(parsed.Identity.ID, doc.Name)

	// IAM has no separate kind of document for people who sign in through an identity provider. We recognize their
	// documents by the content.
	if personName := parsed.mark.Actor; personName != "" {
		parsed.Kind = personKind
		parsed.Name = personName
	}
	return parsed
}

// decodeContent decodes the JSON of an IAM document of any kind.
//
// IAM has four formats of documents, and an entity has a field for each. Rather than choosing a format, we decode into
// all four fields. Each ignores the JSON keys that it does not know.
func decodeContent(content []byte) (decoded entity, ok bool) {
	for _, format := range []any{&decoded.Identity, &decoded.policy, &decoded.provider, &decoded.mark} {
		if json.Unmarshal(content, format) != nil {
			return entity{}, false
		}
	}
	return decoded, true
}

// exists is false for the entity that stands for a missing document.
func (e entity) exists() bool { return e.stableID != "" }

// isRoot reports whether e is the special user in which IAM keeps the additional access keys of root.
func (e entity) isRoot() bool { return e.OfRoot }

// existsOutsideIAM reports whether e is root, or a user that was made with "ozone s3", which has an Owner. IAM's
// operations do not create these users. IAM only adds a document for them when it has something to store.
func (e entity) existsOutsideIAM() bool { return e.Owner != "" || e.isRoot() }

func (e entity) title() string { return string(e.Kind) + " " + e.Name }

// settingID identifies a part of an entity that can be changed by itself, such as one tag.
type settingID struct{ kind, name string }

// settings flattens an IAM entity into the settings that affect access, such as each attached policy and each tag.
// Every value is text, so that two states of the entity can be compared setting by setting. "" means that a setting is
// absent.
func (e entity) settings() map[settingID]string {
	thumbprints := append([]string{}, e.provider.Thumbprints...) // never nil, which JSON would encode as null
	values := map[settingID]string{
		{kind: nameSetting}:       e.Name,
		{kind: pathSetting}:       e.Path,
		{kind: thumbprintSetting}: string(encode(thumbprints)),
		{kind: boundarySetting}:   e.Boundary,
		{kind: contentSetting}:    e.policy.Document(),
		// This form of the trust policy refers to users by id. With names, the policy would look unchanged after an
		// attacker had given a trusted name to another user.
		{kind: trustSetting}: e.PermanentTrust(),
	}
	if e.MaxSession != 0 {
		values[settingID{kind: sessionSetting}] = strconv.Itoa(e.MaxSession)
	}
	if !e.Disabled {
		values[settingID{enabledSetting, "enabled"}] = "yes"
	}

	// Each element of a collection is a setting of its own.
	addNames := func(kind string, names []string) {
		for _, name := range names {
			values[settingID{kind, name}] = name
		}
	}
	addNames(attachedSetting, e.Attached)
	addNames(groupSetting, e.Groups)
	addNames(clientSetting, e.provider.ClientIDs)
	for name, policy := range e.Inline {
		values[settingID{inlineSetting, name}] = policy
	}
	for _, tag := range e.Tags {
		values[settingID{tagSetting, tag.Key}] = string(encode([]iam.Tag{tag}))
	}
	for _, key := range e.AccessKeys {
		if !key.Inactive {
			limits := e.AccessKeyDetails[key.ID]
			values[settingID{activeKeySetting, key.ID}] = limits.Policy + limits.Expires.String()
		}
	}
	return values
}

// differingSettings returns the settings that have different values in a and b.
func differingSettings(a, b map[settingID]string) []settingID {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return slices.DeleteFunc(sorted(all), func(i settingID) bool { return a[i] == b[i] })
}

// sorted returns the keys of a map of settings, ordered by kind and name.
func sorted[V any](settings map[settingID]V) []settingID {
	return slices.SortedFunc(maps.Keys(settings), func(a, b settingID) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
}

// history is what the thief has done to an entity.
type history struct {
	ledgers                                 map[settingID]blame.Ledger
	original                                entity // before the thief's first change
	changedAfterThief                       bool   // by somebody else, after that change
	changedByThief, createdByThief, deleted bool
}

// deletion names an entity and the raft index at which its document was deleted.
type deletion struct {
	id    string
	index uint64
}

// addDeletion remembers the old content of an IAM document if change deletes that document. The deletion may turn out
// to be half of a renaming, which deletes one document and creates another at the same raft index, in either order.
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

	if isNewDocument := !before.exists(); isNewDocument {
		// Treat a creation as an edit of a blank entity, so that each right of the new entity shows up as a change.
		before = blankEntityFor(after)
		// Some users, such as root, exist before IAM stores a document for them. The thief has not created those.
		hist.createdByThief = byThief && !after.existsOutsideIAM()
	}
	// Keep the state that the thief first found, in case the entity must be recreated.
	hist.trackTampering(before, byThief)

	if wasDeleted := !after.exists(); wasDeleted {
		hist.noteDeletion(byThief)
		return hist
	}

	// "ozone admin revoke" disables a role by adding a statement to its trust policy. Do not report our own edit.
	if change.ByRevocation {
		after.Trust = before.Trust
	}
	hist.noteSettings(before, after, byThief)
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
		t.histories[stableID] = &history{ledgers: map[settingID]blame.Ledger{}}
	}
	return t.histories[stableID]
}

// trackTampering records who has changed an entity: the thief of a credential, or a legitimate user. before is the
// entity as the author found it.
func (h *history) trackTampering(before entity, byThief bool) {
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

// blankEntityFor returns the baseline with which a newly created IAM entity is compared. Every difference may be
// reported as a change to revert. The name and the path are not such changes, so the baseline has them too.
func blankEntityFor(created entity) entity {
	var blank entity
	blank.Path = created.Path
	blank.Name = created.Name
	if created.isRoot() { // root had all rights even before IAM stored a document for it
		blank.Attached = []string{iam.AdministratorAccess}
	}
	return blank
}

// noteSettings records an edit of an IAM entity for each affected setting, such as a tag or an attached policy. byThief
// says that the edit was made with a stolen credential. Each setting has a ledger, which remembers the values that such
// edits have overwritten, so that they can be restored.
func (h *history) noteSettings(before, after entity, byThief bool) {
	oldValues := before.settings()
	newValues := after.settings()
	for _, changed := range differingSettings(oldValues, newValues) {
		ledger := h.ledgers[changed]
		ledger.Note(oldValues[changed], newValues[changed], byThief)
		h.ledgers[changed] = ledger
	}
}
