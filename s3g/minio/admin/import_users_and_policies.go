package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// importer adds the users, groups, policies and access keys of a MinIO server. No user gets more rights than
// there. What exists here and is different stays as it is, unless overwrite is set. What only this store
// has is reported, and stays.
type importer struct {
	*call
	*api.IAM
	overwrite bool
	dryRun    bool // only compares
	result    api.ImportResult

	policyOutcomes map[string]rights // by name
	groupOutcomes  map[string]rights
	importedUsers  map[string]bool // those with the same rights as on MinIO
}

// rights are what a policy or a group of MinIO gives and takes here.
type rights struct {
	arn    string // of the policy
	usable bool   // means the same here
	denies bool   // takes rights away
}

// addressAllEntities sets the parameters of IAM for operations on all users, groups and policies. Who may perform them
// could also create another administrator.
func (c *call) addressAllEntities() {
	for _, name := range []string{"UserName", "GroupName", "PolicyName"} {
		c.Form.Set(name, "*")
	}
	c.Form.Set("PolicyArn", iam.AdministratorAccess)
}

// importIAM returns the operation that imports a zip file of MinIO, or with dryRun compares the store with it. version2
// selects import-iam-v2, whose response lists the failures. The older import-iam has no response, and so returns an
// error for them.
func importIAM(version2, dryRun bool) func(c *call) (task, error) {
	return func(c *call) (task, error) {
		if c.Secret == "" {
			return nil, errOpenMode
		}
		c.addressAllEntities()
		return func() (any, error) {
			done, err := c.awaitUnzipping()
			if err != nil {
				return nil, err
			}
			defer done()
			exported, err := api.ReadIAM(c.Body)
			if err != nil {
				return nil, s3err.InvalidRequest.Wrap(err).Withf("The body is not an export of MinIO: %v.", err)
			}
			i := &importer{call: c, IAM: exported, overwrite: c.Query.Get("overwrite") == "true", dryRun: dryRun}
			i.policyOutcomes = map[string]rights{}
			i.groupOutcomes = map[string]rights{}
			i.importedUsers = map[string]bool{}
			if err := i.run(); err != nil {
				return nil, err
			}
			if version2 {
				return i.result, nil
			}
			if failed := i.result.Failed.All(); len(failed) > 0 {
				return nil, s3err.InvalidRequest.Withf("Everything was imported except: %s.",
					strings.Join(failed, "; "))
			}
			return nil, nil
		}, nil
	}
}

// run imports the export. Each kind of entity comes before the kinds that refer to it.
func (i *importer) run() error {
	// An empty update reads the newest state.
	if err := i.iam.Directory().Update(i.ctx, func(*iam.Tx) error { return nil }); err != nil {
		return err
	}
	if err := eachByName(i, i.Policies, i.addPolicy); err != nil {
		return err
	}
	if err := eachByName(i, i.Groups, i.addGroup); err != nil {
		return err
	}
	if err := eachByName(i, i.Users, i.addUser); err != nil {
		return err
	}
	if err := eachByName(i, i.Keys, i.addKey); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(i.STSPolicies)) {
		i.unsupported(api.OutsideUserEntity, name, "this user of an identity provider or LDAP has no equivalent here")
	}
	for _, name := range slices.Sorted(maps.Keys(i.GroupPolicies)) {
		if _, ok := i.Groups[name]; !ok {
			i.unsupported(api.OutsideGroupEntity, name, "this group of LDAP has no equivalent here")
		}
	}
	i.findHiddenPolicies()
	return i.findExtras()
}

// findHiddenPolicies reports the users, groups and roles that still have a built-in policy, although the import has
// created a different policy with that name. Clients show only the name, so nobody would notice. The user that holds
// root's access keys is meant to keep its built-in policy.
func (i *importer) findHiddenPolicies() {
	for _, holder := range slices.Concat(i.state.All(iam.User), i.state.All(iam.Group), i.state.All(iam.Role)) {
		for _, arn := range slices.Concat(holder.Attached, []string{holder.Boundary}) {
			p := i.state.Policy(arn)
			isHidden := p != nil && i.state.PolicyNamed(p.Name).Document() != p.Document()
			if isHidden && !holder.OfRoot {
				i.unsupported(api.PolicyEntity, fmt.Sprintf("%s of the %s %s", p.Name, holder.Kind, holder.Name),
					"it is still the built-in policy. Detach it and attach it again to get the imported one")
			}
		}
	}
}

