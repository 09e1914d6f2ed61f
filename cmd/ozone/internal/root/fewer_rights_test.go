package root

import (
	"errors"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// om's TestTakingRightsAwayNeverFails has the rule. This test checks that om recognizes what the gateway sends.
func TestRightsAreTakenFromAFullRecordWithoutABudget(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	change := func(words string, more ...string) (string, bool) {
		action, parameters, _ := strings.Cut(words+" UserName app", " ")
		return a.query(a.root, "iam", action, append(strings.Fields(parameters), more...)...)
	}
	a.need(change("AddUserToGroup GroupName staff"))
	a.need(change("PutUserPolicy PolicyName p", "PolicyDocument", allow(`"Action":"*","Resource":"*"`)))
	const tag = "TagUser Tags.member.1.Key a Tags.member.1.Value b"
	a.need(change(tag))
	last := a.fillWithAccessKeys(a.loot[0])
	// Changes for an outdated version use up most of the budget, and are quick because nothing is stored.
	asRoot := client.WithOrigin(t.Context(), client.Origin{Actor: "root"})
	large := []client.IAMDocument{{Name: "user/new", Content: make([]byte, 512<<10)}}
	for {
		if _, err := a.operator().c.ChangeIAM(asRoot, 1, large); !errors.Is(err, ozerr.PreconditionFailed) {
			break
		}
	}
	for hasBudget := true; hasBudget; {
		_, hasBudget = change(tag)
	}
	a.need(change("UpdateAccessKey Status Inactive AccessKeyId " + last.AccessKey))
	a.need(a.mc(a.root, "admin user svcacct disable store "+a.loot[0].AccessKey))
	a.need(a.mc(a.root, "admin user disable store app"))
	a.need(change("RemoveUserFromGroup GroupName staff"))
	a.need(change("UntagUser TagKeys.member.1 a"))
	a.need(change("DeleteUserPolicy PolicyName p"))
	a.need(change("DetachUserPolicy PolicyArn arn:aws:iam::aws:policy/AdministratorAccess"))
	a.need(change("DeleteAccessKey AccessKeyId " + last.AccessKey))
	a.need(a.mc(a.root, "admin user rm store app"))
}
