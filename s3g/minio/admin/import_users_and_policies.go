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

	policyOutcomes map[string]importOutcome // by name
	groupOutcomes  map[string]importOutcome
	importedUsers  map[string]bool // those with the same rights as on MinIO

	// hasRootCredentials says whether a user in the export has the name and the secret of this store's root.
	hasRootCredentials map[string]bool
}

// importOutcome records how the import of a policy or a group went, for the users and groups that depend on it.
type importOutcome struct {
	arn    string // of the policy
	usable bool   // it was imported, and means the same as on MinIO
	denies bool   // it has a Deny, so a user would gain rights by going without it
}

// requireRightsOnAllEntities makes the authorization, which reads its targets from c.Form, check the operation's
// actions against all users, groups and policies. Such an operation lets the caller become an administrator, so the
// caller must also be allowed to attach the administrator's policy.
func (c *call) requireRightsOnAllEntities() {
	for _, name := range []string{"UserName", "GroupName", "PolicyName"} {
		c.Form.Set(name, "*")
	}
	c.Form.Set("PolicyArn", iam.AdministratorAccess)
}

// iamImportMode distinguishes the operations that receive an export of users.
type iamImportMode int

const (
	iamImportV1     iamImportMode = iota // responds without a document
	iamImportV2                          // responds with what was added and what still differs
	iamImportDryRun                      // responds like iamImportV2, but changes nothing
)

// importIAM returns the parse function of an operation that imports users, groups, policies and access keys. The import
// itself is in the returned task, which runs only after execute has authorized the caller.
func importIAM(mode iamImportMode) func(c *call) (task, error) {
	return func(c *call) (task, error) {
		if c.Secret == "" { // the store runs without authentication ("open mode"), so it manages no users
			return nil, errOpenMode
		}
		c.requireRightsOnAllEntities()
		return func() (any, error) { return c.runIAMImport(mode) }, nil
	}
}