// findExtras reports the entities that the export lacks, in an order in which they can be removed. The administrator
// and the credentials of this request are not among them.
func (i *importer) findExtras() error {
	users, usersErr := i.iam.Directory().Users(i.ctx) // after an error, groups and policies are still reported
	reportUnless := func(entity, name string, wanted bool) {
		if !wanted {
			i.result.Add(api.Difference{Kind: api.Extra, Entity: entity, Name: name})
		}
	}
	for _, u := range users {
		for _, k := range u.AccessKeys {
			reportUnless(api.KeyEntity, k.ID, has(i.Keys, k.ID) || k.ID == i.AccessKey)
		}
		isProtected := i.iam.IsRoot(u.Name) || u.Name == i.Caller.User
		reportUnless(api.UserEntity, u.Name, has(i.Users, u.Name) || isProtected)
	}
	for _, g := range i.state.All(iam.Group) {
		reportUnless(api.GroupEntity, g.Name, has(i.Groups, g.Name))
	}
	policies := i.state.Policies()
	for _, key := range slices.Sorted(maps.Keys(policies)) {
		p := policies[key]
		reportUnless(api.PolicyEntity, p.Name, has(i.Policies, p.Name) || p.BuiltIn())
	}
	return usersErr
}

func has[T any](entities map[string]T, name string) bool {
	_, found := entities[name]
	return found
}

// eachByName calls f for each entity. Before each call, and at the end, i.state has the changes so far.
func eachByName[T any](i *importer, entities map[string]T, f func(name string, entity T) error) error {
	if err := i.readState(); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(entities)) {
		importErr := f(name, entities[name])
		readErr := i.readState()
		if err := cmp.Or(importErr, readErr); err != nil {
			return err
		}
	}
	return nil
}

func (i *importer) unsupported(entity, name, reason string, args ...any) {
	reason = fmt.Sprintf(reason, args...)
	i.result.Add(api.Difference{Kind: api.Unsupported, Entity: entity, Name: name, Reason: reason})
}

// reconcile calls write to create or overwrite an entity, such as a user, if that is needed and permitted. Otherwise it
// reports any difference. It returns whether the entity now equals that of the export; a dry run pretends so.
//
// differs is the result of a comparison, such as {"status": true, "policy": false}. nil means that the entity is
// missing.
func (i *importer) reconcile(entity, name string, differs map[string]bool, write func() error) (bool, error) {
	d := api.Difference{Kind: api.Missing, Entity: entity, Name: name}
	if differs != nil {
		maps.DeleteFunc(differs, func(_ string, different bool) bool { return !different })
		if len(differs) == 0 {
			return true, nil
		}
		d.Kind = api.Different
		d.Reason = strings.Join(slices.Sorted(maps.Keys(differs)), ", ")
	}
	mayWrite := d.Kind == api.Missing || i.overwrite
	if mayWrite && !i.dryRun {
		// If only this entity is refused, the import reports it and goes on. Any other error ends the import.
		err := write()
		reason, refused := entityRefusal(err)
		if !refused {
			return err == nil, err
		}
		d.Refusal = reason
	}
	// The difference remains: the write was refused or not permitted, or this is a dry run.
	i.result.Add(d)
	return i.dryRun, nil
}

// entityRefusal reports whether err means that om or IAM does not accept one entity, and why.
func entityRefusal(err error) (reason string, refused bool) {
	if e, ok := errors.AsType[*ozerr.Error](err); ok && e.Code == ozerr.InvalidArgument {
		return e.Message, true
	}
	if e := iam.AsError(err); e != nil {
		return e.Message, true
	}
	return "", false
}

// placeholder stands in for a policy that cannot be copied. Tokens of single sign-on still name the policy. They
// would otherwise lose its Deny, or get the rights of a built-in policy or of an earlier copy.
const placeholder = `{"Version":"` + authz.MinIOVersion + `","Statement":[` +
	`{"Sid":"CouldNotBeImported","Effect":"Deny","Action":["*"],"Resource":["arn:aws:s3:::*"]}]}`

