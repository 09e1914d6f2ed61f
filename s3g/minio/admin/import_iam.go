package admin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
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

	policyOutcomes map[string]policyOutcome // by name
	groupOutcomes  map[string]groupOutcome
	importedUsers  map[string]bool // those with the same rights as on MinIO

	// hasRootCredentials says whether a user in the export has the name and the secret of this store's root.
	hasRootCredentials map[string]bool
}

// groupOutcome says what the import does with the users of a group.
type groupOutcome int

const (
	usersStayOut     groupOutcome = iota // the group was not imported, and its users merely lose its rights
	usersJoin                            // the group was imported, and allows no more than on MinIO
	usersAreDisabled                     // they would otherwise escape the group's Deny or its disabled status
)

// policyOutcome records how the import of a policy went, for the users and groups that depend on it.
type policyOutcome struct {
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
		return nil, unusableExport(err)
	}
	// Only "ozone s3 import" asks for these. It compares two stores, and the source may well have no users.
	comparesStores := mode == iamImportDryRun || c.Query.Has("overwrite")
	if exported.IsEmpty() && !comparesStores {
		return nil, unusableExport(api.ErrNoUsers)
	}
	im := &importer{
		call:               c,
		IAM:                exported,
		overwrite:          c.Query.Get("overwrite") == "true",
		dryRun:             mode == iamImportDryRun,
		policyOutcomes:     map[string]policyOutcome{},
		groupOutcomes:      map[string]groupOutcome{},
		importedUsers:      map[string]bool{},
		hasRootCredentials: map[string]bool{},
	}
	err = im.run()
	if denial := iam.AsError(err); denial != nil && errors.Is(err, iam.ErrUnconfirmed) {
		return nil, &s3err.Error{Code: api.ImportIncomplete, Status: denial.Status, Message: "The import is " +
			"incomplete, because its sender has lost the right to it. What was imported so far stays. " +
			"Repeat the import with the root credentials. " + denial.Message}
	}
	if err != nil {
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

// run imports all policies, groups, users and access keys of the export, and records the outcome in i.result.
func (i *importer) run() error {
	if err := i.refreshIAMCache(); err != nil {
		return err
	}

	// Each kind of entity comes before the kinds that refer to it.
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

	// Tell the client in which other ways this store still differs from the export.
	i.reportExternalIdentities()
	i.reportShadowedPolicies()
	return i.reportEntitiesNotInExport()
}

// refreshIAMCache brings this gateway's cached IAM state up to date. Every update begins by loading the newest state,
// so an update that changes nothing does the job.
func (i *importer) refreshIAMCache() error {
	return i.iam.Directory().Update(i.ctx, func(*iam.Tx) error { return nil })
}

// reportExternalIdentities reports the users and groups that have policies in the export, but are defined by LDAP or an
// identity provider. They cannot be imported.
func (i *importer) reportExternalIdentities() {
	for _, name := range slices.Sorted(maps.Keys(i.STSPolicies)) {
		i.unsupported(api.OutsideUserEntity, name, "this user of an identity provider or LDAP has no equivalent here")
	}
	for _, name := range slices.Sorted(maps.Keys(i.GroupPolicies)) {
		if _, definedByMinIO := i.Groups[name]; !definedByMinIO {
			i.unsupported(api.OutsideGroupEntity, name, "this group of LDAP has no equivalent here")
		}
	}
}

// reportShadowedPolicies reports the users, groups and roles that still have a built-in policy whose name now belongs
// to an imported policy.
//
// For example, an edited "readonly" from MinIO takes over that name, but gets an ARN of its own. Policies are attached
// by ARN, so whoever had the built-in "readonly" keeps it. Clients show only names, so nobody would notice.
func (i *importer) reportShadowedPolicies() {
	for _, holder := range slices.Concat(i.state.All(iam.User), i.state.All(iam.Group), i.state.All(iam.Role)) {
		if holder.OfRoot {
			continue // this internal user holds root's access keys, and is meant to keep its built-in policy
		}
		for _, arn := range slices.Concat(holder.Attached, []string{holder.Boundary}) {
			held := i.state.Policy(arn)
			if held == nil { // for example, the holder has no permissions boundary
				continue
			}
			if namesake := i.state.PolicyNamed(held.Name); namesake.Document() != held.Document() {
				i.unsupported(api.PolicyEntity, fmt.Sprintf("%s of the %s %s", held.Name, holder.Kind, holder.Name),
					"it is still the built-in policy. Detach it and attach it again to get the imported one")
			}
		}
	}
}

// reportEntitiesNotInExport reports what only this store has, in an order in which the client can delete it. Root and
// the credentials of this request are left out, because they must not be deleted.
func (i *importer) reportEntitiesNotInExport() error {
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

// eachByName calls f for each entity, in the order of their names, until the first error. It reloads the state of IAM
// at the start and after each call, so that i.state always includes what has been imported so far.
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
	if e := iam.AsError(err); e != nil && !errors.Is(err, iam.ErrUnconfirmed) {
		return e.Message, true
	}
	return "", false
}
