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

// SignIns lists the ways in which the thief of a credential may still sign in after the plan has been carried out. The
// operator must close these by hand, and then confirms that with --locked-out (lockedOut).
//
// wasUsed says that changes were found under the name that the operator reported as stolen. A name that is neither used
// nor known to IAM is probably a typo, for which SignIns normally fails.
func (p *Plan) SignIns(wasUsed, lockedOut bool) ([]Finding, error) {
	name := p.trace.stolenName
	user := parse(p.present[userPrefix+name])
	canVerify := p.trace.canVerifyLockout(user)
	isInIAM := user.exists() || p.trace.roleIsStolen
	isKnown := canVerify || isInIAM
	if !isKnown && !wasUsed {
		return reportUnknownName(name, lockedOut)
	}

	var found []Finding
	add := func(subject, text string) {
		found = append(found, Finding{Class: ToRevert, Text: subject + ": " + text})
	}
	for _, gateway := range p.trace.oldGateways { // these still accept the stolen root password
		add("gateway "+gateway, "the root password is not new; change it, and restart")
	}
	if lockedOut { // we cannot check the remaining risks, so we take the operator's word
		return found, nil
	}

	// The name was taken for a user or a key, but the operator may have meant somebody who uses single sign-on.
	for _, person := range p.trace.namesakes {
		add(name, fmt.Sprintf("a person has this name too; revoke %q or rule that person out, "+
			"and add --locked-out", person.Actor))
	}
	if canVerify {
		return found, nil
	}
	if p.trace.roleIsStolen {
		add(name, "the thief may also have a key that can assume this role, or may have assumed "+
			"other roles; revoke those or rule that out, and add --locked-out")
	} else {
		add(name, "this is no user, access key or root of a running gateway; lock it out, and add --locked-out")
	}
	return found, nil
}

// canVerifyLockout reports whether the store can tell by itself that the stolen credential has stopped working. user is
// the IAM user with the stolen name, or the zero entity.
func (t *trace) canVerifyLockout(user entity) bool {
	if t.isRoot { // each gateway reports when its root password was set
		return true
	}

	// The revocation itself disables people from an identity provider, access keys and ordinary users.
	isAccessKey := t.keyOwners[t.stolenName] != ""
	if t.person != nil || isAccessKey {
		return true
	}
	return user.exists() && !user.OfRoot
}

// reportUnknownName handles a supposedly stolen name of which the store has no trace. That is an error, except for an
// external web identity, which IAM need not know, if the operator confirms having locked it out.
func reportUnknownName(name string, lockedOut bool) ([]Finding, error) {
	if lockedOut && isWebIdentity(name) {
		return []Finding{toCheck("%s: nothing to revert under exactly this name", name)}, nil
	}
	return nil, ozerr.New(ozerr.UserNotFound, `IAM has no user, role or permanent access key %q: `+
		`use the name that "ozone undo" shows, such as role/NAME for the session of a role, `+
		`or the value of MINIO_ROOT_USER for root`, name)
}

// InIAM returns the changes to IAM that were made with stolen credentials, and that the operator must revert by hand,
// because the plan only disables credentials. The findings come with shell commands, and are sorted in the order in
// which those must run.
func (p *Plan) InIAM() []Finding {
	changed := p.changesByKind()
	deleted := p.deletionsByKind()

	// Deleted policies come back first, so that later commands can attach them.
	found := deleted[policyKind]
	// Groups are restored before the users who belong to them.
	for _, kind := range []iam.Kind{providerKind, iam.Group, iam.User, iam.Role, personKind} {
		// Names are restored last, because the other commands address an entity by its current name.
		found = slices.Concat(found, deleted[kind], changed[kind], p.renamingFindings(kind))
	}
	found = append(found, p.trace.secretWarnings()...)
	// Changed policies come last, because a policy that the attacker created can be deleted only once it is detached.
	return append(found, changed[policyKind]...)
}

// changesByKind returns the findings for the IAM entities that still exist, grouped by their kind, such as user or
// role.
func (p *Plan) changesByKind() map[iam.Kind][]Finding {
	byKind := map[iam.Kind][]Finding{}
	for _, current := range p.entities {
		if hist := p.trace.histories[current.stableID]; hist != nil { // nil if nobody has changed the entity
			found := withSubject(current.title(), p.findings(current, hist))
			byKind[current.Kind] = append(byKind[current.Kind], found...)
		}
	}
	return byKind
}

