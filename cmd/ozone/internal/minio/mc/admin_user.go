package mc

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

func (s *session) newUserCommand() *cobra.Command {
	add := s.adminCommand("add ALIAS [ACCESSKEY [SECRETKEY]]",
		"Create a user, or change the secret key; without one in the arguments it is read from standard input",
		func(ctx context.Context, a *adminAPI, args []string) error {
			name, secret, err := s.newKeys(args) // args holds what follows ALIAS
			if err != nil {
				return err
			}
			user, _ := json.Marshal(map[string]string{"secretKey": secret, "status": "enabled"}) // cannot fail
			body, err := api.Encrypt(a.SecretKey, user)
			if err != nil {
				return err
			}
			response, err := a.send(ctx, http.MethodPut, "add-user", url.Values{"accessKey": {name}}, body)
			var stored adminUser // the response is empty unless the user stays disabled
			if json.Unmarshal(response, &stored) == nil && stored.Status == api.Disabled {
				return s.printIfOK(err, "Set the secret key of `%s`, who stays disabled until you run "+
					"\"mc admin user enable\".\n", name)
			}
			return s.printIfOK(err, "Added user `%s` successfully.\n", name)
		})
	remove := s.newDeleteCommand("remove ALIAS ACCESSKEY", "Delete a user", "remove-user", "accessKey",
		"Removed user `%s` successfully.\n")
	return group("user", "Manage users", add, s.newStatusCommand("user", "enable", "enabled"),
		s.newStatusCommand("user", "disable", "disabled"), remove, s.newUserListCommand(), s.newUserInfoCommand(),
		group("svcacct", "Manage the access keys of users", s.newKeyCommands("add")...))
}

// newKeys is keys for a user whose secret key is being chosen. A terminal asks for that twice.
func (s *session) newKeys(args []string) (accessKey, secretKey string, err error) {
	if in, isFile := s.in.(*os.File); isFile && term.IsTerminal(int(in.Fd())) && len(args) < 2 {
		if len(args) == 0 {
			if args, err = usertext.ReadSecrets(in, s.errs, "access key"); err != nil {
				return "", "", err
			}
		}
		if secretKey, err = usertext.ReadNewSecret(in, s.errs, "secret key"); err != nil {
			return "", "", err
		}
		args = []string{args[0], secretKey}
	}
	accessKey, secretKey, err = s.keys(args)
	if err == nil && secretKey == "" { // as after an unset variable; the store would not set a secret
		err = errors.New("the secret key is empty: write one, or leave the argument out to be asked")
	}
	return accessKey, secretKey, err
}

// newStatusCommand returns a command that enables or disables a user or a group. kind is "user" or "group", and verb is
// "enable" or "disable". newStatus is the resulting status in MinIO's admin API: "enabled" or "disabled".
func (s *session) newStatusCommand(kind, verb, newStatus string) *cobra.Command {
	nameParameter := map[string]string{"user": "accessKey", "group": "group"}[kind]
	return s.adminCommand(verb+" ALIAS NAME", capital(verb)+" a "+kind,
		func(ctx context.Context, admin *adminAPI, args []string) error {
			name := args[0] // adminCommand has consumed ALIAS
			query := url.Values{nameParameter: {name}, "status": {newStatus}}
			_, err := admin.send(ctx, http.MethodPut, "set-"+kind+"-status", query, nil)
			return s.printIfOK(err, "%s %s `%s` successfully.\n", capital(newStatus), kind, name)
		})
}

// adminUser is a user in responses.
type adminUser struct {
	PolicyName, Status string
	MemberOf           []string
}

func (s *session) newUserListCommand() *cobra.Command {
	return s.adminCommand("list ALIAS", "List the users", func(ctx context.Context, a *adminAPI, _ []string) error {
		users := map[string]adminUser{}
		if err := a.get(ctx, "list-users", nil, encryptedResponse, &users); err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(users)) {
			u := users[name]
			d := document{"accessKey": name, "userStatus": u.Status, "policyName": u.PolicyName}
			if err := s.print(d, "%-9s %-21s %s\n", u.Status, name, u.PolicyName); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *session) newUserInfoCommand() *cobra.Command {
	return s.adminCommand("info ALIAS ACCESSKEY", "Show a user",
		func(ctx context.Context, a *adminAPI, args []string) error {
			var u adminUser
			if err := a.get(ctx, "user-info", url.Values{"accessKey": {args[0]}}, plainResponse, &u); err != nil {
				return err
			}
			d := document{
				"accessKey": args[0], "userStatus": u.Status, "policyName": u.PolicyName, "memberOf": u.MemberOf,
			}
			return s.print(d, "AccessKey: %s\nStatus: %s\nPolicyName: %s\nMemberOf: %v\n", args[0], u.Status,
				u.PolicyName, u.MemberOf)
		})
}

func (s *session) newGroupCommand() *cobra.Command {
	change := func(use, short string, remove bool) *cobra.Command {
		return s.adminCommand(use, short, func(ctx context.Context, a *adminAPI, args []string) error {
			body, err := json.Marshal(map[string]any{"group": args[0], "members": args[1:], "groupStatus": "enabled",
				"isRemove": remove})
			if err != nil {
				return err
			}
			_, err = a.send(ctx, http.MethodPut, "update-group-members", nil, body)
			return s.printIfOK(err, "Changed group `%s` successfully.\n", args[0])
		})
	}
	add := change("add ALIAS GROUP [USER...]", "Add users to a group", false)
	remove := change("remove ALIAS GROUP [USER...]", "Remove users from a group; without users: delete the group", true)
	list := s.adminCommand("list ALIAS", "List the groups", func(ctx context.Context, a *adminAPI, _ []string) error {
		var names []string
		if err := a.get(ctx, "groups", nil, plainResponse, &names); err != nil {
			return err
		}
		var lines strings.Builder
		for _, name := range names {
			lines.WriteString(name + "\n")
		}
		return s.print(document{"groups": names}, "%s", lines.String())
	})
	info := s.adminCommand("info ALIAS GROUP", "Show a group",
		func(ctx context.Context, a *adminAPI, args []string) error {
			var g struct {
				Status, Policy string
				Members        []string
			}
			if err := a.get(ctx, "group", url.Values{"group": {args[0]}}, plainResponse, &g); err != nil {
				return err
			}
			d := document{"groupName": args[0], "groupStatus": g.Status, "groupPolicy": g.Policy, "members": g.Members}
			return s.print(d, "Group: %s\nStatus: %s\nPolicy: %s\nMembers: %s\n", args[0], g.Status, g.Policy,
				strings.Join(g.Members, ","))
		})
	return group("group", "Manage groups", s.newStatusCommand("group", "enable", "enabled"),
		s.newStatusCommand("group", "disable", "disabled"), add, remove, list, info)
}
