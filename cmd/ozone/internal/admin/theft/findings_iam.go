package theft

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// SignIns says what to do if the thief may still sign in under a name that the plan cannot disable. lockedOut is the
// operator's word that the thief cannot.
func (p *Plan) SignIns(hasChanges, lockedOut bool) (found []Finding, _ error) {
	t := p.trace
	add := func(subject, text string) { found = append(found, Finding{ToRevert, subject + ": " + text, nil}) }
	for _, gateway := range t.oldGateways {
		add("gateway "+gateway, "the root password is not new; change it, and restart")
	}
	for _, person := range t.namesakes {
		if !lockedOut {
			add(t.name, fmt.Sprintf("a person has this name too; revoke %q or rule that person out, "+
				"and add --locked-out", person.Actor))
		}
	}
	user := parse(p.present[userPrefix+t.name])
	switch unknown := user.id == "" && !t.isRole && !hasChanges; {
	case t.isRoot, t.person != nil, t.owners[t.name] != "", user.id != "" && !user.OfRoot:
	case unknown && lockedOut && isWebIdentity(t.name):
		return []Finding{toCheck("%s: nothing to revert under exactly this name", t.name)}, nil
	case unknown:
		return nil, ozerr.New(ozerr.UserNotFound, `IAM has no user, role or permanent access key %q: `+
			`use the name that "ozone undo" shows, such as role/NAME for the session of a role, `+
			`or the value of MINIO_ROOT_USER for root`, t.name)
	case lockedOut:
	case t.isRole:
		add(t.name, "the thief may also have a key that can assume this role, or may have assumed "+
			"other roles; revoke those or rule that out, and add --locked-out")
	default:
		add(t.name, "this is no user, access key or root of a running gateway; lock it out, and add --locked-out")
	}
	return found, nil
}

// InIAM returns the thief's changes of IAM that are in effect once the plan is carried out.
func (p *Plan) InIAM() (found []Finding) {
	t := p.trace
	var ofPolicies []Finding // come last, because only a detached policy can be deleted
	gone := maps.Clone(t.entities)
	for _, e := range p.entities {
		delete(gone, e.id)
		if h := t.entities[e.id]; h != nil && e.Kind == policyKind {
			ofPolicies = append(ofPolicies, about(e.title(), e.findings(h))...)
		} else if h != nil {
			found = append(found, about(e.title(), e.findings(h))...)
		}
	}
	var deleted []Finding // come first, and policies before groups, because the other commands refer to them
	for _, id := range slices.Sorted(maps.Keys(gone)) {
		h := gone[id]
		if !h.deleted || h.created {
			continue
		}
		f := finding(h.original.title()+": deleted", p.createAgain(h.original)...)
		if h.original.Kind == policyKind {
			deleted = slices.Insert(deleted, 0, f)
		} else {
			deleted = append(deleted, f)
		}
	}
	if t.exported {
		found = append(found, toCheck("the secrets of all users were exported, so enable none without a new secret"))
	}
	for _, by := range t.issuers {
		found = append(found, toCheck("%s got a secret from %s at %s; if that was the thief, revoke that name too",
			t.name, by.User, time.Unix(0, by.DateNs).Format(time.DateTime)))
	}
	return slices.Concat(deleted, found, ofPolicies)
}

func (e entity) findings(h *history) (found []Finding) {
	switch {
	case h.created && e.Kind == providerKind:
		return []Finding{finding("created", e.aws("delete-open-id-connect-provider"))}
	case h.created && e.Kind == policyKind: // a token of single sign-on can name any policy
		return []Finding{finding("created", append(e.deleteOldVersions(), e.aws("delete-policy"))...)}
	}
	present := e.items()
	var renamed []Finding // comes last, because the other commands use the present name
	for _, i := range sorted(h.ledgers) {
		earlier, differs := h.ledgers[i].Earlier(present[i])
		verb := "changed"
		switch {
		case !differs:
			continue
		case earlier == "":
			verb = "new"
		case present[i] == "":
			verb = "removed"
		}
		text := strings.TrimSpace(verb+" "+i.kind+" "+i.name) + remark(h.ledgers[i].ChangedSince)
		if f := finding(text, e.restore(i, earlier, present[i])...); i.kind == nameItem {
			renamed = append(renamed, f)
		} else {
			found = append(found, f)
		}
	}
	return append(found, renamed...)
}

