package miniodisk

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

const iamFolder = SystemFolder + "/config/iam"

// identity is the document of a user or a service account.
type identity struct {
	Credentials struct {
		SecretKey, SessionToken, Status string
		ParentUser, Name, Description   string
		Expiration                      time.Time
	}
}

func (i identity) status(on, off string) string {
	if i.Credentials.Status == api.On || i.Credentials.Status == api.Enabled {
		return on
	}
	return off
}

// Users returns what MinIO would export of its users, groups, policies and service accounts. One unreadable file fails
// them all, because it may deny something.
func (f Folder) Users() (*api.IAM, error) {
	all := api.NewIAM()
	for _, name := range []string{"readonly", "writeonly", "readwrite", "diagnostics", "consoleAdmin"} {
		all.Policies[name], _ = authz.ForMinIO(iam.BuiltInPolicy(name).Document()) // not on the disk, unless edited
	}
	attachments := map[string]map[string]api.Attached{
		"users": all.UserPolicies, "groups": all.GroupPolicies, "sts-users": all.STSPolicies,
	}
	for o := range f.Objects(iamFolder) {
		kind, rest, _ := strings.Cut(o.Key, "/")
		name := path.Dir(rest)
		isTemporary := kind == "sts"
		if o.IsStray || isTemporary {
			continue
		}
		err := o.Err
		switch kind {
		case "users":
			var user identity
			err = o.decodeJSON(&user)
			status := user.status(api.Enabled, api.Disabled)
			all.Users[name] = api.User{SecretKey: user.Credentials.SecretKey, Status: status}
		case "service-accounts":
			all.Keys[name], err = o.serviceAccount(name)
		case "groups":
			var group api.Group
			err = o.decodeJSON(&group)
			all.Groups[name] = group
		case "policies":
			var dated struct{ Policy json.RawMessage }
			if err = o.decodeJSON(&dated); err == nil && dated.Policy == nil {
				err = o.decodeJSON(&dated.Policy) // older releases store the bare policy
			}
			all.Policies[name] = dated.Policy
		case "policydb":
			var attached api.Attached
			err = o.decodeJSON(&attached)
			holders, file, _ := strings.Cut(rest, "/")
			if attachments[holders] != nil {
				attachments[holders][strings.TrimSuffix(file, ".json")] = attached
			}
		}
		hasNoUsers := o.Key == "" && errors.Is(err, fs.ErrNotExist)
		if err != nil && !hasNoUsers {
			return nil, err
		}
	}
	return all, nil
}

// serviceAccount reads an access key. The policy that limits the key is a claim of its token.
func (o Object) serviceAccount(name string) (api.Key, error) {
	var account identity
	if err := o.decodeJSON(&account); err != nil {
		return api.Key{}, err
	}
	c := account.Credentials
	key := api.Key{
		AccessKey: name, SecretKey: c.SecretKey, Parent: c.ParentUser, Status: account.status(api.On, api.Off),
		Name: c.Name, Description: c.Description, Expiration: c.Expiration, Claims: map[string]any{},
	}
	// The signature adds nothing: whoever can write this file has the secret in it.
	_, _, err := jwt.NewParser().ParseUnverified(c.SessionToken, jwt.MapClaims(key.Claims))
	if policy, _ := key.Claims["sessionPolicy"].(string); err == nil && policy != "" {
		key.SessionPolicy, err = base64.StdEncoding.DecodeString(policy)
	}
	return key, inFile(iamFolder+"/"+o.Key, err)
}
