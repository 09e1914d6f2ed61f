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

// RemainingSignIns lists the ways in which the thief of a credential may still sign in after the plan has been carried
// out. The operator must close these by hand.
//
// wasUsed says that the revocation has found something to disable or to revert. lockoutConfirmed is the flag
// --locked-out, with which the operator vouches for whatever the store cannot verify.
func (p *Plan) RemainingSignIns(wasUsed, lockoutConfirmed bool) ([]Finding, error) {
	name := p.trace.stolenName
	user := parse(p.present[userPrefix+name]) // the zero entity if no user has this name
	if isProbablyTypo := !wasUsed && !p.trace.isKnownName(user); isProbablyTypo {
		return reportUnknownName(name, lockoutConfirmed)
	}

	var found []Finding
	for _, gateway := range p.trace.gatewaysWithStolenPassword {
		found = append(found, toResolve("gateway %s: the root password is not new; change it, and restart", gateway))
	}
	if !lockoutConfirmed {
		found = append(found, p.trace.unverifiableSignIns(user)...)
	}
	return found, nil
}

// isKnownName reports whether the store knows anything by the name that was reported as stolen. user is the IAM user
// with that name, or the zero entity.
func (t *trace) isKnownName(user entity) bool {
	isAccessKey := t.keyOwners[t.stolenName] != ""
	switch {
	case user.exists(), isAccessKey, t.isRootOfRunningGateway, t.roleIsStolen, t.stolenPerson != nil:
		return true
	}
	return false
}

// unverifiableSignIns lists ways to sign in that the thief may still have, and that the store cannot check. Each
// finding asks the operator to check by hand, and to confirm that with the flag --locked-out. user is the IAM user with
// the stolen name, or the zero entity.
func (t *trace) unverifiableSignIns(user entity) (found []Finding) {
	// The name was taken for a user or a key, but the operator may have meant somebody who uses single sign-on.
	for _, person := range t.namesakes {
		found = append(found, toResolve("%s: a person has this name too; revoke %q or rule that person out, "+
			"and add --locked-out", t.stolenName, person.Actor))
	}

	if t.canVerifyLockout(user) {
		return found // the store can see for itself whether the stolen credential still works
	}
	if t.roleIsStolen {
		return append(found, toResolve("%s: the thief may also have a key that can assume this role, or may have "+
			"assumed other roles; revoke those or rule that out, and add --locked-out", t.stolenName))
	}
	// The credential is beyond our reach. It may be an account at an identity provider, or the root login that is
	// configured in a gateway which is not running now.
	return append(found, toResolve("%s: this is not a user, access key or root of a running gateway; lock it out, "+
		"and add --locked-out; if root has been renamed, revoke its present name", t.stolenName))
}

// canVerifyLockout reports whether the store can tell by itself that the stolen credential has stopped working. user is
// the IAM user with the stolen name, or the zero entity.
func (t *trace) canVerifyLockout(user entity) bool {
	// Root cannot be disabled, and is locked out by a new password. Only a running gateway that uses the stolen name
	// for root can report such a change.
	if t.isRootOfRunningGateway {
		return true
	}

	// The revocation itself disables access keys, single sign-on accounts (persons) and ordinary users.
	isAccessKey := t.keyOwners[t.stolenName] != ""
	if t.stolenPerson != nil || isAccessKey {
		return true
	}

	isOrdinaryUser := user.exists() && !user.isRoot()
	return isOrdinaryUser
}

