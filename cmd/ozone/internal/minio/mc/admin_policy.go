package mc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

func (s *session) newPolicyCommand() *cobra.Command {
	create := s.adminCommand("create ALIAS POLICY FILE", "Create a policy, or replace it",
		func(ctx context.Context, a *adminAPI, args []string) error {
			policy, err := readPolicy(args[1], maxAdminDocument)
			if err != nil {
				return err
			}
			_, err = a.send(ctx, http.MethodPut, "add-canned-policy", url.Values{"name": {args[0]}}, policy)
			return s.printIfOK(err, "Created policy `%s` successfully.\n", args[0])
		})
	create.Aliases = []string{"add"}
	info := s.adminCommand("info ALIAS POLICY", "Print a policy",
		func(ctx context.Context, a *adminAPI, args []string) error {
			text, err := a.send(ctx, http.MethodGet, "info-canned-policy", url.Values{"name": {args[0]}}, nil)
			if err != nil {
				return err
			}
			policy := document{"PolicyName": args[0], "Policy": json.RawMessage(text)}
			return s.print(document{"policy": args[0], "policyInfo": policy}, "%s\n", text)
		})
	remove := s.newDeleteCommand("remove ALIAS POLICY", "Delete a policy", "remove-canned-policy", "name",
		"Removed policy `%s` successfully.\n")
	list := s.adminCommand("list ALIAS", "List the policies", func(ctx context.Context, a *adminAPI, _ []string) error {
		policies := map[string]json.RawMessage{}
		err := a.get(ctx, "list-canned-policies", nil, plainResponse, &policies)
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(policies)) {
			err = errors.Join(err, s.print(document{"policy": name}, "%s\n", name))
		}
		return err
	})
	return group("policy", "Manage policies", s.newEntitiesCommand(), create, info, remove, list,
		s.newAttachCommand("attach"), s.newAttachCommand("detach"), s.newPolicySetCommand())
}

// newEntitiesCommand returns the command that shows which policies users and groups have.
func (s *session) newEntitiesCommand() *cobra.Command {
	var users, groups, policies []string
	cmd := s.adminCommand("entities ALIAS", "Show which users and groups have which policies",
		func(ctx context.Context, a *adminAPI, _ []string) error {
			query := url.Values{"user": users, "group": groups, "policy": policies}
			var out api.PolicyEntities
			if err := a.get(ctx, "idp/builtin/policy-entities", query, encryptedResponse, &out); err != nil {
				return err
			}
			var text strings.Builder
			for _, u := range out.UserMappings {
				fmt.Fprintf(&text, "User: %s\n  Policies: %s\n", u.User, strings.Join(u.Policies, ", "))
			}
			for _, g := range out.GroupMappings {
				fmt.Fprintf(&text, "Group: %s\n  Policies: %s\n", g.Group, strings.Join(g.Policies, ", "))
			}
			for _, p := range out.PolicyMappings {
				fmt.Fprintf(&text, "Policy: %s\n  Users: %s\n  Groups: %s\n", p.Policy, strings.Join(p.Users, ", "),
					strings.Join(p.Groups, ", "))
			}
			return s.print(document{"result": out}, "%s", text.String())
		})
	f := cmd.Flags()
	// Names can contain commas, so these are no lists.
	f.StringArrayVarP(&users, "user", "u", nil, "only this `user`; can be repeated")
	f.StringArrayVarP(&groups, "group", "g", nil, "only this `group`; can be repeated")
	f.StringArrayVarP(&policies, "policy", "p", nil, "only this `policy`; can be repeated")
	return cmd
}

// newAttachCommand returns a command that attaches or detaches policies. name is "attach" or "detach".
func (s *session) newAttachCommand(name string) *cobra.Command {
	var user, groupName string
	cmd := s.adminCommand(name+" ALIAS POLICY...", capital(name)+" policies",
		func(ctx context.Context, a *adminAPI, args []string) error {
			in := map[string]any{"policies": args, "user": user, "group": groupName}
			err := a.sendEncrypted(ctx, http.MethodPost, "idp/builtin/policy/"+name, nil, in, &struct{}{})
			return s.printIfOK(err, "%sed Policies: %v\n", capital(name), args)
		})
	cmd.Flags().StringVarP(&user, "user", "u", "", "`name` of the user")
	cmd.Flags().StringVarP(&groupName, "group", "g", "", "`name` of the group")
	cmd.MarkFlagsOneRequired("user", "group")
	cmd.MarkFlagsMutuallyExclusive("user", "group")
	return cmd
}

// newPolicySetCommand returns the older form of attach, which replaces all policies.
func (s *session) newPolicySetCommand() *cobra.Command {
	return s.adminCommand("set ALIAS POLICY user=NAME|group=NAME", "Replace all policies of a user or a group",
		func(ctx context.Context, a *adminAPI, args []string) error {
			policy := args[0] // adminCommand has consumed ALIAS
			holder := args[1]
			kind, name, _ := strings.Cut(holder, "=")
			isKnownKind := kind == "user" || kind == "group"
			if name == "" || !isKnownKind {
				return fmt.Errorf("%q is neither user=NAME nor group=NAME", holder)
			}
			query := url.Values{
				"policyName": {policy}, "userOrGroup": {name}, "isGroup": {fmt.Sprint(kind == "group")},
			}
			_, err := a.send(ctx, http.MethodPut, "set-user-or-group-policy", query, nil)
			return s.printIfOK(err, "Policy `%s` is set on %s `%s`\n", policy, kind, name)
		})
}
