package compromise

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// SignIns lists the ways in which the thief may still sign in after the plan, such as an unchanged root password.
// It fails if the stolen name seems misspelt: IAM does not know it, and no changes were found under it (hasChanges).
// With lockedOut (--locked-out), the operator confirms that the thief can no longer sign in.
func (p *Plan) SignIns(hasChanges, lockedOut bool) (found []Finding, _ error) {
	t := p.trace
	add := func(subject, text string) { found = append(found, Finding{ToRevert, subject + ": " + text, nil}) }
	for _, gateway := range t.oldGateways {
		add("gateway "+gateway, "the root password is not new; change it, and restart")
	}
	for _, person := range t.namesakes {
		if !lockedOut {
			add(t.stolenName, fmt.Sprintf("a person has this name too; revoke %q or rule that person out, "+
				"and add --locked-out", person.Actor))
		}
	}
	user := parse(p.present[userPrefix+t.stolenName])
	isOrdinaryUser := user.id != "" && !user.OfRoot
	isAccessKey := t.owners[t.stolenName] != ""
	isInIAM := user.id != "" || t.isRole
	switch {
	case t.isRoot: // the gateways were checked above
	case t.person != nil, isAccessKey, isOrdinaryUser: // the plan disables these
	case !isInIAM && !hasChanges: // the name may be misspelt
		if lockedOut && isWebIdentity(t.stolenName) {
			return []Finding{toCheck("%s: nothing to revert under exactly this name", t.stolenName)}, nil
		}
		return nil, ozerr.New(ozerr.UserNotFound, `IAM has no user, role or permanent access key %q: `+
			`use the name that "ozone undo" shows, such as role/NAME for the session of a role, `+
			`or the value of MINIO_ROOT_USER for root`, t.stolenName)
	case lockedOut: // the operator has done what the next two cases ask for
	case t.isRole:
		add(t.stolenName, "the thief may also have a key that can assume this role, or may have assumed "+
			"other roles; revoke those or rule that out, and add --locked-out")
	default:
		add(t.stolenName, "this is no user, access key or root of a running gateway; lock it out, and add --locked-out")
	}
	return found, nil
}

// InIAM returns the thief's changes of IAM that are in effect once the plan is carried out.
// They are in the order in which the operator must run their commands.
func (p *Plan) InIAM() (found []Finding) {
	t := p.trace
	changed := map[iam.Kind][]Finding{}
	// t.entities has the history of each changed entity. Without those that exist now, the deleted ones remain.
	gone := maps.Clone(t.entities)
	for _, e := range p.entities {
		delete(gone, e.id)
		if h := t.entities[e.id]; h != nil {
			changed[e.Kind] = append(changed[e.Kind], withSubject(e.title(), p.findings(e, h))...)
		}
	}
	deleted := map[iam.Kind][]Finding{}
	for _, id := range slices.Sorted(maps.Keys(gone)) {
		// An entity without an original was created by the thief, and need not come back.
		if h := gone[id]; h.deleted && h.original.id != "" {
			deleted[h.original.Kind] = append(deleted[h.original.Kind], p.deletionFinding(h.original, h.changedSince))
		}
	}
	// Groups are restored before the users who belong to them.
	for _, kind := range []iam.Kind{providerKind, iam.Group, iam.User, iam.Role, personKind} {
		found = slices.Concat(found, deleted[kind], changed[kind])
	}
	if t.exported {
		found = append(found, toCheck("the secrets of all users were exported, so enable none without a new secret"))
	}
	for _, by := range t.issuers {
		found = append(found, toCheck("%s got a secret from %s at %s; if that was the thief, lock that one out too",
			t.stolenName, cmp.Or(by.User, by.AccessKey, "the admin key"),
			time.Unix(0, by.DateNs).Format(time.DateTime)))
	}
	// Deleted policies come back first, so that the other commands can attach them. Changed policies come last, because
	// a policy of the thief can be deleted only after it has been detached.
	return slices.Concat(deleted[policyKind], found, changed[policyKind])
}