// reportUnknownName tells the operator that the store has no trace of the name that was reported as stolen.
func reportUnknownName(name string, lockoutConfirmed bool) ([]Finding, error) {
	// A web identity is an account at an external provider, so its name can be right although IAM does not know it. If
	// the operator confirms that the account is locked out, a note is enough.
	if lockoutConfirmed && isWebIdentity(name) {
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
			found := withSubject(current.title(), p.entityFindings(current, hist))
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
	for _, issuer := range t.issuersToCheck {
		found = append(found, toCheck("%s got a secret from %s at %s; if that was the thief, lock that one out too",
			t.stolenName, cmp.Or(issuer.User, issuer.AccessKey, "the admin key"),
			time.Unix(0, issuer.DateNs).Format(time.DateTime)))
	}
	return found
}

// entityFindings lists what the thief of a credential has changed in one existing IAM entity, with the commands that
// revert the changes.
func (p *Plan) entityFindings(current entity, hist *history) (found []Finding) {
	// The plan disables the users and roles that the thief has created. Providers and policies cannot be disabled, and
	// must be deleted. Detaching a policy would not be enough, because a single sign-on token can claim a policy by
	// name.
	cannotBeDisabled := current.Kind == providerKind || current.Kind == policyKind
	if hist.createdByThief && cannotBeDisabled {
		return []Finding{finding("created", current.deletionCommands()...)}
	}

	// Each edited setting, such as a tag or an attached policy, has a ledger of the values that the thief overwrote.
	currentValues := current.settings()
	for _, setting := range sorted(hist.ledgers) {
		if setting.kind == nameSetting {
			continue // renamingFindings restores names afterwards, because our commands use the current name
		}
		ledger := hist.ledgers[setting]
		currentValue := currentValues[setting]
		valueBeforeThief, stillDiffers := ledger.Earlier(currentValue)
		if !stillDiffers { // nothing of the thief's change is left to revert
			continue
		}

		text := describeChange(setting, valueBeforeThief, currentValue) + changedSinceNote(ledger.ChangedSince)
		commands := current.restoreCommands(setting, valueBeforeThief, currentValue)
		found = append(found, finding(text, commands...))
	}
	return found
}

// describeChange returns a phrase such as "new inline policy admin". An empty value means that the setting is absent.
func describeChange(setting settingID, earlier, present string) string {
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
// recreate original, the entity as it was before the attack.
//
// hasLaterEdits adds a warning that legitimate users edited the entity during the attack. original lacks those edits.
func (p *Plan) deletionFinding(original entity, hasLaterEdits bool) Finding {
	text := original.title() + ": deleted" + changedSinceNote(hasLaterEdits)
	if nameIsTaken := p.hasEntity(original.Kind, original.Name); nameIsTaken {
		// The original cannot be recreated while its name is in use. Nor is the new entity a substitute, because it has
		// not inherited the original's rights.
		return finding(text + "; another one has the name now, but not its rights from policies and ACLs")
	}
	if original.existsOutsideIAM() { // such as root, which no "aws iam" command can create
		return finding(text)
	}
	return finding(text, original.recreationCommands()...)
}

// recreationCommands returns the commands that recreate a deleted IAM entity. A user comes back without credentials.
func (e entity) recreationCommands() []string {
	commands := []string{e.creationCommand()}

	// That command sets only the essentials. Each further setting, such as a tag, needs a command of its own.
	const currentlyAbsent = ""
	created := e.asNewlyCreated().settings()
	wanted := e.settings()
	for _, setting := range differingSettings(created, wanted) {
		commands = append(commands, e.restoreCommands(setting, wanted[setting], currentlyAbsent)...)
	}
	return commands
}

// asNewlyCreated returns the part of e that creationCommand restores: the name and the path, the trust policy if e is a
// role, and the content if e is a policy.
func (e entity) asNewlyCreated() entity {
	return entity{Path: e.Path, Name: e.Name, Trust: e.PermanentTrust(), policy: e.policy}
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
// a tag of a user. earlier and present are the setting's values, where "" means absent or off. The result is nil if no
// command reverts the change.
//
// In the commands for mc, "store" stands for the operator's alias of this store.
func (e entity) restoreCommands(setting settingID, earlier, present string) []string {
	switch setting.kind {
	case contentSetting: // the document of a policy
		if earlier == "" {
			return nil // there is no document to go back to
		}
		return e.restoreContentCommands(earlier)

	case activeKeySetting:
		if isActive := present != ""; !isActive {
			return nil // never reactivate an access key, because the attacker may know its secret
		}
		return []string{"ozone mc admin user svcacct disable -- store " + cli.ShellWord(setting.name)}

	case enabledSetting:
		if wasEnabled := earlier != ""; wasEnabled {
			return nil // likewise, never enable a user again
		}
		kind := strings.Replace(string(e.Kind), personKind, "user", 1) // mc treats a person as a user
		return []string{"ozone mc admin " + kind + " disable -- store " + cli.ShellWord(e.Name)}
	}
	return e.awsCommandsToSet(setting, earlier)
}

// awsCommandsToSet returns the "aws iam" command that gives one setting of an IAM entity a value. The value "" removes
// the setting. The result is nil if there is no such command.
func (e entity) awsCommandsToSet(setting settingID, value string) []string {
	var operationAndFlags []string
	if value == "" {
		operationAndFlags = removingOperation(setting)
	} else {
		operationAndFlags = e.settingOperation(setting, value)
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
func (e entity) settingOperation(setting settingID, value string) []string {
	operations := map[string][]string{
		attachedSetting:   {"attach-KIND-policy", "policy-arn", setting.name},
		inlineSetting:     {"put-KIND-policy", "policy-name", setting.name, "policy-document", value},
		boundarySetting:   {"put-KIND-permissions-boundary", "permissions-boundary", value},
		groupSetting:      {"add-user-to-group", "group-name", setting.name},
		tagSetting:        {"tag-KIND", "tags", value},
		clientSetting:     {"add-client-id-to-KIND", "client-id", setting.name},
		thumbprintSetting: {"update-KIND-thumbprint", "thumbprint-list", value},
		trustSetting:      {"update-assume-role-policy", "policy-document", value},
		sessionSetting:    {"update-role", "max-session-duration", value},
		nameSetting:       {"update-KIND", "new-" + string(e.Kind) + "-name", value},
		pathSetting:       {"update-KIND", "new-path", value},
	}
	return operations[setting.kind]
}

// removingOperation returns the "aws iam" operation that removes a setting, followed by the names and values of its
// flags. It returns nil if there is none. entity.awsCommand later replaces KIND with a word such as "user" or "role".
func removingOperation(i settingID) []string {
	byKind := map[string][]string{
		attachedSetting: {"detach-KIND-policy", "policy-arn", i.name},
		inlineSetting:   {"delete-KIND-policy", "policy-name", i.name},
		boundarySetting: {"delete-KIND-permissions-boundary"},
		groupSetting:    {"remove-user-from-group", "group-name", i.name},
		tagSetting:      {"untag-KIND", "tag-keys", string(encode([]string{i.name}))},
		clientSetting:   {"remove-client-id-from-KIND", "client-id", i.name},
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

// versionDeletionCommands returns the commands that delete all versions of a policy except for the default version.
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
