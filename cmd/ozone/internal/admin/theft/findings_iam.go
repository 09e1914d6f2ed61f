package theft

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// SignIns says what to do if the thief may still sign in under a name that the plan cannot disable. lockedOut is the
// operator's word that the thief cannot.
func (p *Plan) SignIns(hasChanges, lockedOut bool) (found []Finding, _ error) {
	t := p.trace
	add := func(subject, text string) { found = append(found, Finding{Class: Access, Text: subject + ": " + text}) }
	for _, gateway := range t.oldGateways {
		add("gateway "+gateway, "the root password is not new; change it, and restart")
	}
	user := parse(p.present[userPrefix+t.name])
	switch unknown := user.id == "" && !t.isRole && !hasChanges; {
	case t.isRoot, t.owners[t.name] != "", user.id != "" && !user.OfRoot:
	case unknown && lockedOut && isWebIdentity(t.name):
		return []Finding{toCheck("%s: nothing is open under exactly this name", t.name)}, nil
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
		if h := t.entities[e.id]; h != nil && e.Kind == "policy" {
			ofPolicies = append(ofPolicies, about(e.title(), t.findings(e, h))...)
		} else if h != nil {
			found = append(found, about(e.title(), t.findings(e, h))...)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(gone)) {
		if h := gone[id]; h.deleted && !h.created {
			found = append(found, toCheck("%s: deleted", h.title))
		}
	}
	if t.exported {
		found = append(found, toCheck("the secrets of all users were exported, so enable none without a new secret"))
	}
	for _, by := range t.issuers {
		found = append(found, toCheck("%s got a secret from %s at %s; if that was the thief, revoke that name too",
			t.name, by.User, time.Unix(0, by.DateNs).Format(time.DateTime)))
	}
	return append(found, ofPolicies...)
}

func (t *trace) findings(e entity, h *history) (found []Finding) {
	switch {
	case h.created && e.Kind == "oidc-provider":
		return []Finding{finding(Access, "created", e.aws("delete-open-id-connect-provider"))}
	case h.created && e.Kind == "policy": // a token of single sign-on can name any policy
		return []Finding{finding(Access, "created", append(e.deleteOldVersions(), e.aws("delete-policy"))...)}
	}
	added, removed := h.Added(e.items()), h.Removed(e.items())
	for _, item := range added {
		verb, earlier := "new", ""
		if i := slices.IndexFunc(removed, item.SameName); i >= 0 {
			verb, earlier = "changed", removed[i].Value
		}
		if item.Kind != blame.Statement {
			found = append(found, finding(Access, describe(verb, item), e.closeItem(item, earlier)...))
		}
	}
	for _, item := range removed {
		if item.Kind != blame.Statement && !slices.ContainsFunc(added, item.SameName) {
			found = append(found, finding(Access, describe("removed", item), t.restoreLimits(e, item)...))
		}
	}
	return append(found, e.trustFindings(added, removed)...)
}

// restoreLimits returns the commands that deny again what a removed item has denied. They use inline policies, because
// a group or a managed policy may be gone, and may also allow something.
func (t *trace) restoreLimits(e entity, removed blame.Item) (commands []string) {
	if removed.Kind == boundaryItem {
		return e.closeItem(removed, removed.Value)
	}
	for _, policy := range t.policiesOf(removed) {
		denials := denialsAmong(blame.Values(blame.Statements(policy)))
		document := blame.WithStatements(policy, denials)
		inline := removed
		if removed.Kind != inlineItem {
			inline = blame.Item{Kind: inlineItem, Name: fmt.Sprintf("denials-%.4x", sha256.Sum256([]byte(document)))}
		}
		if len(denials) > 0 && e.Inline[inline.Name] != document {
			commands = append(commands, e.closeItem(inline, document)...)
		}
	}
	return commands
}

// policiesOf returns the policies that an item has imposed before the thief's changes.
func (t *trace) policiesOf(item blame.Item) (policies []string) {
	switch item.Kind {
	case inlineItem, contentItem:
		return []string{item.Value}
	case groupItem, attachedItem:
		if t.originals[item.Name].Disabled {
			return []string{`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"*","Resource":"*"}}`}
		}
		for _, part := range t.originals[item.Name].items() {
			policies = append(policies, t.policiesOf(part)...)
		}
	}
	return policies
}

func describe(verb string, item blame.Item) string {
	return strings.TrimSpace(verb + " " + item.Kind + " " + item.Name)
}

// trustFindings returns nothing for a role that the thief has created, because that role stays disabled.
func (e entity) trustFindings(added, removed []blame.Item) []Finding {
	statements := func(items []blame.Item) []string {
		isOther := func(item blame.Item) bool { return item.Kind != blame.Statement }
		return blame.Values(slices.DeleteFunc(items, isOther))
	}
	rest := statements(slices.Concat(blame.Without(e.items(), added), removed))
	if len(statements(slices.Concat(added, removed))) == 0 || len(rest) == 0 {
		return nil
	}
	return []Finding{finding(Access, "changed trust policy; the earlier one also enables the role again",
		e.aws("update-assume-role-policy", "policy-document", blame.WithStatements(e.Trust, rest)))}
}

// closeItem returns the commands that remove an item or give it its earlier value, or nil if there are none.
func (e entity) closeItem(item blame.Item, earlier string) []string {
	one := func(operation string, flags ...string) []string { return []string{e.aws(operation, flags...)} }
	switch kind, hasTags := string(e.Kind), e.Kind == iam.User || e.Kind == iam.Role; {
	case item.Kind == attachedItem:
		return one("detach-"+kind+"-policy", "policy-arn", item.Name)
	case item.Kind == inlineItem && earlier == "":
		return one("delete-"+kind+"-policy", "policy-name", item.Name)
	case item.Kind == inlineItem:
		return one("put-"+kind+"-policy", "policy-name", item.Name, "policy-document", earlier)
	case item.Kind == boundaryItem && earlier != "":
		return one("put-"+kind+"-permissions-boundary", "permissions-boundary", earlier)
	case item.Kind == groupItem:
		return one("remove-user-from-group", "group-name", item.Name)
	case item.Kind == tagItem && hasTags && earlier == "":
		return one("untag-"+kind, "tag-keys", string(encode([]string{item.Name})))
	case item.Kind == tagItem && hasTags:
		return one("tag-"+kind, "tags", string(encode([]iam.Tag{{Key: item.Name, Value: earlier}})))
	case item.Kind == clientItem:
		return one("remove-client-id-from-open-id-connect-provider", "client-id", item.Name)
	case item.Kind == contentItem && earlier != "":
		return e.restoreContent(earlier)
	case item.Kind == keyItem:
		return []string{"ozone mc admin user svcacct disable -- store " + cli.ShellWord(item.Name)}
	case item.Kind == enabledItem && e.Kind != iam.Role:
		return []string{"ozone mc admin " + kind + " disable -- store " + cli.ShellWord(e.Name)}
	}
	return nil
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
	case "policy":
		subject = []string{"policy-arn", e.policy.ARN()}
	case "oidc-provider":
		subject = []string{"open-id-connect-provider-arn", e.provider.ARN()}
	}
	return command("aws iam "+operation, append(subject, flags...)...)
}