// createAgain returns the commands that bring back a deleted policy or group, unless another one has its name.
func (p *Plan) createAgain(e entity) (commands []string) {
	switch {
	case slices.ContainsFunc(p.entities, func(other entity) bool { return other.title() == e.title() }):
	case e.Kind == policyKind:
		return []string{command("aws iam create-policy", "policy-name", e.Name, "path", e.Path,
			"policy-document", e.policy.Document())}
	case e.Kind == iam.Group:
		commands = []string{e.aws("create-group", "path", e.Path)}
		empty := entity{Identity: iam.Identity{Path: e.Path, Name: e.Name}}.items()
		earlier := e.items()
		for _, i := range differing(empty, earlier) {
			commands = append(commands, e.restore(i, earlier[i], empty[i])...)
		}
	}
	return commands
}

// restore returns the commands that give an item its earlier value, or nil if there are none. No command enables a
// user or an access key, because the thief may know the secret.
func (e entity) restore(i item, earlier, present string) []string {
	one := func(operation string, flags ...string) []string { return []string{e.aws(operation, flags...)} }
	kind := string(e.Kind)
	var remove, put []string
	switch hasTags := e.Kind == iam.User || e.Kind == iam.Role; {
	case i.kind == attachedItem:
		remove = one("detach-"+kind+"-policy", "policy-arn", i.name)
		put = one("attach-"+kind+"-policy", "policy-arn", i.name)
	case i.kind == inlineItem:
		remove = one("delete-"+kind+"-policy", "policy-name", i.name)
		put = one("put-"+kind+"-policy", "policy-name", i.name, "policy-document", earlier)
	case i.kind == boundaryItem:
		remove = one("delete-" + kind + "-permissions-boundary")
		put = one("put-"+kind+"-permissions-boundary", "permissions-boundary", earlier)
	case i.kind == groupItem:
		remove = one("remove-user-from-group", "group-name", i.name)
		put = one("add-user-to-group", "group-name", i.name)
	case i.kind == tagItem && hasTags:
		remove = one("untag-"+kind, "tag-keys", string(encode([]string{i.name})))
		put = one("tag-"+kind, "tags", earlier)
	case i.kind == clientItem:
		remove = one("remove-client-id-from-open-id-connect-provider", "client-id", i.name)
		put = one("add-client-id-to-open-id-connect-provider", "client-id", i.name)
	case i.kind == trustItem:
		put = one("update-assume-role-policy", "policy-document", earlier)
	case i.kind == sessionItem:
		put = one("update-role", "max-session-duration", earlier)
	case i.kind == contentItem:
		put = e.restoreContent(earlier)
	case i.kind == nameItem && e.Kind == iam.Group: // the commands for its members need the earlier name
		folder, name := path.Split(earlier)
		put = one("update-group", "new-path", folder, "new-group-name", name)
	case i.kind == keyItem && present != "":
		return []string{"ozone mc admin user svcacct disable -- store " + cli.ShellWord(i.name)}
	case i.kind == enabledItem:
		kind = strings.Replace(kind, personKind, "user", 1)
		remove = []string{"ozone mc admin " + kind + " disable -- store " + cli.ShellWord(e.Name)}
	}
	if earlier == "" {
		return remove
	}
	return put
}

// restoreContent returns the commands that give a managed policy an earlier document.
func (e entity) restoreContent(document string) []string {
	for _, v := range e.policy.Versions {
		if v.Document == document {
			return []string{e.aws("set-default-policy-version", "version-id", fmt.Sprint("v", v.Number))}
		}
	}
	makeRoom := e.deleteOldVersions()
	return append(makeRoom[:min(1, len(makeRoom))],
		e.aws("create-policy-version --set-as-default", "policy-document", document))
}

func (e entity) deleteOldVersions() (commands []string) {
	for _, v := range e.policy.Versions {
		if v.Number != e.policy.Default {
			commands = append(commands, e.aws("delete-policy-version", "version-id", fmt.Sprint("v", v.Number)))
		}
	}
	return commands
}

// aws returns a command of the AWS CLI for this entity.
func (e entity) aws(operation string, flags ...string) string {
	subject := []string{string(e.Kind) + "-name", e.Name}
	switch e.Kind {
	case policyKind:
		subject = []string{"policy-arn", e.policy.ARN()}
	case providerKind:
		subject = []string{"open-id-connect-provider-arn", e.provider.ARN()}
	}
	return command("aws iam "+operation, append(subject, flags...)...)
}