// addPolicy imports a policy. One that cannot be copied is replaced by a placeholder that denies everything, unless
// leaving it out can give nobody more rights.
func (i *importer) addPolicy(name string, document json.RawMessage) error {
	old := i.state.PolicyNamed(name)
	text, refusal := exportedPolicy(document)
	if strings.Contains(name, "/") { // it would look like a path in an ARN
		refusal = errors.New("its name has a slash")
	}
	isBuiltIn := old != nil && old.BuiltIn()
	sameAsBuiltIn := isBuiltIn && old.Document() == text
	// The store has this policy already, and no user or group of the export needs an entry for it.
	if sameAsBuiltIn && !i.attached(name) {
		return nil
	}
	denies := strings.Contains(string(document), "Deny") // a cautious guess, because the document may not parse
	if refusal != nil {
		i.unsupported(api.PolicyEntity, name, "%v", refusal)
		// No Deny is lost, and no other policy would apply under this name, so the policy can be left out.
		if old == nil && !denies {
			i.policyOutcomes[name] = rights{}
			return nil
		}
		text = placeholder
	}
	arn, stored, err := i.reconcilePolicy(name, text)
	usable := stored && refusal == nil
	i.policyOutcomes[name] = rights{arn: arn, usable: usable, denies: denies}
	if usable {
		i.result.Added.Policies = append(i.result.Added.Policies, name)
	}
	return err
}

// reconcilePolicy stores a policy of the export, or reports how the existing one differs. ok says whether the store now
// has this text under the name.
func (i *importer) reconcilePolicy(name, text string) (arn string, ok bool, err error) {
	var differs map[string]bool
	p := &iam.Policy{Name: name, Path: "/"}
	old := i.state.PolicyNamed(name)
	isBuiltIn := old != nil && old.BuiltIn()
	hidesBuiltIn := isBuiltIn && old.Document() != text
	// A built-in policy cannot be changed. If its text differs, differs stays nil, which means "missing": a new policy
	// is created, and takes over the name.
	if old != nil && !hidesBuiltIn {
		differs = map[string]bool{"document": old.Document() != text}
		p = old
	}
	ok, err = i.reconcile(api.PolicyEntity, p.Name, differs, func() error {
		return i.iam.Directory().Update(i.ctx, func(tx *iam.Tx) error {
			tx.SetPolicyDocument(name, text)
			return nil
		})
	})
	return p.ARN(), ok, err
}

// attached reports whether a policy belongs to a user or group of the export.
func (i *importer) attached(policy string) bool {
	for _, all := range []map[string]api.Attached{i.UserPolicies, i.GroupPolicies} {
		for _, a := range all {
			if slices.Contains(splitNames(a.Policies), policy) {
				return true
			}
		}
	}
	return false
}

// usablePolicies returns the ARNs to attach to holder, a user or a group that has the policies a in the export.
//
// A policy that could not be imported is left out. If it has a Deny, the holder would gain rights, so it is listed in
// lost. A policy that is missing from the export is only reported, because MinIO ignores it too.
func (i *importer) usablePolicies(entity, holder string, a api.Attached) (arns, lost []string) {
	for _, name := range splitNames(a.Policies) {
		switch p, known := i.policyOutcomes[name]; {
		case !known:
			i.unsupported(entity, holder, "its policy %q is not in the export", name)
		case p.usable:
			arns = append(arns, p.arn)
		case p.denies:
			lost = append(lost, "policy "+name)
		}
	}
	slices.Sort(arns)
	return slices.Compact(arns), lost
}

// addGroup imports a group without its users, and records in i.groupOutcomes whether they can join it.
func (i *importer) addGroup(name string, g api.Group) error {
	arns, lostDenials := i.usablePolicies(api.GroupEntity, name, i.GroupPolicies[name])
	wanted := iam.Identity{Kind: iam.Group, Name: name, Attached: arns, Disabled: g.Status == api.Disabled}
	denies := len(lostDenials) > 0
	for _, policy := range splitNames(i.GroupPolicies[name].Policies) {
		denies = denies || i.policyOutcomes[policy].denies
	}
	// This entry stays if the group cannot be copied. Its users are then disabled if they would escape a Deny.
	i.groupOutcomes[name] = rights{denies: denies && !wanted.Disabled}
	old := i.state.Identity(iam.Group, name)
	copied, err := i.reconcile(api.GroupEntity, name, compareRights(old, &wanted), func() error {
		if old == nil {
			if err := i.iam.Directory().CreateGroup(i.ctx, name); err != nil {
				return err
			}
		}
		return i.replace(&wanted)
	})
	if !copied {
		return err
	}
	// The group exists now. If it lacks a policy with a Deny, its users are disabled instead of joining it.
	i.groupOutcomes[name] = rights{usable: len(lostDenials) == 0, denies: len(lostDenials) > 0}
	i.result.Added.Groups = append(i.result.Added.Groups, name)
	return nil
}

