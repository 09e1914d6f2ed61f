package admin

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// exporter writes the users of this store in the form of MinIO. No user gets more rights where the export is imported:
// users with rights that it cannot express are exported as disabled.
type exporter struct {
	*call
	*iam.State
	*api.IAM
	forMiniOzone    bool // the export is for Mini Ozone, which also understands policies in AWS's language
	lostInformation bool // an export for MinIO has dropped or altered such a policy, or a disabled group or key
}

// exportIAM parses a request to export all users, groups, policies and access keys, including their secrets. The
// returned task builds the zip file, and runs only after execute has authorized the caller.
func exportIAM(c *call) (task, error) {
	c.requireRightsOnAllEntities()
	return func() (any, error) {
		if c.Secret == "" { // the store runs without authentication ("open mode"), so it has no secrets
			return nil, errOpenMode
		}
		// Until it is compressed, the export is a second copy of IAM's whole state in memory.
		release, err := c.acquireSpareMemory()
		if err != nil {
			return nil, err
		}
		defer release()

		export, err := c.buildIAMExport()
		if err != nil {
			return nil, err
		}
		// Record in IAM's history that the caller is about to learn everyone's secrets.
		if err := c.iam.Directory().MarkExport(c.ctx); err != nil {
			return nil, err
		}
		zipped, err := export.Zip()
		return zipFile(zipped), err
	}, nil
}

// buildIAMExport converts IAM's state to the format of MinIO's exports. If that loses information, it adds a second
// export that is meant for another Mini Ozone.
func (c *call) buildIAMExport() (*api.IAM, error) {
	export := api.NewIAM()
	forMinIO := &exporter{call: c, State: c.state, IAM: export}
	if err := forMinIO.addAll(); err != nil {
		return nil, err
	}
	if !forMinIO.lostInformation {
		return export, nil
	}

	export.Own = api.NewIAM() // goes into a file that MinIO ignores
	forMiniOzone := &exporter{call: c, State: c.state, IAM: export.Own, forMiniOzone: true}
	if err := forMiniOzone.addAll(); err != nil {
		return nil, err
	}
	return export, nil
}

// addAll adds all groups, users and custom policies to the export. A policy that MinIO's format cannot express is not
// an error: the users who have it are exported as disabled.
func (e *exporter) addAll() error {
	for _, p := range e.State.Policies() {
		if !p.BuiltIn() {
			e.addPolicy(p)
		}
	}
	for _, g := range e.All(iam.Group) {
		e.addGroup(g)
	}
	for _, u := range e.All(iam.User) {
		if err := e.addUser(u); err != nil {
			return err
		}
	}
	return nil
}

// ofAWS holds a policy in an export for Mini Ozone that is not to be read in MinIO's language.
type ofAWS struct{ AWS string }

// document converts the text of a stored policy for the export. It returns nil if the export cannot express the policy.
//
// A stored policy follows either MinIO's rules or AWS's, which give the same text different meanings. Only an export
// for Mini Ozone can carry a policy that follows AWS's rules.
func (e *exporter) document(text string) json.RawMessage {
	if document, ok := asMinIOPolicy(text); ok {
		return document
	}
	if !e.forMiniOzone {
		e.lostInformation = true
		return nil
	}
	// The wrapper tells an importing Mini Ozone to take the text as it is.
	document, _ := json.Marshal(ofAWS{text}) // a string can always be encoded
	return document
}

// asMinIOPolicy converts a stored policy to the document that MinIO reads. ok is false unless the policy was written
// for MinIO's rules and is valid under them.
func asMinIOPolicy(stored string) (document json.RawMessage, ok bool) {
	if !followsMinIORules(stored) {
		return nil, false
	}
	// An edit through the IAM API may have made the policy invalid for MinIO, so validate it as if it were being
	// imported. The stored form is a MinIO policy with a private value in its Version field.
	validated, err := authz.FromMinIO([]byte(stored))
	if err != nil {
		return nil, false
	}
	// Restore the standard Version. The ignored result says whether the policy is MinIO's, which was checked above.
	document, _ = authz.ForMinIO(validated)
	return document, true
}

// followsMinIORules reports whether a stored policy is to be interpreted as MinIO does, rather than as AWS does.
func followsMinIORules(stored string) bool {
	_, isMinIOPolicy := authz.ForMinIO(stored)
	return isMinIOPolicy
}

// exportedPolicy validates a policy from an export, and returns the text to store. The document is a MinIO policy,
// unless another Mini Ozone has wrapped it as {"AWS": text} to say that it follows AWS's rules.
func exportedPolicy(document json.RawMessage) (string, error) {
	var p ofAWS
	if json.Unmarshal(document, &p) == nil && p.AWS != "" {
		return p.AWS, authz.CheckIdentity(strings.TrimSpace(p.AWS))
	}
	return authz.FromMinIO(document)
}

// addPolicy adds a policy to the export. It returns false if the export's format cannot express the policy. The users
// who have that policy are then exported as disabled.
func (e *exporter) addPolicy(policy *iam.Policy) bool {
	if document := e.document(policy.Document()); document != nil {
		e.IAM.Policies[policy.Name] = document
		return true
	}
	if policy.BuiltIn() {
		return false // an export need not list built-in policies, so it is simply left out
	}

	// If a custom policy were left out, single sign-on tokens that name it would escape its Deny statements. So export
	// a substitute that denies everything.
	e.IAM.Policies[policy.Name], _ = authz.ForMinIO(denyAllPolicy)
	return false
}