// deletionsByKind returns a finding for each IAM entity that an attacker has deleted and that is still missing, grouped
// by the kind of the entity.
func (p *Plan) deletionsByKind() map[iam.Kind][]Finding {
	existsNow := map[string]bool{}
	for _, current := range p.entities {
		existsNow[current.stableID] = true
	}

	byKind := map[iam.Kind][]Finding{}
	for _, id := range slices.Sorted(maps.Keys(p.trace.histories)) {
		hist := p.trace.histories[id]
		isMissing := hist.deleted && !existsNow[id]
		// An entity without an original state was the attacker's own creation, and need not come back.
		if isMissing && hist.original.exists() {
			kind := hist.original.Kind
			byKind[kind] = append(byKind[kind], p.deletionFinding(hist.original, hist.changedAfterThief))
		}
	}
	return byKind
}

// secretWarnings returns warnings about further secrets that the thief of a credential may have.
func (t *trace) secretWarnings() (found []Finding) {
	if t.exported {
		found = append(found, toCheck("the secrets of all users were exported, so enable none without a new secret"))
	}
	// Whoever has issued a secret for the stolen name since the compromise may be the thief under another name.
	for _, issuer := range t.issuers {
		found = append(found, toCheck("%s got a secret from %s at %s; if that was the thief, lock that one out too",
			t.stolenName, cmp.Or(issuer.User, issuer.AccessKey, "the admin key"),
			time.Unix(0, issuer.DateNs).Format(time.DateTime)))
	}
	return found
}

// findings lists what the thief of a credential has changed in one existing IAM entity, with the commands that revert
// it. A changed name is left to renamingFindings.
func (p *Plan) findings(current entity, hist *history) (found []Finding) {
	// The plan disables the users and roles that the thief has created. Providers and policies cannot be disabled, and
	// must be deleted. Even a detached policy still grants rights if a single sign-on token names it.
	cannotBeDisabled := current.Kind == providerKind || current.Kind == policyKind
	if hist.createdByThief && cannotBeDisabled {
		return []Finding{finding("created", current.deletionCommands()...)}
	}

	// Each setting has a ledger of the values that the thief has overwritten.
	values := current.items()
	for _, setting := range sorted(hist.ledgers) {
		ledger := hist.ledgers[setting]
		earlier, differs := ledger.Earlier(values[setting])
		if !differs || setting.kind == nameItem {
			continue
		}
		text := describeChange(setting, earlier, values[setting]) + changedSinceNote(ledger.ChangedSince)
		commands := current.restoreCommands(setting, earlier, values[setting])
		found = append(found, finding(text, commands...))
	}
	return found
}

// describeChange returns a phrase such as "new inline policy admin". An empty value means that the setting is absent.
func describeChange(setting item, earlier, present string) string {
	verb := "changed"
	switch {
	case earlier == "":
		verb = "new"
	case present == "":
		verb = "removed"
	}
	return strings.TrimSpace(verb + " " + setting.kind + " " + setting.name) // not every setting has a name
}

// deletionCommands returns the commands that delete a policy or an identity provider. IAM deletes a policy only after
// its non-default versions are gone.
func (e entity) deletionCommands() []string {
	deleteEntity := e.awsCommand("delete-KIND") // awsCommand fills in KIND, as in "delete-policy"
	return append(e.versionDeletionCommands(), deleteEntity)
}

func (p *Plan) hasEntity(kind iam.Kind, name string) bool {
	return slices.ContainsFunc(p.entities, func(e entity) bool { return e.Kind == kind && e.Name == name })
}

// deletionFinding reports that an attacker has deleted an IAM entity. If possible, the finding has the commands that
// recreate the entity. changedSince says that a legitimate user had edited the entity after the attacker first did.
func (p *Plan) deletionFinding(original entity, changedSince bool) Finding {
	text := original.title() + ": deleted" + changedSinceNote(changedSince)
	if nameIsTaken := p.hasEntity(original.Kind, original.Name); nameIsTaken {
		return finding(text + "; another one has the name now, but not its rights from policies and ACLs")
	}
	if original.existsOutsideIAM() { // such as root, which no "aws iam" command can create
		return finding(text)
	}
	return finding(text, original.recreationCommands()...)
}

// recreationCommands returns the commands that recreate a deleted IAM entity. A user comes back without credentials.
func (e entity) recreationCommands() []string {
	// The first command yields only a bare entity.
	commands := []string{e.creationCommand()}
	bare := entity{Identity: iam.Identity{Path: e.Path, Name: e.Name, Trust: e.PermanentTrust()}, policy: e.policy}

	// Add each setting (item) that the bare entity lacks, such as a tag or an attached policy.
	const currentlyAbsent = ""
	wanted := e.items()
	for _, setting := range differingItems(bare.items(), wanted) {
		commands = append(commands, e.restoreCommands(setting, wanted[setting], currentlyAbsent)...)
	}
	return commands
}

