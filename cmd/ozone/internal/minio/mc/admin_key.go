package mc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/typedtime"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// keyFlags are the properties of an access key. The policy and the expiry are nil unless they are given.
type keyFlags struct {
	secret, name, description string
	policy                    json.RawMessage
	expiry                    *time.Time
}

func (k *keyFlags) addFlags(f *pflag.FlagSet) {
	f.StringVar(&k.name, "name", "", "`name` of the key")
	f.StringVar(&k.description, "description", "", "`description` of the key")
	f.Func("policy", "`file` with a policy that limits the key", func(path string) (err error) {
		k.policy, err = readPolicy(path, maxAdminDocument)
		return err
	})
	const expiryUsage = "`date` on which the key expires, such as 2030-01-31 or 2030-01-31T12:00"
	f.Func("expiry", expiryUsage, func(text string) error {
		at, err := typedtime.ParseDate(text, time.Local, time.Local)
		k.expiry = &at
		return err
	})
	f.Func("expiry-duration", "`time` after which the key expires, such as 12h or 7d", func(text string) error {
		lifetime, err := conf.ParseDuration(text)
		if err != nil {
			return err
		}
		k.expiry = new(time.Now().Add(lifetime))
		return nil
	})
}

// checkedSecret returns the value of --secret-key. The flag cannot check it, because its error would show the secret.
func (k *keyFlags) checkedSecret() (string, error) {
	secret, err := usertext.Secret(k.secret)
	if err != nil {
		return "", fmt.Errorf("--secret-key: %w", err)
	}
	return secret, nil
}

// addLimits adds the access key's policy and expiry to request, if the user has given them. The requests of the admin
// API differ in what they call these two fields, so the caller supplies the names.
func (k *keyFlags) addLimits(request document, policyField, expiryField string) {
	if k.policy != nil {
		request[policyField] = k.policy
	}
	if k.expiry != nil {
		request[expiryField] = k.expiry
	}
}

// newKeyCommands returns the commands for access keys. add is the name of the one that creates a key.
func (s *session) newKeyCommands(add string) []*cobra.Command {
	return []*cobra.Command{
		s.newKeyAddCommand(add), s.newKeyListCommand(), s.newKeyInfoCommand(), s.newKeyEditCommand(),
		s.newKeyStatusCommand("enable", api.On), s.newKeyStatusCommand("disable", api.Off),
		s.newDeleteCommand("remove ALIAS ACCESSKEY", "Delete an access key", "delete-service-account", "accessKey",
			"Access key `%s` removed successfully.\n"),
	}
}

func (s *session) newKeyAddCommand(name string) *cobra.Command {
	var accessKey string
	var k keyFlags
	cmd := s.adminCommand(name+" ALIAS [USER]", "Create an access key",
		func(ctx context.Context, a *adminAPI, args []string) error {
			var policy struct{ Statement any }
			if json.Unmarshal(k.policy, &policy) == nil && policy.Statement == nil {
				return errors.New("the policy has no Statement; for a key with all rights of its user, omit --policy")
			}
			secret, err := k.checkedSecret()
			if err != nil {
				return err
			}
			in := document{
				"accessKey": usertext.Trim(accessKey), "secretKey": secret, "name": k.name,
				"description": k.description,
			}
			if len(args) > 0 {
				in["targetUser"] = args[0]
			}
			k.addLimits(in, "policy", "expiration") // the fields for --policy and --expiry
			var out struct {
				Credentials struct{ AccessKey, SecretKey string }
			}
			if err := a.sendEncrypted(ctx, http.MethodPut, "add-service-account", nil, in, &out); err != nil {
				return err
			}
			d := document{"accessKey": out.Credentials.AccessKey, "secretKey": out.Credentials.SecretKey,
				"accountStatus": "enabled"}
			return s.print(d, "Access Key: %s\nSecret Key: %s\n", out.Credentials.AccessKey, out.Credentials.SecretKey)
		})
	f := cmd.Flags()
	f.StringVar(&accessKey, "access-key", "", "`id` of the key (default: a random one)")
	f.StringVar(&k.secret, "secret-key", "", "`secret` of the key (default: a random one)")
	k.addFlags(f)
	return cmd
}

func (s *session) newKeyListCommand() *cobra.Command {
	return s.adminCommand("list ALIAS [USER]", "List the access keys of a user",
		func(ctx context.Context, a *adminAPI, args []string) error {
			var out struct {
				Accounts []struct{ AccessKey, AccountStatus, Name string }
			}
			query := url.Values{"user": args}
			if err := a.get(ctx, "list-service-accounts", query, encryptedResponse, &out); err != nil {
				return err
			}
			for _, k := range out.Accounts {
				d := document{"accessKey": k.AccessKey, "accountStatus": k.AccountStatus, "name": k.Name}
				if err := s.print(d, "%-21s %-4s %s\n", k.AccessKey, k.AccountStatus, k.Name); err != nil {
					return err
				}
			}
			return nil
		})
}

func (s *session) newKeyInfoCommand() *cobra.Command {
	return s.adminCommand("info ALIAS ACCESSKEY", "Show an access key",
		func(ctx context.Context, a *adminAPI, args []string) error {
			var k struct{ ParentUser, AccountStatus, Name, Description, Policy, Expiration string }
			query := url.Values{"accessKey": args}
			if err := a.get(ctx, "info-service-account", query, encryptedResponse, &k); err != nil {
				return err
			}
			d := document{
				"accessKey": args[0], "parentUser": k.ParentUser, "accountStatus": k.AccountStatus, "name": k.Name,
				"description": k.Description, "policy": k.Policy, "expiration": k.Expiration,
			}
			return s.print(d,
				"AccessKey: %s\nParentUser: %s\nStatus: %s\nName: %s\nDescription: %s\nPolicy: %s\nExpiration: %s\n",
				args[0], k.ParentUser, k.AccountStatus, k.Name, k.Description, k.Policy,
				cmp.Or(k.Expiration, "no-expiry"))
		})
}

func (s *session) newKeyEditCommand() *cobra.Command {
	var k keyFlags
	cmd := s.adminCommand("edit ALIAS ACCESSKEY", "Change an access key",
		func(ctx context.Context, a *adminAPI, args []string) error {
			secret, err := k.checkedSecret()
			if err != nil {
				return err
			}
			in := document{"newSecretKey": secret, "newName": k.name, "newDescription": k.description}
			k.addLimits(in, "newPolicy", "newExpiration") // the fields for --policy and --expiry
			return s.changeKey(ctx, a, args[0], in)
		})
	cmd.Flags().StringVar(&k.secret, "secret-key", "", "new `secret` of the key")
	k.addFlags(cmd.Flags())
	return cmd
}

func (s *session) newKeyStatusCommand(name, status string) *cobra.Command {
	return s.adminCommand(name+" ALIAS ACCESSKEY...", capital(name)+" access keys",
		func(ctx context.Context, a *adminAPI, args []string) error {
			for _, key := range args {
				if err := s.changeKey(ctx, a, key, document{"newStatus": status}); err != nil {
					return err
				}
			}
			return nil
		})
}

func (s *session) changeKey(ctx context.Context, a *adminAPI, accessKey string, changes document) error {
	err := a.sendEncrypted(ctx, http.MethodPost, "update-service-account",
		url.Values{"accessKey": {accessKey}}, changes, nil)
	return s.printIfOK(err, "Changed access key `%s` successfully.\n", accessKey)
}
