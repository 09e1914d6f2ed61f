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
	forMiniOzone   bool // the export is for Mini Ozone, which also understands policies in AWS's language
	needsOwnExport bool // there is such a policy, or a disabled group or key, and the export is for MinIO
}

// exportIAM returns a zip file with all users, groups, policies and access keys, including the secrets.
func exportIAM(c *call) (task, error) {
	c.addressAllEntities()
	return func() (any, error) {
		if c.Secret == "" {
			return nil, errOpenMode
		}
		done, err := c.awaitTurn() // the export is a copy of the whole state until it has been compressed
		if err != nil {
			return nil, err
		}
		defer done()
		e := &exporter{call: c, State: c.state, IAM: api.NewIAM()}
		if err := e.addAll(); err != nil {
			return nil, err
		}
		if e.needsOwnExport { // a second export, for mini-ozone, goes into a file that MinIO ignores
			e.Own = api.NewIAM()
			own := &exporter{call: c, State: c.state, IAM: e.Own, forMiniOzone: true}
			if err := own.addAll(); err != nil {
				return nil, err
			}
		}
		if err := c.iam.Directory().MarkExport(c.ctx); err != nil {
			return nil, err
		}
		zipped, err := e.Zip()
		return file(zipped), err
	}, nil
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

// document converts a stored policy for the export. It returns nil for a policy in AWS's language if the export is for
// MinIO.
func (e *exporter) document(text string) json.RawMessage {
	if _, ofMinIO := authz.ForMinIO(text); ofMinIO {
		// The policy is checked and normalized again, because somebody may have edited it through the API of IAM.
		if normal, err := authz.FromMinIO([]byte(text)); err == nil {
			document, _ := authz.ForMinIO(normal)
			return document
		}
	}
	if !e.forMiniOzone { // MinIO would give the policy another meaning
		e.needsOwnExport = true
		return nil
	}
	// The wrapper tells an importing Mini Ozone to take the text as it is.
	document, _ := json.Marshal(ofAWS{text}) // a string can always be encoded
	return document
}

// exportedPolicy is the reverse of exporter.document.
func exportedPolicy(document json.RawMessage) (string, error) {
	var p ofAWS
	if json.Unmarshal(document, &p) == nil && p.AWS != "" {
		return p.AWS, authz.CheckIdentity(strings.TrimSpace(p.AWS))
	}
	return authz.FromMinIO(document)
}

// addPolicy adds a policy or its placeholder. It reports whether the export can express the policy.
func (e *exporter) addPolicy(p *iam.Policy) bool {
	document := e.document(p.Document())
	if document != nil {
		e.IAM.Policies[p.Name] = document
	} else if !p.BuiltIn() {
		e.IAM.Policies[p.Name], _ = authz.ForMinIO(placeholder)
	}
	return document != nil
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

// addGroup adds a group. MinIO ignores the status of a group in an import, so a disabled one has no policies there,
// and its users are disabled.
func (e *exporter) addGroup(g *iam.Identity) {
	members := names(e.Members(g.Name))
	e.IAM.Groups[g.Name] = api.Group{Version: 1, Status: status(g), Members: members, UpdatedAt: g.Created}
	if g.Disabled && !e.forMiniOzone {
		e.needsOwnExport = true
	} else if policies, _ := e.attached(g); policies.Policies != "" {
		e.GroupPolicies[g.Name] = policies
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
		e.needsOwnExport = true
	}
	e.IAM.Keys[id] = k
	return nil
}
