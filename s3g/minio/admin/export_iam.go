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
	forMiniOzone         bool // the export is for Mini Ozone, which also understands policies in AWS's language
	needsMiniOzoneExport bool // there is such a policy, or a disabled group or key, and the export is for MinIO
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
		return file(zipped), err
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
	if !forMinIO.needsMiniOzoneExport {
		return export, nil
	}

	export.Own = api.NewIAM() // goes into a file that MinIO ignores
	forMiniOzone := &exporter{call: c, State: c.state, IAM: export.Own, forMiniOzone: true}
	if err := forMiniOzone.addAll(); err != nil {
		return nil, err
	}
	return export, nil
}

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
		e.needsMiniOzoneExport = true // asks for a second export, which will have this policy
		return nil
	}
	// The wrapper tells an importing Mini Ozone to take the text as it is.
	document, _ := json.Marshal(ofAWS{text}) // a string can always be encoded
	return document
}

// asMinIOPolicy converts a stored policy to the document that MinIO reads. ok is false unless the policy was written
// for MinIO's rules and is valid under them.
func asMinIOPolicy(stored string) (document json.RawMessage, ok bool) {
	if _, followsMinIORules := authz.ForMinIO(stored); !followsMinIORules {
		return nil, false
	}
	// Somebody may have edited the policy through the IAM API. So validate and normalize it again, as if it had just
	// arrived from MinIO. The result is in the stored form, and still has to be converted.
	normalized, err := authz.FromMinIO([]byte(stored))
	if err != nil {
		return nil, false
	}
	document, _ = authz.ForMinIO(normalized)
	return document, true
}

// exportedPolicy is the reverse of exporter.document.
func exportedPolicy(document json.RawMessage) (string, error) {
	var p ofAWS
	if json.Unmarshal(document, &p) == nil && p.AWS != "" {
		return p.AWS, authz.CheckIdentity(strings.TrimSpace(p.AWS))
	}
	return authz.FromMinIO(document)
}

// addPolicy adds a policy to the export, and reports whether the export can express it.
func (e *exporter) addPolicy(policy *iam.Policy) bool {
	if document := e.document(policy.Document()); document != nil {
		e.IAM.Policies[policy.Name] = document
		return true
	}

	// Single sign-on tokens can still name the policy, and would escape its Deny statements if it were missing. So a
	// policy that denies everything is exported under its name. A built-in policy gets no such substitute. It is only
	// exported for the users who have it, and addUser disables those users.
	if !policy.BuiltIn() {
		e.IAM.Policies[policy.Name], _ = authz.ForMinIO(denyAllPolicy)
	}
	return false
}

// attached returns the policies of a user or group, and whether the export can express all its rights. It also adds
// these policies to the export. MinIO has neither inline policies nor permissions boundaries.
func (e *exporter) attached(i *iam.Identity) (api.Attached, bool) {
	complete := len(i.Inline) == 0 && i.Boundary == ""
	var names []string
	for _, arn := range i.Attached {
		p := e.Policy(arn)
		if !e.canName(p) || !e.addPolicy(p) {
			complete = false
			continue
		}
		names = append(names, p.Name)
	}
	return api.Attached{Version: 1, Policies: strings.Join(names, ",")}, complete
}

// canName reports whether the reader of the export finds p, which may be nil, by its name. The reader would take a
// hidden name, or the parts of a name with a comma, for other policies.
func (e *exporter) canName(p *iam.Policy) bool {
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
		// MinIO ignores the status of a group that it imports, so the policies of a disabled group would take effect
		// there. Leave them out, and ask for a second export, which preserves them for Mini Ozone.
		e.needsMiniOzoneExport = true
		return
	}

	// If some policies cannot be exported, addUser deals with that by disabling the group's users.
	attached, _ := e.attached(group)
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
	policies, complete := e.attached(u)
	for _, name := range u.Groups {
		if g := e.Identity(iam.Group, name); g != nil {
			_, groupComplete := e.attached(g)
			losesStatus := g.Disabled && !e.forMiniOzone // MinIO ignores the status of an imported group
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

// addKey adds an access key to the export. off says that the key is inactive.
//
// MinIO enables each key that it imports. Omitting an inactive key would not help, because MinIO keeps the keys that it
// has. So the export for MinIO gives such a key a secret that nobody knows.
func (e *exporter) addKey(u *iam.Identity, id string, off bool) error {
	secret, err := secretOf(e.call, id)
	if err != nil || secret == "" {
		return err
	}
	details := u.AccessKeyDetails[id]
	k := api.Key{
		Parent: u.Name, AccessKey: id, SecretKey: secret,
		Claims: map[string]any{"accessKey": id, "parent": u.Name, "sa-policy": "inherited-policy"},
		Status: api.On, Name: details.Name, Description: details.Description, Expiration: details.Expires,
	}
	if details.Policy != "" {
		k.SessionPolicy = e.document(details.Policy)
		if k.SessionPolicy != nil {
			k.Claims["sa-policy"] = "embedded-policy"
		} else {
			off = true // without its policy, the key would have all rights of its user
		}
	}
	if off {
		k.Status = api.Off
	}
	if off && !e.forMiniOzone {
		k.SecretKey = e.unknownSecret(id)
		e.needsMiniOzoneExport = true
	}
	e.IAM.Keys[id] = k
	return nil
}