// findings returns the thief's changes of one existing entity that are still in effect.
func (p *Plan) findings(e entity, h *history) (found []Finding) {
	canBeDisabled := e.Kind != providerKind && e.Kind != policyKind
	if h.created && !canBeDisabled {
		// So the commands delete it. Detaching a policy would not be enough: it still gives rights if a token of single
		// sign-on names it.
		return []Finding{finding("created", append(e.versionDeletionCommands(), e.aws("delete-KIND"))...)}
	}
	present := e.items()
	var renamed []Finding // comes last, because the other commands use the present name
	for _, i := range sorted(h.ledgers) {
		// The ledger of a property has the values that the thief has replaced. "" means that it was absent.
		earlier, differs := h.ledgers[i].Earlier(present[i])
		if !differs {
			continue
		}
		verb := "changed"
		switch {
		case earlier == "":
			verb = "new"
		case present[i] == "":
			verb = "removed"
		}
		text := strings.TrimSpace(verb+" "+i.kind+" "+i.name) + changedSinceNote(h.ledgers[i].ChangedSince)
		switch commands := e.restoreCommands(i, earlier, present[i]); {
		case i.kind != nameItem:
			found = append(found, finding(text, commands...))
		case p.hasEntity(e.Kind, earlier):
			renamed = append(renamed, finding(text+"; another one has its earlier name "+earlier+" now"))
		default:
			renamed = append(renamed, finding(text, commands...))
		}
	}
	return append(found, renamed...)
}

func (p *Plan) hasEntity(kind iam.Kind, name string) bool {
	return slices.ContainsFunc(p.entities, func(e entity) bool { return e.Kind == kind && e.Name == name })
}

// deletionFinding reports that the thief has deleted e. If possible, it adds the commands that create e again. A user
// comes back without credentials. changedSince says that somebody else has changed e after the thief.
func (p *Plan) deletionFinding(e entity, changedSince bool) Finding {
	text := e.title() + ": deleted" + changedSinceNote(changedSince)
	if p.hasEntity(e.Kind, e.Name) {
		return finding(text + "; another one has the name now, but not its rights from policies and ACLs")
	} else if e.Owner != "" || e.OfRoot { // "aws iam" can create neither a user of "ozone s3" nor root's user
		return finding(text)
	}
	creations := map[iam.Kind]string{
		iam.User:     e.aws("create-user", "path", e.Path),
		iam.Group:    e.aws("create-group", "path", e.Path),
		iam.Role:     e.aws("create-role", "path", e.Path, "assume-role-policy-document", e.PermanentTrust()),
		providerKind: command("aws iam create-open-id-connect-provider", "url", e.provider.URL),
		policyKind: command("aws iam create-policy", "policy-name", e.Name, "path", e.Path,
			"policy-document", e.policy.Document()),
	}
	commands := []string{creations[e.Kind]}
	// The first command creates a bare entity. Further commands add what that lacks, such as policies and tags.
	created := entity{Identity: iam.Identity{Path: e.Path, Name: e.Name, Trust: e.PermanentTrust()}, policy: e.policy}
	earlier := e.items()
	for _, i := range differing(created.items(), earlier) {
		commands = append(commands, e.restoreCommands(i, earlier[i], "")...)
	}
	return finding(text, commands...)
}

// restoreCommands returns the commands that give an item its earlier value, or nil if there are none.
// No command enables a user or an access key, because the thief may know the secret.
func (e entity) restoreCommands(i item, earlier, present string) []string {
	var words []string
	if earlier == "" { // the thief has added the item
		words = removingOperation(i)
	} else {
		words = e.settingOperation(i, earlier)
	}
	switch {
	case words != nil:
		return []string{e.aws(words[0], words[1:]...)}
	case i.kind == contentItem && earlier != "":
		return e.restoreContentCommands(earlier)
	case i.kind == keyItem && present != "": // the key is active; "store" stands for the operator's alias in mc
		return []string{"ozone mc admin user svcacct disable -- store " + cli.ShellWord(i.name)}
	case i.kind == enabledItem && earlier == "": // the thief has enabled the entity
		kind := strings.Replace(string(e.Kind), personKind, "user", 1)
		return []string{"ozone mc admin " + kind + " disable -- store " + cli.ShellWord(e.Name)}
	}
	return nil
}

