package theft

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/blame"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// InIAM returns the thief's changes of IAM that are in effect once the plan is carried out.
func (p *Plan) InIAM() (found []Finding) {
	t := p.trace
	var ofPolicies []Finding // come last, because only a detached policy can be deleted
	gone := maps.Clone(t.entities)
	for _, e := range p.entities {
		delete(gone, e.id)
		if h := t.entities[e.id]; h != nil && e.Kind == "policy" {
			ofPolicies = append(ofPolicies, about(e.title(), e.findings(h))...)
		} else if h != nil {
			found = append(found, about(e.title(), e.findings(h))...)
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

func (e entity) findings(h *history) (found []Finding) {
	switch {
	case h.created && e.Kind == "oidc-provider":
		return []Finding{closable(Access, "created", e.aws("delete-open-id-connect-provider"))}
	case h.created && e.Kind == "policy": // a token of single sign-on can name any policy
		return []Finding{closable(Access, "created", append(e.deleteOldVersions(), e.aws("delete-policy"))...)}
	}
	added, removed := h.Added(e.items()), h.Removed(e.items())
	for _, item := range added {
		verb, earlier := "new", ""
		if i := slices.IndexFunc(removed, item.SameName); i >= 0 {
			verb, earlier = "changed", removed[i].Value
		}
		if commands := e.closeItem(item, earlier); commands != nil {
			found = append(found, closable(Access, describe(verb, item), commands...))
		} else if item.Kind != blame.Statement {
			found = append(found, toCheck("%s", describe(verb, item)))
		}
	}
	for _, item := range removed {
		switch {
		case item.Kind == blame.Statement, slices.ContainsFunc(added, item.SameName):
		case item.Kind == boundaryItem, item.Kind == inlineItem && strings.Contains(item.Value, `"Deny"`):
			found = append(found, closable(Access, describe("removed", item), e.closeItem(item, item.Value)...))
		default:
			found = append(found, toCheck("%s", describe("removed", item)))
		}
	}
	return append(found, e.trustFindings(added, removed)...)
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
	return []Finding{closable(Access, "changed trust policy; the earlier one also enables the role again",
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
		return []string{"ozone mc admin user svcacct disable -- store " + word(item.Name)}
	case item.Kind == enabledItem && e.Kind != iam.Role:
		return []string{"ozone mc admin " + kind + " disable -- store " + word(e.Name)}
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