// addUser adds a user, whose access key is its name. If a policy that denies something could not be copied, the
// user is disabled.
func (i *importer) addUser(name string, u api.User) error {
	wanted := iam.Identity{Kind: iam.User, Name: name, Disabled: u.Status == api.Disabled}
	arns, lost := i.usablePolicies(api.UserEntity, name, i.UserPolicies[name])
	groups, lostGroups := i.groupsOf(name)
	wanted.Attached = arns
	wanted.Groups = groups
	lost = append(lost, lostGroups...)
	if len(lost) > 0 && !wanted.Disabled {
		wanted.Disabled = true
		i.unsupported(api.UserEntity, name, "it is disabled here, because the %s could not be copied",
			strings.Join(lost, " and the "))
	}
	secret, err := secretOf(i.call, name)
	switch {
	case err != nil:
		return err
	case !i.iam.IsRoot(name):
		return i.reconcileUser(&wanted, secret, u.SecretKey)
	case secret != u.SecretKey:
		i.unsupported(api.UserEntity, name, "it is the administrator here, with another secret key")
	default:
		// The user is root here, with the same secret, so there is nothing to store.
		i.result.Added.Users = append(i.result.Added.Users, name)
	}
	return nil
}

// reconcileUser gives a user its rights and its secret. secret is the one that it has now, if any.
func (i *importer) reconcileUser(wanted *iam.Identity, secret, wantedSecret string) error {
	old, err := i.iam.Directory().Find(i.ctx, i.state, iam.User, wanted.Name)
	if err != nil && !iam.HasCode(err, "NoSuchEntity") {
		return err
	}
	differs := compareRights(old, wanted)
	if old != nil {
		differs["secret key"] = secret != wantedSecret
	}
	writeUser := func() (err error) {
		if old == nil {
			_, err = i.iam.Directory().CreateUser(i.ctx, *wanted)
		} else {
			err = i.replace(wanted)
		}
		if err != nil || secret == wantedSecret {
			return err
		}
		return i.iam.Directory().SetSecret(i.ctx, wanted.Name, wantedSecret)
	}
	isImported, err := i.reconcile(api.UserEntity, wanted.Name, differs, writeUser)
	i.importedUsers[wanted.Name] = isImported // false after an error
	if isImported {
		i.result.Added.Users = append(i.result.Added.Users, wanted.Name)
	}
	return err
}

// compareRights says for each property of a user or group whether it differs between this store (here) and the export
// (wanted, whose lists are sorted). The result is nil if here is nil.
func compareRights(here, wanted *iam.Identity) map[string]bool {
	if here == nil {
		return nil
	}
	hasOtherRights := len(here.Inline) > 0 || here.Owner != "" // MinIO has neither inline policies nor owners
	sorted := func(list []string) []string { return slices.Sorted(slices.Values(list)) }
	return map[string]bool{
		"status":   here.Disabled != wanted.Disabled,
		"policies": !slices.Equal(sorted(here.Attached), wanted.Attached) || hasOtherRights,
		"groups":   !slices.Equal(sorted(here.Groups), wanted.Groups),
	}
}

// replace gives a user or group the rights that it has on MinIO. A permissions boundary remains.
func (i *importer) replace(wanted *iam.Identity) error {
	return i.iam.Directory().Change(i.ctx, wanted.Kind, wanted.Name, func(_ *iam.Tx, u *iam.Identity) error {
		u.Disabled = wanted.Disabled
		u.Attached = wanted.Attached
		u.Groups = wanted.Groups
		u.Inline = nil
		u.Owner = ""
		return nil
	})
}

// groupsOf returns the groups of the export that a user can join here. lost names the user's groups that could not be
// copied and have a Deny, which the user would escape.
func (i *importer) groupsOf(user string) (groups, lost []string) {
	for _, name := range slices.Sorted(maps.Keys(i.Groups)) {
		if !slices.Contains(i.Groups[name].Members, user) {
			continue
		}
		if g := i.groupOutcomes[name]; g.usable {
			groups = append(groups, name)
		} else if g.denies {
			lost = append(lost, "group "+name)
		}
	}
	return groups, lost
}