// settingOperation returns the operation of IAM that sets an item to its earlier value, followed by the names and
// values of its flags. It returns nil if no single operation does that. KIND is a placeholder for e.aws.
func (e entity) settingOperation(i item, earlier string) []string {
	byKind := map[string][]string{
		attachedItem:   {"attach-KIND-policy", "policy-arn", i.name},
		inlineItem:     {"put-KIND-policy", "policy-name", i.name, "policy-document", earlier},
		boundaryItem:   {"put-KIND-permissions-boundary", "permissions-boundary", earlier},
		groupItem:      {"add-user-to-group", "group-name", i.name},
		tagItem:        {"tag-KIND", "tags", earlier},
		clientItem:     {"add-client-id-to-KIND", "client-id", i.name},
		thumbprintItem: {"update-KIND-thumbprint", "thumbprint-list", earlier},
		trustItem:      {"update-assume-role-policy", "policy-document", earlier},
		sessionItem:    {"update-role", "max-session-duration", earlier},
		nameItem:       {"update-KIND", "new-" + string(e.Kind) + "-name", earlier},
		pathItem:       {"update-KIND", "new-path", earlier},
	}
	return byKind[i.kind]
}

// removingOperation returns the operation of IAM that removes an item, followed by the names and values of its flags.
// It returns nil if there is none. KIND is a placeholder for entity.aws.
func removingOperation(i item) []string {
	byKind := map[string][]string{
		attachedItem: {"detach-KIND-policy", "policy-arn", i.name},
		inlineItem:   {"delete-KIND-policy", "policy-name", i.name},
		boundaryItem: {"delete-KIND-permissions-boundary"},
		groupItem:    {"remove-user-from-group", "group-name", i.name},
		tagItem:      {"untag-KIND", "tag-keys", string(encode([]string{i.name}))},
		clientItem:   {"remove-client-id-from-KIND", "client-id", i.name},
	}
	return byKind[i.kind]
}

// restoreContentCommands returns the commands that give a managed policy an earlier document.
func (e entity) restoreContentCommands(document string) []string {
	for _, v := range e.policy.Versions {
		if v.Document == document {
			return []string{e.aws("set-default-policy-version", "version-id", fmt.Sprint("v", v.Number))}
		}
	}
	create := e.aws("create-policy-version --set-as-default", "policy-document", document)
	// A policy can have only five versions. To be sure that the new one fits, one old version is deleted first, if
	// there is any.
	if deletions := e.versionDeletionCommands(); len(deletions) > 0 {
		return []string{deletions[0], create}
	}
	return []string{create}
}

func (e entity) versionDeletionCommands() (commands []string) {
	for _, v := range e.policy.Versions {
		if v.Number != e.policy.Default {
			commands = append(commands, e.aws("delete-policy-version", "version-id", fmt.Sprint("v", v.Number)))
		}
	}
	return commands
}

// aws returns a command of the AWS CLI for this entity. KIND in the operation stands for the kind of the entity.
func (e entity) aws(operation string, flags ...string) string {
	kind := strings.Replace(string(e.Kind), providerKind, "open-id-connect-provider", 1)
	subject := []string{kind + "-name", e.Name}
	switch e.Kind {
	case policyKind:
		subject = []string{"policy-arn", e.policy.ARN()}
	case providerKind:
		subject = []string{"open-id-connect-provider-arn", e.provider.ARN()}
	}
	return command("aws iam "+strings.Replace(operation, "KIND", kind, 1), append(subject, flags...)...)
}