// runIAMImport imports the zip file of users, groups, policies and access keys in the request body, and returns the
// document of the response.
func (c *call) runIAMImport(mode iamImportMode) (any, error) {
	release, err := c.acquireImportMemory()
	if err != nil {
		return nil, err
	}
	defer release()

	exported, err := api.ReadIAM(c.Body)
	if err != nil {
		return nil, s3err.InvalidRequest.Wrap(err).Withf("The body is not an export of MinIO: %v.", err)
	}
	im := &importer{
		call:               c,
		IAM:                exported,
		overwrite:          c.Query.Get("overwrite") == "true",
		dryRun:             mode == iamImportDryRun,
		policyOutcomes:     map[string]importOutcome{},
		groupOutcomes:      map[string]importOutcome{},
		importedUsers:      map[string]bool{},
		hasRootCredentials: map[string]bool{},
	}
	if err := im.run(); err != nil {
		return nil, err
	}
	if mode != iamImportV1 {
		return im.result, nil
	}

	// Version 1 has no response document, so it can report failures only as an error.
	if failed := im.result.Failed.All(); len(failed) > 0 {
		return nil, s3err.InvalidRequest.Withf("Everything was imported except: %s.", strings.Join(failed, "; "))
	}
	return nil, nil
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

// reconcile brings one entity, such as a user, in line with the export. diff says how the two compare. reconcile calls
// write if the entity is missing, or if it differs and the request allows overwriting. A difference that remains is
// added to the response. imported reports whether the entity now matches the export.
func (i *importer) reconcile(entity, name string, diff comparison, write func() error) (imported bool, _ error) {
	difference := api.Difference{Kind: api.Missing, Entity: entity, Name: name}
	if !diff.missing {
		properties := diff.differingProperties()
		if len(properties) == 0 {
			return true, nil
		}
		difference.Kind = api.Different
		difference.Reason = strings.Join(properties, ", ")
	}

	if i.dryRun {
		// Pretend success, so that the entities that depend on this one are compared as they are in the export.
		i.result.Add(difference)
		return true, nil
	}
	if !diff.missing && !i.overwrite {
		i.result.Add(difference)
		return false, nil
	}

	err := write()
	if reason, refused := entityRefusal(err); refused {
		// The error concerns only this entity, so the import goes on.
		difference.Refusal = reason
		i.result.Add(difference)
		return false, nil
	}
	return err == nil, err
}

// comparison is the result of comparing an entity in the export with its counterpart in this store.
type comparison struct {
	missing bool            // this store has no such entity
	differs map[string]bool // by property, such as {"status": true, "policy": false}; nil if the entity is missing
}

// differingProperties returns the sorted names of the properties that differ.
func (c comparison) differingProperties() []string {
	var properties []string
	for property, differs := range c.differs {
		if differs {
			properties = append(properties, property)
		}
	}
	slices.Sort(properties)
	return properties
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

// denyAllPolicy stands in for a policy that cannot be copied. Tokens of single sign-on still name the policy. They
// would otherwise lose its Deny, or get the rights of a built-in policy or of an earlier copy.
const denyAllPolicy = `{"Version":"` + authz.MinIOVersion + `","Statement":[` +
	`{"Sid":"CouldNotBeImported","Effect":"Deny","Action":["*"],"Resource":["arn:aws:s3:::*"]}]}`

// addPolicy imports a policy. It records the outcome in i.policyOutcomes, where the import of users and groups later
// finds the ARN to attach.
func (i *importer) addPolicy(name string, document json.RawMessage) error {
	text, refusal := exportedPolicy(document)
	if strings.Contains(name, "/") { // the name would look like a path in an ARN
		refusal = errors.New("its name has a slash")
	}

	// An unchanged built-in policy needs no import. If nobody has it attached, nobody will look for its outcome either.
	existing := i.state.PolicyNamed(name)
	isBuiltIn := existing != nil && existing.BuiltIn()
	sameAsBuiltIn := isBuiltIn && existing.Document() == text
	if sameAsBuiltIn && !i.isAttachedInExport(name) {
		return nil
	}

	denies := strings.Contains(string(document), "Deny") // a cautious guess, because the document may not parse
	if refusal != nil {
		i.unsupported(api.PolicyEntity, name, "%v", refusal)
		// Single sign-on tokens can still name this policy. If it were left out, their holders would escape its Deny,
		// or get the rights of an existing policy with the same name. In those cases, deny everything instead.
		safeToOmit := !denies && existing == nil
		if safeToOmit {
			i.policyOutcomes[name] = importOutcome{usable: false}
			return nil
		}
		text = denyAllPolicy
	}

	arn, stored, err := i.reconcilePolicy(name, text)
	usable := stored && refusal == nil
	i.policyOutcomes[name] = importOutcome{arn: arn, usable: usable, denies: denies}
	if usable {
		i.result.Added.Policies = append(i.result.Added.Policies, name)
	}
	return err
}

// reconcilePolicy stores a policy from the export, or reports how the existing one differs. stored says whether the
// store now has this text under the name.
func (i *importer) reconcilePolicy(name, text string) (arn string, stored bool, err error) {
	policy := i.state.PolicyNamed(name)
	var diff comparison
	switch {
	case policy == nil:
		diff.missing = true
	case policy.BuiltIn() && policy.Document() != text:
		// A built-in policy cannot be changed. A new policy is created instead, and takes over the name.
		diff.missing = true
	default:
		diff.differs = map[string]bool{"document": policy.Document() != text}
	}
	if diff.missing {
		policy = &iam.Policy{Name: name, Path: "/"} // enough to derive the ARN that the new policy will have
	}

	stored, err = i.reconcile(api.PolicyEntity, policy.Name, diff, func() error {
		return i.iam.Directory().Update(i.ctx, func(tx *iam.Tx) error {
			tx.SetPolicyDocument(name, text)
			return nil
		})
	})
	return policy.ARN(), stored, err
}

// isAttachedInExport reports whether a policy belongs to a user or group of the export.
func (i *importer) isAttachedInExport(policy string) bool {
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

// addGroup imports a group with its policies, but without its users. It records the outcome for addUser, which adds
// users only to a usable group. If an unusable group denies something, addUser disables the group's users, because they
// would otherwise escape the Deny.
func (i *importer) addGroup(name string, group api.Group) error {
	// lostDenyPolicies are the group's policies that have a Deny and could not be imported.
	arns, lostDenyPolicies := i.usablePolicies(api.GroupEntity, name, i.GroupPolicies[name])
	wanted := iam.Identity{Kind: iam.Group, Name: name, Attached: arns, Disabled: group.Status == api.Disabled}

	existing := i.state.Identity(iam.Group, name)
	imported, err := i.reconcile(api.GroupEntity, name, compareRights(existing, &wanted), func() error {
		if existing == nil {
			if err := i.iam.Directory().CreateGroup(i.ctx, name); err != nil {
				return err
			}
		}
		return i.replaceRights(&wanted)
	})
	if !imported {
		// The users go without all of the group's policies. Those of a disabled group were not in force anyway.
		denies := !wanted.Disabled && i.anyPolicyDenies(i.GroupPolicies[name])
		i.groupOutcomes[name] = importOutcome{usable: false, denies: denies}
		return err
	}

	if len(lostDenyPolicies) > 0 { // the group exists, but would allow more than on MinIO
		i.groupOutcomes[name] = importOutcome{usable: false, denies: true}
	} else {
		i.groupOutcomes[name] = importOutcome{usable: true}
	}
	i.result.Added.Groups = append(i.result.Added.Groups, name)
	return nil
}

// anyPolicyDenies reports whether one of the attached policies has a Deny in the export.
func (i *importer) anyPolicyDenies(attached api.Attached) bool {
	for _, name := range splitNames(attached.Policies) {
		if i.policyOutcomes[name].denies {
			return true
		}
	}
	return false
}

// addUser imports a user with its policies, groups and secret key.
func (i *importer) addUser(name string, exported api.User) error {
	wanted := i.wantedUser(name, exported)
	currentSecret, err := secretOf(i.call, name) // a MinIO user's name is also its access key
	if err != nil {
		return err
	}
	if !i.iam.IsRoot(name) {
		return i.reconcileUser(&wanted, currentSecret, exported.SecretKey)
	}

	// The user has the same name as this store's root, whose credentials an import cannot change.
	if currentSecret != exported.SecretKey {
		i.unsupported(api.UserEntity, name, "it is the administrator here, with another secret key")
		return nil
	}
	// The user's credentials already work. Like any user that needed no change, it is reported as added.
	i.hasRootCredentials[name] = true
	i.result.Added.Users = append(i.result.Added.Users, name)
	return nil
}

// wantedUser returns the identity that a user from the export should have in this store. Policies and groups that could
// not be imported are left out. If one of them has a Deny, the user would gain rights, and is therefore disabled and
// reported.
func (i *importer) wantedUser(name string, exported api.User) iam.Identity {
	arns, lostDenyPolicies := i.usablePolicies(api.UserEntity, name, i.UserPolicies[name])
	groups, lostDenyGroups := i.groupsOf(name)
	wanted := iam.Identity{
		Kind: iam.User, Name: name, Attached: arns, Groups: groups, Disabled: exported.Status == api.Disabled,
	}

	lost := slices.Concat(lostDenyPolicies, lostDenyGroups)
	if len(lost) > 0 && !wanted.Disabled {
		wanted.Disabled = true
		i.unsupported(api.UserEntity, name, "it is disabled here, because the %s could not be copied",
			strings.Join(lost, " and the "))
	}
	return wanted
}

// reconcileUser gives a user its rights and its secret. secret is the one that it has now, if any.
func (i *importer) reconcileUser(wanted *iam.Identity, secret, wantedSecret string) error {
	old, err := i.iam.Directory().Find(i.ctx, i.state, iam.User, wanted.Name)
	if err != nil && !iam.HasCode(err, "NoSuchEntity") {
		return err
	}
	diff := compareRights(old, wanted)
	if !diff.missing {
		diff.differs["secret key"] = secret != wantedSecret
	}
	writeUser := func() (err error) {
		if old == nil {
			_, err = i.iam.Directory().CreateUser(i.ctx, *wanted)
		} else {
			err = i.replaceRights(wanted)
		}
		if err != nil || secret == wantedSecret {
			return err
		}
		return i.iam.Directory().SetSecret(i.ctx, wanted.Name, wantedSecret)
	}
	isImported, err := i.reconcile(api.UserEntity, wanted.Name, diff, writeUser)
	i.importedUsers[wanted.Name] = isImported // false after an error
	if isImported {
		i.result.Added.Users = append(i.result.Added.Users, wanted.Name)
	}
	return err
}

// compareRights compares a user or group in this store with the one in the export. existing is nil if this store has
// none. The lists in wanted must be sorted.
func compareRights(existing, wanted *iam.Identity) comparison {
	if existing == nil {
		return comparison{missing: true}
	}
	hasOtherRights := len(existing.Inline) > 0 || existing.Owner != "" // MinIO has neither inline policies nor owners
	sorted := func(list []string) []string { return slices.Sorted(slices.Values(list)) }
	return comparison{differs: map[string]bool{
		"status":   existing.Disabled != wanted.Disabled,
		"policies": !slices.Equal(sorted(existing.Attached), wanted.Attached) || hasOtherRights,
		"groups":   !slices.Equal(sorted(existing.Groups), wanted.Groups),
	}}
}

// replaceRights overwrites the rights of an existing user or group with those that it has on MinIO.
func (i *importer) replaceRights(wanted *iam.Identity) error {
	return i.iam.Directory().Change(i.ctx, wanted.Kind, wanted.Name, func(_ *iam.Tx, stored *iam.Identity) error {
		stored.Disabled = wanted.Disabled
		stored.Attached = wanted.Attached
		stored.Groups = wanted.Groups

		// Remove the sources of rights that MinIO does not have: inline policies, and Owner, which lets a user create
		// and own buckets. A permissions boundary stays, since it can only restrict.
		stored.Inline = nil
		stored.Owner = ""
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