// addAttachedPolicies adds the policies of a user or group to the export, and returns their names. It also reports
// whether they express all of the holder's rights: MinIO has neither inline policies nor permissions boundaries.
func (e *exporter) addAttachedPolicies(i *iam.Identity) (api.Attached, bool) {
	complete := len(i.Inline) == 0 && i.Boundary == ""
	var names []string
	for _, arn := range i.Attached {
		p := e.Policy(arn)
		if !e.canReferByName(p) || !e.addPolicy(p) {
			complete = false
			continue
		}
		names = append(names, p.Name)
	}
	return api.Attached{Version: 1, Policies: strings.Join(names, ",")}, complete
}

// canReferByName reports whether the export can refer to the policy p, which may be nil, by its name. That fails if
// another policy has taken over the name, or if the name has a comma, which separates the names in the export's lists.
func (e *exporter) canReferByName(p *iam.Policy) bool {
	if p == nil {
		return false
	}
	return e.PolicyNamed(p.Name) == p && !strings.Contains(p.Name, ",")
}

// addGroup adds a group to the export, with the names of its users and with its policies.
func (e *exporter) addGroup(group *iam.Identity) {
	users := names(e.Members(group.Name))
	e.IAM.Groups[group.Name] = api.Group{Version: 1, Status: status(group), Members: users, UpdatedAt: group.Created}

	if group.Disabled && !e.forMiniOzone {
		// This export is for MinIO, which enables every group that it imports. Leave the policies out, so that they do
		// not take effect there.
		e.lostInformation = true
		return
	}

	// The ignored result says whether all policies could be exported. If not, addUser disables the group's users.
	attached, _ := e.addAttachedPolicies(group)
	if attached.Policies != "" {
		e.GroupPolicies[group.Name] = attached
	}
}

// addUser adds a user and its access keys; of root, only the keys. A user whose rights the export cannot express is
// disabled in it, because a missing Deny would give the user more rights.
func (e *exporter) addUser(u *iam.Identity) error {
	for _, k := range u.AccessKeys {
		if err := e.addKey(u, k.ID, k.Inactive); err != nil {
			return err
		}
	}
	if e.iam.IsRoot(u.Name) {
		return nil
	}
	policies, complete := e.addAttachedPolicies(u)
	for _, name := range u.Groups {
		if g := e.Identity(iam.Group, name); g != nil {
			// The user inherits the group's policies, so those must be exportable too.
			_, groupComplete := e.addAttachedPolicies(g)
			// A disabled group denies its users everything. MinIO would lift that ban, because it ignores the status of
			// an imported group.
			losesStatus := g.Disabled && !e.forMiniOzone
			if !groupComplete || losesStatus {
				complete = false
			}
		}
	}
	secret, err := secretOf(e.call, u.Name)
	if err != nil {
		return err
	}
	// MinIO has no users without a secret, so such a user gets one that nobody knows.
	exported := api.User{SecretKey: cmp.Or(secret, e.unknownSecret(u.ID)), Status: status(u)}
	if !complete {
		exported.Status = api.Disabled
	}
	e.IAM.Users[u.Name] = exported
	if policies.Policies != "" {
		e.UserPolicies[u.Name] = policies
	}
	return nil
}

// unknownSecret returns a secret that no user knows, and that is the same in each export.
func (e *exporter) unknownSecret(id string) string {
	unknown := hmac.New(sha256.New, []byte(e.Secret))
	unknown.Write([]byte("export " + id))
	return hex.EncodeToString(unknown.Sum(nil)[:20])
}

// addKey adds one of a user's access keys to the export.
func (e *exporter) addKey(owner *iam.Identity, id string, inactive bool) error {
	secret, err := secretOf(e.call, id)
	if err != nil {
		return err
	}
	if secret == "" { // the store no longer knows the key
		return nil
	}

	details := owner.AccessKeyDetails[id]
	exported := api.Key{
		Parent: owner.Name, AccessKey: id, SecretKey: secret,
		Claims: map[string]any{"accessKey": id, "parent": owner.Name, "sa-policy": "inherited-policy"},
		Status: api.On, Name: details.Name, Description: details.Description, Expiration: details.Expires,
	}
	hasOwnPolicy := details.Policy != ""
	if hasOwnPolicy {
		exported.SessionPolicy = e.document(details.Policy) // nil if the export's format cannot express the policy
	}
	if exported.SessionPolicy != nil {
		exported.Claims["sa-policy"] = "embedded-policy" // tells MinIO to apply SessionPolicy
	}

	// A key that loses its policy would have all the rights of its user.
	losesPolicy := hasOwnPolicy && exported.SessionPolicy == nil
	if inactive || losesPolicy {
		e.disableKey(&exported)
	}
	e.IAM.Keys[id] = exported
	return nil
}

// disableKey makes sure that an exported access key does not work in the store that imports it.
func (e *exporter) disableKey(exported *api.Key) {
	exported.Status = api.Off
	if e.forMiniOzone {
		return
	}
	// MinIO ignores the status, and enables every key that it imports. Omitting the key would not help either, because
	// MinIO may already have it. So replace the secret with one that nobody knows.
	exported.SecretKey = e.unknownSecret(exported.AccessKey)
	e.lostInformation = true
}
