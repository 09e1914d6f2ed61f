package root

import (
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// fillWithAccessKeys creates ever smaller access keys of the user app, until not one more byte fits.
func (a *attack) fillWithAccessKeys(thief signer) (last signer) {
	create := func(parameters ...string) bool {
		answer, ok := a.query(thief, "iam", "CreateAccessKey", append(parameters, "UserName", "app")...)
		if ok {
			last = credentialsIn(answer)
		}
		return ok
	}
	for _, padding := range []int{3800, 1000, 0} {
		policy := allow(`"Sid":"a` + strings.Repeat("a", padding) + `","Action":"s3:*","Resource":"*"`)
		for create("Name", "n", "Policy", policy) {
		}
	}
	for create("Name", "n") {
	}
	a.need(a.query(thief, "iam", "DeleteAccessKey", "UserName", "app", "AccessKeyId", last.AccessKey))
	for length := 256; length > 0; length-- {
		if create("Name", strings.Repeat("n", length)) {
			break
		}
	}
	return last
}

func (a *attack) wantLockedOut(s signer) {
	a.Helper()
	if _, ok := a.send(s, "PUT /photos/ransom-note", "pay"); ok {
		a.Errorf("the access key %s can still upload", s.AccessKey)
	}
}

func TestThiefWithAFullRecordCanBeDisabled(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	last := a.fillWithAccessKeys(a.loot[0])
	a.need(a.mc(a.root, "admin user disable store app"))
	a.wantLockedOut(a.loot[0])
	a.wantLockedOut(last)
}

func TestThiefWithAFullRecordCanBeRevoked(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	since := sinceNow()
	last := a.fillWithAccessKeys(a.loot[0])
	a.operator().ozone("admin revoke app -y"+since, "", 0, "user app: disable")
	a.wantLockedOut(a.loot[0])
	a.wantLockedOut(last)
}

// A stored document may have grown to om's limit. Such a document must not protect the thief's other users.
func TestRevokeGoesOnAfterARefusal(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	thief := a.loot[0]
	w := a.operator()
	since := sinceNow()
	a.need(a.query(thief, "iam", "CreateUser", "UserName", "backdoor"))
	a.need(a.query(thief, "iam", "AttachUserPolicy", "UserName", "backdoor", "PolicyArn", "arn:aws:iam::aws:policy/readwrite"))
	backdoor := credentialsIn(a.need(a.query(thief, "iam", "CreateAccessKey", "UserName", "backdoor")))
	spare := credentialsIn(a.need(a.query(thief, "iam", "CreateAccessKey", "UserName", "app", "Name", "padding")))

	state, err := w.c.IAM(t.Context(), 0)
	w.must(nil, err)
	full := state.Documents[slices.IndexFunc(state.Documents, func(d client.IAMDocument) bool { return d.Name == "user/app" })]
	padding := strings.Repeat("n", 128<<10-len(full.Content))
	full.Content = []byte(strings.Replace(string(full.Content), "padding", "padding"+padding, 1))
	w.must(w.c.ChangeIAM(t.Context(), state.Version, []client.IAMDocument{full}))

	w.ozone("admin revoke app -y"+since, "", 255, "user app cannot be disabled", "Delete an access key")
	a.wantLockedOut(backdoor)

	a.need(a.query(a.root, "iam", "DeleteAccessKey", "UserName", "app", "AccessKeyId", spare.AccessKey))
	a.closeAll("admin revoke app -y"+since, "user app: disable")
	a.wantLockedOut(thief)
}

// The line separator does not count for the size of a policy, and grows when a revocation encodes the policy anew.
func TestRoleWithAPaddedTrustPolicyCanBeRevoked(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	since := sinceNow()
	for padding := 21000; padding > 0; padding -= 1000 {
		trust := allow(`"Action":"sts:AssumeRole","Principal":{"AWS":"*"},"Condition":{"StringNotEquals":` +
			`{"aws:UserAgent":"` + strings.Repeat("\u2028", padding) + `"}}`)
		if _, ok := a.query(a.loot[0], "iam", "CreateRole", "RoleName", "r", "AssumeRolePolicyDocument", trust); ok {
			break
		}
	}
	a.operator().ozone("admin revoke app -y"+since, "", 0, "role r: disable", "Disabled: role r")
}