// creationCommand returns the AWS CLI command that creates an IAM entity, or "" if there is none for its kind.
func (e entity) creationCommand() string {
	switch e.Kind {
	case iam.User:
		return e.awsCommand("create-user", "path", e.Path)
	case iam.Group:
		return e.awsCommand("create-group", "path", e.Path)
	case iam.Role:
		return e.awsCommand("create-role", "path", e.Path, "assume-role-policy-document", e.PermanentTrust())
	// awsCommand would address the next two kinds by ARN, which their create operations do not accept.
	case providerKind:
		return command("aws iam create-open-id-connect-provider", "url", e.provider.URL)
	case policyKind:
		return command("aws iam create-policy", "policy-name", e.Name, "path", e.Path,
			"policy-document", e.policy.Document())
	}
	return ""
}

// restoreCommands returns the shell commands that revert an attacker's change to one setting of an IAM entity, such as
// a tag of a user. earlier and present are the setting's values, where "" means absent. The result is nil if no command
// reverts the change.
//
// Users and access keys are only ever disabled here, never enabled, because the attacker may know their secrets.
func (e entity) restoreCommands(setting item, earlier, present string) []string {
	wasAdded := earlier == ""
	wasRemoved := present == ""

	// Three settings need special commands. In those for mc, "store" stands for the operator's alias of this store.
	switch {
	case setting.kind == contentItem && !wasAdded: // the document of a policy
		return e.restoreContentCommands(earlier)
	case setting.kind == keyItem && !wasRemoved: // an access key counts as a setting only while it is active
		return []string{"ozone mc admin user svcacct disable -- store " + cli.ShellWord(setting.name)}
	case setting.kind == enabledItem && wasAdded: // the attacker has enabled the entity
		kind := strings.Replace(string(e.Kind), personKind, "user", 1) // mc treats a person as a user
		return []string{"ozone mc admin " + kind + " disable -- store " + cli.ShellWord(e.Name)}
	}

	var operationAndFlags []string
	if wasAdded {
		operationAndFlags = removingOperation(setting)
	} else {
		operationAndFlags = e.settingOperation(setting, earlier)
	}
	if operationAndFlags == nil {
		return nil
	}
	return []string{e.awsCommand(operationAndFlags[0], operationAndFlags[1:]...)}
}

// settingOperation returns the "aws iam" operation that gives one setting of an entity a value, followed by the names
// and values of its flags. It returns nil if no single operation does that.
//
// awsCommand later replaces KIND with the kind of the entity, so that "tag-KIND" becomes "tag-user" or "tag-role".
func (e entity) settingOperation(setting item, value string) []string {
	operations := map[string][]string{
		attachedItem:   {"attach-KIND-policy", "policy-arn", setting.name},
		inlineItem:     {"put-KIND-policy", "policy-name", setting.name, "policy-document", value},
		boundaryItem:   {"put-KIND-permissions-boundary", "permissions-boundary", value},
		groupItem:      {"add-user-to-group", "group-name", setting.name},
		tagItem:        {"tag-KIND", "tags", value},
		clientItem:     {"add-client-id-to-KIND", "client-id", setting.name},
		thumbprintItem: {"update-KIND-thumbprint", "thumbprint-list", value},
		trustItem:      {"update-assume-role-policy", "policy-document", value},
		sessionItem:    {"update-role", "max-session-duration", value},
		nameItem:       {"update-KIND", "new-" + string(e.Kind) + "-name", value},
		pathItem:       {"update-KIND", "new-path", value},
	}
	return operations[setting.kind]
}

// removingOperation returns the "aws iam" operation that removes a setting, followed by the names and values of its
// flags. It returns nil if there is none. entity.awsCommand later replaces KIND with a word such as "user" or "role".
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
			return []string{e.awsCommand("set-default-policy-version", "version-id", fmt.Sprint("v", v.Number))}
		}
	}
	create := e.awsCommand("create-policy-version --set-as-default", "policy-document", document)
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
			commands = append(commands, e.awsCommand("delete-policy-version", "version-id", fmt.Sprint("v", v.Number)))
		}
	}
	return commands
}

// awsCommand returns a command of the AWS CLI for this entity. KIND in the operation stands for the kind of the entity.
func (e entity) awsCommand(operation string, flags ...string) string {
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
